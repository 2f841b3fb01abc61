package exits

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/text/stacks"
)

// Config is what a Log needs.
type Config struct {
	Cluster harness.Cluster
	Zero    time.Time // of the history
	Began   time.Time // of the run; the cluster may be older
	// Early has exits from before NewLog, which the backend may have missed.
	Early []containers.Exit
	Declarations
	// Services, if set, has the exits of an application, which has no nodes. Otherwise the cluster has all exits.
	Services containers.ExitRecorder
	// LastWords finds Exit.Line and Exit.Reports in the log of one process.
	LastWords func(log string) (line string, reports []string)
}

// Log collects the Record of a run. It is safe for concurrent use. A nil Log records nothing.
type Log struct {
	config Config
	source containers.ExitRecorder

	turn       chan struct{} // the lock; a wait for a mutex would stop virtual time
	exits      []Exit
	services   []Exit
	early      []containers.Exit // those of Config.Early that the backend may still report
	causes     []*noted
	incomplete string
	warmUp     *WarmUp
	judged     []Judged // nil after each change
}

// noted is a cause, which may still lack its evidence.
type noted struct {
	Cause
	isMet bool
	meets func(context.Context) bool // nil once isMet is final
}

// askMax limits the questions to the backend in one call.
const askMax = 30 * time.Second

// NewLog begins to record, when the nodes are ready.
func NewLog(ctx context.Context, config Config) *Log {
	source, records := config.Cluster.(containers.ExitRecorder)
	if config.Services != nil {
		source = config.Services
	} else if !records {
		source = &prober{cluster: config.Cluster, dead: map[string]bool{}}
	}

	l := &Log{config: config, source: source, turn: make(chan struct{}, 1)}
	l.NoteSince(config.Began.Sub(config.Zero), Cause{Kind: Starting})
	l.collect(ctx)

	recorded := slices.Clone(l.exits)
	for _, early := range config.Early {
		if !slices.ContainsFunc(recorded, func(e Exit) bool { return e.Node == early.Node }) {
			l.addExit(early)
			l.early = append(l.early, early)
		}
	}
	slices.SortStableFunc(l.exits, func(a, b Exit) int { return cmp.Compare(a.At, b.At) })
	return l
}

func (l *Log) lock() (unlock func()) {
	l.turn <- struct{}{}
	return func() { <-l.turn }
}

// Now returns the time on the clock of the history.
func (l *Log) Now() time.Duration {
	if l == nil {
		return 0
	}
	return time.Since(l.config.Zero)
}

// Begin notes a cause from now on. It lasts until the first call of `end`.
func (l *Log) Begin(c Cause) (end func()) { return l.BeginIf(c, nil) }

// BeginIf is like Begin for a cause that needs evidence. The log asks `meets` when the process or the cause ends.
func (l *Log) BeginIf(c Cause, meets func(context.Context) bool) (end func()) {
	if l == nil {
		return func() {}
	}

	c.From = l.Now()
	defer l.lock()()
	n := l.add(c, meets)

	return func() {
		defer l.lock()()
		l.collect(context.Background()) // a backend may date an exit only when it is asked
		n.To = min(n.To, l.Now())
		n.decide()
		l.judged = nil
	}
}

// NoteSince notes a cause that ends now, and whose evidence has come only now.
func (l *Log) NoteSince(from time.Duration, c Cause) {
	if l == nil {
		return
	}

	c.From = from
	defer l.lock()()
	l.add(c, nil).To = l.Now()
}

func (l *Log) add(c Cause, meets func(context.Context) bool) *noted {
	c.To = open
	n := &noted{Cause: c, isMet: meets == nil, meets: meets}
	l.causes = append(l.causes, n)
	l.judged = nil
	return n
}

func (n *noted) decide() {
	if n.meets == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), askMax)
	defer cancel()
	n.isMet = n.meets(ctx)
	n.meets = nil
}

// NoteRemoval precedes each command that removes a node. All tries until NoteMember are one cause.
func (l *Log) NoteRemoval(node string) {
	l.noteOutside(Cause{Kind: Removal, Node: node, From: l.Now()})
}

// NoteNewcomer follows the first start of a node that has yet to join.
func (l *Log) NoteNewcomer(node string) { l.noteOutside(Cause{Kind: Joining, Node: node}) }

func (l *Log) noteOutside(c Cause) {
	if l == nil || c.Node == "" {
		return
	}

	defer l.lock()()
	isNoted := slices.ContainsFunc(l.causes, func(n *noted) bool { return n.Kind == c.Kind && n.Node == c.Node && n.To == open })
	if !isNoted {
		l.add(c, nil)
	}
}

// NoteMember ends these two causes, when the store has shown that the nodes are members.
func (l *Log) NoteMember(nodes ...string) {
	if l == nil {
		return
	}

	defer l.lock()()
	for _, n := range l.causes {
		if n.IsOfMembership() && slices.Contains(nodes, n.Node) {
			n.To = min(n.To, l.Now())
		}
	}
	l.judged = nil
}

