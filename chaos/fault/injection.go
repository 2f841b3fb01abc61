package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/cluster/proxy"
)

// Record describes one injection. The files faults.jsonl and run.json contain the records of a run. The times in a Record and in
// the history of client operations have the same zero point.
type Record struct {
	Number  int      `json:"fault"` // position in the schedule, from 1
	Fault   Fault    `json:"what"`
	Text    string   `json:"text,omitempty"` // the fault as in a schedule, for programs that do not know the fault type
	Nodes   []string `json:"nodes"`
	Members []string `json:"members"` // members of the cluster when the fault began
	// Services lists the services of the cluster that are not nodes. A fault can hit them too.
	Services []string `json:"services,omitempty"`
	Leader   string   `json:"leader,omitempty"` // the leader before the fault
	Term     uint64   `json:"term,omitempty"`   // the term of this leader
	// From is the time at which the lab began to apply the fault. InForce is the time at which the fault was completely in force.
	// Applying a fault can take seconds, so an election may begin between these times.
	From     time.Duration `json:"from_ns"`
	InForce  time.Duration `json:"in_force_ns"`
	To       time.Duration `json:"to_ns"`     // when the heal began
	HealedAt time.Duration `json:"undone_ns"` // when the heal was complete or had failed
	// ResentAt is the time by which TCP had sent again what the fault had dropped, if the backend knows it (harness.Retransmitter).
	ResentAt time.Duration `json:"resent_ns,omitempty"`
	// Killed contains the nodes that the kernel has killed during the fault `memory`. Each interval begins with the first kill, and
	// ends with the last start of the node. The end is zero if the node did not start again.
	Killed map[string]harness.Interval `json:"killed,omitempty"`
	// Effect is the effect of this fault alone. The field With is the combined effect of all faults in force when this fault
	// began.
	Effect    Effect   `json:"effect"`
	With      Effect   `json:"effect_with_others"`
	Quorum    bool     `json:"quorum"`               // a majority could still elect a leader after the fault had begun
	HitLeader bool     `json:"hit_leader,omitempty"` // the leader lost its majority when the fault began, so an election must follow
	Evidence  Evidence `json:"evidence"`
}

// SetEffects computes the effects of the fault. It uses Services, so set this field first. The parameter `others` is the effect of all other faults in force.
func (r *Record) SetEffects(members []string, others Effect) {
	r.Members = members
	r.Effect = r.Fault.effect(r.Nodes, members, r.Services)
	r.Combine(others)
}

// Combine computes the fields With, Quorum and HitLeader from Effect and the effect of the other faults in force.
func (r *Record) Combine(others Effect) {
	r.With = others.And(r.Effect)
	r.Quorum = r.With.Quorum(r.Members)
	r.HitLeader = r.Leader != "" && r.With.Loses(r.Leader, r.Members)
}

// Name returns the fault in the format of a schedule, such as "partition leader".
func (r Record) Name() string { return cmp.Or(r.Text, r.Fault.String()) }

// Kind returns the type of the fault, which is the first word of its name.
func (r Record) Kind() string {
	kind, _, _ := strings.Cut(r.Name(), " ")
	return kind
}

// Done returns false if the lab skipped the fault.
func (r Record) Done() bool { return r.To > r.From }

// Injection is one occurrence of a fault at known nodes. Only one goroutine may call the methods of an Injection. Call Heal even
// if Inject returned an error, because the fault may be partly in force.
type Injection struct {
	Record
	Cluster harness.Cluster
	System  harness.System
	Front   *proxy.Clients // the proxy between clients and nodes; nil if no fault in the schedule needs it
	Random  *rand.Rand     // seeded with the seed of the run and the number of the fault
	Seen    Observations

	action Action
	tried  bool // Inject has begun to apply the fault
}

// ProbeTimeout is the time limit of each probe. The same limit applies to each injection and heal of a fault type without its own
// limit. Without any limit, a container engine that hangs could prevent the next heal.
const ProbeTimeout = 10 * time.Second

// timeout returns the time limit for each call of Inject or Heal.
func (i *Injection) timeout() time.Duration { return cmp.Or(i.Fault.Kind.Type().Timeout, ProbeTimeout) }

// Prepare reads the state of the targets. Prepare must not change the cluster: the fault is not in the journal yet, so
// `raftlab clean` could not report it after a crash of the lab.
func (i *Injection) Prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	i.action = i.Fault.Kind.Type().New()
	i.Seen.Relayed = harness.Relayed(i.Cluster)
	var err error
	i.Seen.Before, err = Probe(ctx, i.Cluster, i.Nodes)
	if p, ok := i.action.(Preparer); ok {
		err = errors.Join(err, p.Prepare(ctx, i))
	}
	return err
}

