package watch

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

const steady = application.Steady

// Watch follows the containers of a project through a run.
type Watch struct {
	inside    containers.Containers
	system    *application.System // nil if the Watch looks only at the health checks of the services beside a cluster
	ask       asker
	listener  *tap.Listener
	ctx       context.Context // ends with Stop
	stop      context.CancelFunc
	followers sync.WaitGroup
	broken    context.Context // ends when a service has not recovered, or an invariant is violated
	breakOff  context.CancelFunc

	mu sync.Mutex

	fleet
	timeline
	baseline *application.Baseline // nil while the Watch learns it

	// The waits for recoveries.
	waiting    *wait // nil between two waits
	abandon    context.CancelFunc
	recoveries []recovery
	suspicions suspicions
	openWork   string // what awaitWork waits for
	overtime   overtime

	// What the user has written.
	workload
	invariants []*invariant
	checks     int // executions of invariants in `always` that have not ended
	bursts     bursts
	damages    damages

	// The faults at steps.
	single    bool // only single requests run, and no invariant
	atRequest bool // the latest trial of these is at a step of a request, and so needs no background
	listed    bool // this run has listed the steps
	hopeless  bool // the requests of a trial have failed for long, so that further ones wait for a recovery
	trials    trialLog

	secondCopies []steps.SecondCopy
}

// New begins to watch the containers of an application. If `bound` is zero, the time for a recovery depends on the time of the start.
func New(inside containers.Containers, listener *tap.Listener, system *application.System, bound time.Duration) *Watch {
	return newWatch(inside, listener, system, inside.Names(), bound, dialerOf(inside).askPort)
}

func newWatch(inside containers.Containers, listener *tap.Listener, system *application.System, names []string, bound time.Duration,
	ask asker) *Watch {
	now := time.Now()
	w := &Watch{inside: inside, listener: listener, system: system, ask: ask, abandon: func() {}}
	w.timeline = timeline{ownBound: bound > 0, bound: bound, began: now, novelty: now}
	if system != nil {
		w.outside = system.Outside
	}
	w.ctx, w.stop = context.WithCancel(context.Background())
	w.broken, w.breakOff = context.WithCancel(context.Background())

	for _, name := range names {
		w.containers = append(w.containers, newContainer(name))
	}
	switch {
	case system == nil:
		w.adopt(&application.Baseline{})
		w.fixed = now
	case system.Baseline != nil:
		w.adopt(system.Baseline)
	}

	for _, c := range w.containers {
		w.followers.Go(func() { w.follow(w.ctx, c) })
	}
	return w
}

// Healthy returns those containers that the engine calls healthy.
func Healthy(ctx context.Context, inside containers.Containers, names []string) (healthy []string, err error) {
	for _, name := range names {
		state, err := inside.State(ctx, name)
		if err != nil {
			return nil, err
		}
		if state.Healthy {
			healthy = append(healthy, name)
		}
	}
	return healthy, nil
}

// AwaitHealthy waits until containers that were healthy before the faults at a cluster are so again. The clock of the run began at `zero`.
func AwaitHealthy(ctx context.Context, inside containers.Containers, names []string, bound time.Duration, zero time.Time) *application.Record {
	w := newWatch(inside, nil, nil, names, bound, nil)
	now := time.Now()
	r, decided := w.await(ctx, wait{since: now, limit: now.Add(bound)})
	if decided {
		w.conclude(r)
	}
	return w.Stop(ctx, zero)
}

// until calls `done` with w.mu held, until it returns true or ctx ends.
func (w *Watch) until(ctx context.Context, done func() bool) bool {
	for ; ctx.Err() == nil; sleep.For(ctx, 100*time.Millisecond) {
		w.mu.Lock()
		over := done()
		w.mu.Unlock()
		if over {
			return true
		}
	}
	return false
}