// IsOutside reports whether one of these two causes lasts at a node.
func (l *Log) IsOutside(node string) bool {
	if l == nil {
		return false
	}

	defer l.lock()()
	return slices.ContainsFunc(l.causes, func(n *noted) bool { return n.IsOfMembership() && n.Node == node && n.To == open })
}

// IsOfMembership reports whether the cause is that the node is no member.
func (c Cause) IsOfMembership() bool { return c.Kind == Removal || c.Kind == Joining }

// NoteStart precedes the start of a dead node, which may take the evidence of its exit away.
func (l *Log) NoteStart(ctx context.Context, node string) (started func()) {
	if l == nil {
		return func() {}
	}

	defer l.lock()()
	l.collect(ctx)
	return func() {
		defer l.lock()()
		p, probes := l.source.(*prober)
		if probes {
			delete(p.dead, node)
		}
	}
}

// NoteWarmUp reads what the services have logged before the first fault. A crash among that is no effect of a fault.
func (l *Log) NoteWarmUp(ctx context.Context) {
	if l == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, askMax)
	defer cancel()
	seen := &WarmUp{Services: control.Logged(l.config.Cluster)}
	if l.config.Services == nil {
		seen.Services = sets.Except(seen.Services, control.NamesWithDropped(l.config.Cluster))
	}

	for _, service := range seen.Services {
		var log strings.Builder
		_ = l.config.Cluster.Log(ctx, service, &log) // then each crash in this log needs a declaration
		for _, crash := range panics.Crashes(log.String()) {
			seen.Crashes = sets.With(seen.Crashes, LoggedCrash{crash, service}.Pattern())
		}
	}

	defer l.lock()()
	l.warmUp = seen
}

// Last returns the latest exit of a node, which may run again. It is zero if there is none.
func (l *Log) Last(ctx context.Context, node string) Judged {
	if l == nil {
		return Judged{}
	}

	defer l.lock()()
	l.collect(ctx)
	if l.judged == nil && len(l.exits) > 0 {
		l.judged = l.record().Judge()
	}

	for _, j := range slices.Backward(l.judged) {
		if j.Node == node {
			return j
		}
	}
	return Judged{}
}

// Record returns all that has happened so far.
func (l *Log) Record(ctx context.Context) *Record {
	if l == nil {
		return nil
	}

	defer l.lock()()
	l.collect(ctx)
	return l.record()
}

func (l *Log) record() *Record {
	r := &Record{Exits: slices.Clone(l.exits), Services: slices.Clone(l.services), Declarations: l.config.Declarations, Incomplete: l.incomplete}
	r.WarmUp = l.warmUp
	for _, n := range l.causes {
		isNeeded := n.Kind != AnyFault || r.Deliberate != nil
		if n.isMet && isNeeded {
			r.Causes = append(r.Causes, n.Cause)
		}
	}
	return r
}

// collect takes the new exits from the backend.
func (l *Log) collect(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askMax)
	defer cancel()
	taken, err := l.source.TakeExits(ctx)
	l.incomplete = cmp.Or(l.incomplete, humanize.Error(err))

	for _, seen := range taken {
		isSame := func(e containers.Exit) bool {
			return e.Node == seen.Node && e.Code == seen.Code && !e.At.Before(seen.At)
		}
		if i := slices.IndexFunc(l.early, isSame); i >= 0 {
			l.early = slices.Delete(l.early, i, i+1)
			continue
		}
		l.addExit(seen)
	}
}

func (l *Log) addExit(seen containers.Exit) {
	isOfService := l.config.Services != nil || slices.Contains(control.Services(l.config.Cluster), seen.Node)
	isKnown := isOfService || slices.Contains(control.NamesWithDropped(l.config.Cluster), seen.Node)
	if !isKnown || seen.At.Before(l.config.Began) {
		return
	}

	e := Exit{Node: seen.Node, At: seen.At.Sub(l.config.Zero), Code: seen.Code, Evicted: seen.Evicted, Asked: seen.Asked, Own: seen.Own}
	e.Line, e.Reports = l.config.LastWords(telling(e, seen.Log))
	e.Function = panics.FunctionOf(e.Line, telling(e, seen.Log))
	e.Calls = stacks.Go(seen.Stack)
	if isOfService {
		e.Tail = tailOf(e, seen.Log)
		e.Crash = seen.Crash
		l.services = append(l.services, e)
	} else {
		l.exits = append(l.exits, e)
	}
	l.judged = nil

	for _, n := range l.causes {
		if n.Node == e.Node && n.From < e.At {
			n.decide()
		}
	}
}

// telling returns the part of a log that can have the last words. A process that is killed prints no dump, and storms kill many.
func telling(e Exit, log string) string {
	if e.isKill() {
		return cluster.LastLines(log[max(0, len(log)-8<<10):])
	}
	return log
}