// Inject applies the fault, if the backend and the system support it.
func (i *Injection) Inject(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, i.timeout())
	defer cancel()
	err := i.Fault.Supports(i.Cluster, i.System)
	if err == nil {
		i.tried = true
		err = i.action.Apply(ctx, i)
	}
	i.Seen.ApplyError, i.Seen.Unsupported = humanize.Error(err), errors.Is(err, harness.ErrUnsupported)
	return err
}

// Hold keeps the fault in force for the duration d, or until ctx ends. If the Action implements Acting, Hold also waits
// until Act returns. Call Hold after Inject has succeeded.
func (i *Injection) Hold(ctx context.Context, d time.Duration) error {
	until := time.Now().Add(d)
	var err error
	if a, ok := i.action.(Acting); ok {
		err = a.Act(ctx, i)
		i.Seen.ApplyError = humanize.Error(err)
	}
	pass(ctx, time.Until(until))
	return err
}

// Observe reads the state of the targets while the fault is in force. Each call of Observe replaces the previous observations.
func (i *Injection) Observe(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	i.Seen.During, err = Probe(ctx, i.Cluster, i.Nodes)
	if o, ok := i.action.(Observer); ok && i.tried {
		err = errors.Join(err, o.Observe(ctx, i))
	}
	return err
}

// Heal heals the fault and reads the state of the targets again.
func (i *Injection) Heal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, i.timeout())
	defer cancel()
	var err error
	if i.tried {
		err = i.action.Heal(ctx, i)
	}
	i.Seen.HealError = humanize.Error(err)
	i.Seen.Gone = Except(i.Nodes, harness.Names(i.Cluster))
	var probed error
	i.Seen.After, probed = Probe(ctx, i.Cluster, i.Nodes)
	return errors.Join(err, probed)
}

// Verify compares the observations with the expected effect of the fault, and stores the evidence in the record. Call Verify after
// Heal.
func (i *Injection) Verify() Evidence {
	f := checkTargets(i.Nodes, i.Seen)
	i.action.Verify(i, f)
	if i.Leader == "" && i.Fault.Target.NeedsLeader() {
		f.Say("the leader is not known, so faults with the target %s hit all nodes in turn", i.Fault.Target)
	}
	i.Evidence = f.evidence()
	return i.Evidence
}

// HealsAlone reports whether the lab can heal the fault without the help of a node. This depends on the fault type, except that
// the lab can always reset a wall clock that it changed from outside the node.
func (i *Injection) HealsAlone() bool {
	if i.Fault.Kind == Leave { // the heal is a command of the user, so its failure proves nothing against the system
		return true
	}
	if skewed, ok := i.action.(*skewedClock); ok {
		_, ok = skewed.Action.(*wallClock)
		return ok
	}
	return i.Fault.Kind.Type().Impact.HealsAlone()
}

// The function each calls `do` for one node after the other. If a call fails, it continues with the next node. The returned error
// contains all failures.
func each(nodes []string, what string, do func(node string) error) error {
	var failed []error
	for _, node := range nodes {
		if err := do(node); err != nil {
			failed = append(failed, fmt.Errorf("%s %s: %w", what, node, err))
		}
	}
	return errors.Join(failed...)
}

// eachEndpoint is like the function each, but also passes `do` the address at which the lab reaches the node.
func eachEndpoint(ctx context.Context, i *Injection, what string, do func(node, endpoint string) error) error {
	return each(i.Nodes, what, func(node string) error {
		endpoint, err := i.Cluster.Endpoint(ctx, node)
		if err != nil {
			return err
		}
		return do(node, endpoint)
	})
}

// atOnce is like the function each, but calls `do` for all nodes at the same time.
func atOnce(nodes []string, what string, do func(node string) error) error {
	return harness.Parallel(nodes, func(node string) error { return each([]string{node}, what, do) })
}

// poll calls the function done repeatedly, until done returns true or an error. If ctx ends first, poll returns an error that
// begins with the text `missed`.
func poll(ctx context.Context, missed string, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if pass(ctx, 10*time.Millisecond); ctx.Err() != nil {
			return fmt.Errorf("%s: %w", missed, context.Cause(ctx))
		}
	}
}