// Outside returns the containers of the services that are outside.
func (w *Watch) Outside() (names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, c := range sets.Filter(w.containers, w.isOutside) {
		names = append(names, c.name)
	}
	return names
}

// Jobs returns the containers that have ended with success before the first fault.
func (w *Watch) Jobs() (names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, c := range w.containers {
		if c.job {
			names = append(names, c.name)
		}
	}
	return names
}

// Waits says what the Watch waits for now, and for how long.
func (w *Watch) Waits() string {
	w.mu.Lock()
	defer w.mu.Unlock()

	var parts []string
	for _, c := range w.running() {
		if missing := w.missing(c); missing != "" {
			parts = append(parts, c.name+" "+missing)
		}
	}
	for _, l := range w.loads {
		neverWorked := l.problem != "" && len(l.proven) < len(l.commands) // it may be paused between the single requests that list the steps
		if neverWorked || !w.loadPaused && !l.worksSince(w.healed, time.Now()) {
			parts = append(parts, l.trouble().String())
		}
	}
	for _, i := range w.invariants {
		switch {
		case i.pending != "":
			parts = append(parts, i.Name+": "+i.pending)
		case i.Runs == 0 && i.Problem != "":
			parts = append(parts, i.Name+": "+i.Problem)
		}
	}

	if w.openWork != "" {
		parts = append(parts, w.openWork)
	}

	text := strings.Join(parts, "; ")
	switch {
	case w.ready.IsZero():
		return cmp.Or(text, "all services must stay up for "+steady.String()) + within(w.began.Add(w.patience()))
	case w.baseline == nil:
		left := time.Until(w.baselineEnd()).Round(time.Second)
		if left <= 0 {
			return cmp.Or(text, "a connection or a log line may be on a timer, and must recur")
		}
		return cmp.Or(text, fmt.Sprintf("%v more, if it shows nothing new", left))
	case w.waiting != nil && text != "":
		return text + within(w.waiting.limit)
	}
	return text
}

func within(limit time.Time) string {
	left := time.Until(limit).Round(time.Second)
	if left <= 0 {
		return ""
	}
	return fmt.Sprintf(" (%v left)", left)
}

// missing says what a container lacks now. It needs w.mu.
func (w *Watch) missing(c *container) string {
	switch {
	case c.symptom != "":
		return c.detail
	case w.waiting != nil:
		return w.judgeContainer(c, w.momentOf(*w.waiting)).missing
	case w.ready.IsZero() && w.baseline != nil:
		return w.awaitedAtStart(c)
	}
	return ""
}

// Strike says that a fault begins at these containers, and whether it stops their processes.
func (w *Watch) Strike(targets []string, stops bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.endSingle()
	w.beginFault()
	w.hit(targets, stops)
}

// beginFault needs w.mu.
func (w *Watch) beginFault() {
	now := time.Now()
	w.fixBaseline()
	w.abandon()
	if w.recovered == w.strikes {
		w.beginGroup(now)
	}

	w.firstFault = cmp.Or(w.firstFault, now)
	w.bursts.lockedOut = false
	w.striking++
	w.strikes++
}

// beginGroup prepares for the faults up to the next recovery. It needs w.mu.
func (w *Watch) beginGroup(now time.Time) {
	w.groupBegan = now
	w.backsOff = now
	w.idAtStrike = w.ids.last
	for _, c := range w.containers {
		c.hit = false
		for _, l := range c.links {
			l.openBefore = l.open
		}
	}
}

// Healed says that a fault has ended.
func (w *Watch) Healed() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.striking--
	w.healed = time.Now()
}

// Broken reports whether a service has not recovered or an invariant is violated.
func (w *Watch) Broken() bool { return w.broken.Err() != nil }

// UntilBroken returns a context that ends when a service has not recovered or an invariant is violated. Further faults would only blur the
// cause.
func (w *Watch) UntilBroken(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(w.broken, cancel)
	return ctx, cancel
}