func pass(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// Outcome says whether a fault took effect.
type Outcome string

const (
	Verified      Outcome = "installed"     // the fault took effect and was healed
	Skipped       Outcome = "skipped"       // the fault did not take effect
	Indeterminate Outcome = "indeterminate" // the lab cannot tell whether the fault took effect
)

// Word returns the outcome as reports show it, such as "verified".
func (o Outcome) Word() string {
	switch o {
	case Verified:
		return "verified"
	case Indeterminate:
		return "not proven"
	}
	return string(o)
}

// Evidence shows whether a fault took effect. The check `every fault proven` gives the verdict UNKNOWN unless every fault has the
// outcome Verified.
type Evidence struct {
	Outcome Outcome  `json:"outcome"`
	Says    string   `json:"says,omitempty"`    // what was observed, or what is missing
	Missing []string `json:"missing,omitempty"` // the reasons why the outcome is not Verified
	Dropped uint64   `json:"dropped,omitempty"` // how many packets this fault dropped, or chunks of bytes if a proxy dropped them
	Waits   bool     `json:"waits,omitempty"`   // the changed clock made nodes wait too long or too briefly; a clock that is really wrong would not
}

// Observations are the process states that every fault needs as evidence. The process states come from the kernel or the
// container engine, never from a node. The Action of the fault stores all other readings, such as packet counters.
type Observations struct {
	Relayed               bool // the nodes connect to each other through a proxy of the lab
	Before, During, After map[string]harness.Probe
	// HeldBefore lists the nodes that may already be stopped by another fault when this fault begins. HeldAfter lists the nodes that
	// may still be stopped by another fault when the heal of this fault is complete.
	HeldBefore, HeldAfter []string
	Gone                  []string // nodes that were removed from the cluster during the fault
	ApplyError, HealError string
	Unsupported           bool // the backend or the system does not support this fault
}

// DropUnit names what the cluster counts when a cut link drops traffic, for example "packets".
func DropUnit(c harness.Cluster) string { return dropUnit(harness.Relayed(c)) }

func dropUnit(relayed bool) string {
	if relayed { // the proxy of the lab knows no packets
		return "chunks of bytes and connections"
	}
	return "packets"
}

// Probe reads the process state of each node. If one node fails, Probe continues with the next node.
func Probe(ctx context.Context, c harness.Cluster, nodes []string) (map[string]harness.Probe, error) {
	read := make(map[string]harness.Probe, len(nodes))
	return read, each(nodes, "probe", func(node string) error {
		p, err := c.Probe(ctx, node)
		if err == nil {
			read[node] = p
		}
		return err
	})
}

// Findings collects the observations of Verify, and the evidence that is missing.
type Findings struct {
	missing []string
	skipped []string
	seen    []string
	dropped uint64
	waits   bool
}

// Require records missing evidence if ok is false.
func (f *Findings) Require(ok bool, format string, args ...any) {
	if !ok {
		f.missing = append(f.missing, fmt.Sprintf(format, args...))
	}
}

// Skip records a reason why the lab counts the fault as skipped.
func (f *Findings) Skip(format string, args ...any) {
	f.skipped = append(f.skipped, fmt.Sprintf(format, args...))
}

// Say records an observation.
func (f *Findings) Say(format string, args ...any) {
	f.seen = append(f.seen, fmt.Sprintf(format, args...))
}

func (f *Findings) Dropped(n uint64) { f.dropped += n }

// checkTargets requires that the injection and the heal returned no error. It also requires that each target ran before the fault
// and runs after the heal, unless another fault has stopped the target.
func checkTargets(nodes []string, o Observations) *Findings {
	f := &Findings{}
	for _, node := range nodes {
		before, probed := o.Before[node]
		f.Require(probed, "%s could not be probed before the fault", node)
		if probed && before.State != harness.Running && !slices.Contains(o.HeldBefore, node) {
			f.Skip("the process of %s was not running before the fault (state: %s)", node, before.State)
		}
		if slices.Contains(o.Gone, node) {
			continue // the process ended when the node was removed
		}
		after, probed := o.After[node]
		f.Require(probed, "%s could not be probed after the fault", node)
		f.Require(!probed || after.State == harness.Running || slices.Contains(o.HeldAfter, node), "the process of %s was not running after the heal (state: %s)", node, after.State)
	}
	if o.Unsupported {
		f.Skip("%s", o.ApplyError)
		return f
	}
	f.Require(o.ApplyError == "", "injection failed: %s", o.ApplyError)
	f.Require(o.HealError == "", "heal failed: %s", o.HealError)
	return f
}

func (f *Findings) evidence() Evidence {
	e := Evidence{Outcome: Verified, Says: strings.Join(f.seen, ", "), Dropped: f.dropped, Waits: f.waits}
	switch {
	case len(f.skipped) > 0:
		e.Outcome, e.Missing = Skipped, f.skipped
	case len(f.missing) > 0:
		e.Outcome, e.Missing = Indeterminate, f.missing
	}
	if e.Outcome != Verified {
		e.Says = strings.Join(e.Missing, "; ")
	}
	if e.Outcome == Indeterminate && len(f.seen) > 0 {
		e.Says += "; observed: " + strings.Join(f.seen, ", ")
	}
	return e
}
