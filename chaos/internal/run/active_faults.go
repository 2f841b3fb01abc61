package run

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// activeFaults contains the faults in force. It is safe for concurrent use.
type activeFaults struct {
	mu         sync.Mutex
	inForce    []fault.Record // in the order in which their targets were selected; a fault stays until its heal is complete
	over       []fault.Record // faults that have ended or were skipped
	ended      chan struct{}  // closed when a fault ends, so that new faults without a target try again; nil if none waits
	unshared   []int          // numbers of the faults for which awaitUnshared has returned
	unwritten  error          // errors of writes to faults.jsonl
	unhealed   []string       // a sentence for each fault that could not be healed
	tooSlow    string         // a sentence about the first control.EnvironmentError, or empty
	brokenDisk string         // a sentence about the first error of the lab during a simulated power cut, or empty
	// started contains the start time of each node process that the lab started.
	started map[string]time.Time
	// noFailover is true for a system in which no other node takes over when the leader fails.
	noFailover bool
}

func (a *activeFaults) now() []fault.Record {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.inForce)
}

func effect(faults []fault.Record) (e fault.Effect) {
	for _, f := range faults {
		e = e.And(f.Effect)
	}
	return e
}

// atWorst returns the combined effect of the faults in force, with the nodes that may be too slow to serve clients.
func (a *activeFaults) atWorst() (e fault.Effect) {
	for _, f := range a.now() {
		e = e.And(f.AtWorst())
	}
	return e
}

// past returns the faults that have ended, in the order of their ends.
func (a *activeFaults) past() []fault.Record {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.over)
}

// since returns the faults that are in force, or whose heal was not complete before a time, without the fault with the number `except`.
func (a *activeFaults) since(at time.Duration, except int) []fault.Record {
	a.mu.Lock()
	defer a.mu.Unlock()
	lately := slices.DeleteFunc(slices.Clone(a.over), func(f fault.Record) bool { return f.HealedAt <= at })
	return slices.DeleteFunc(append(lately, a.inForce...), func(f fault.Record) bool { return f.Number == except })
}

// stoppedNodes returns the nodes that the faults may have stopped.
func stoppedNodes(faults []fault.Record) (nodes []string) {
	for _, f := range faults {
		if f.Fault.Kind.Type().Impact.StopsProcess() {
			nodes = sets.Union(nodes, f.Nodes)
		}
	}
	return nodes
}

// hushes reports whether a fault can stop the traffic that another fault needs as evidence.
func hushes(f fault.Record) bool {
	e := f.AtWorst()
	return f.Fault.Kind == fault.Idle || len(e.Down)+len(e.Cut) > 0
}

// undisturbedMin is the time without other faults in which a fault must meet traffic. It leaves restarted nodes the time to elect a leader.
const undisturbedMin = 5 * time.Second

// hushed reports whether other faults can explain that f has met no traffic. They cannot if f was long in force before, between or after them.
func hushed(f fault.Record, others []fault.Record) bool {
	others = slices.DeleteFunc(others, func(o fault.Record) bool { return !hushes(o) })
	slices.SortFunc(others, func(a, b fault.Record) int { return cmp.Compare(a.From, b.From) })

	free := f.InForce
	for _, o := range others {
		if min(o.From, f.To)-free >= undisturbedMin {
			return false
		}
		if o.HealedAt == 0 { // still in force
			return true
		}
		free = max(free, o.HealedAt, o.ResentAt)
	}
	return len(others) > 0 && f.To-free < undisturbedMin
}

// disturbed reports whether a fault is in force that may prevent a recovery. It ignores the fault with the number `except`. A short delay of
// links or disks prevents nothing, and often lasts for a whole run.
func (a *activeFaults) disturbed(except int) bool {
	return slices.ContainsFunc(a.now(), func(f fault.Record) bool { return f.Number != except && disturbs(f) })
}

func disturbs(f fault.Record) bool {
	delays := f.Fault.Kind == fault.Delay || f.Fault.Kind.DiskHarm() == fault.SlowSyncs
	return !delays || hushes(f)
}

func (a *activeFaults) idle() bool {
	return slices.ContainsFunc(a.now(), func(f fault.Record) bool { return f.Fault.Kind == fault.Idle })
}

// phase returns the name of the current phase: "fault 2+3" if the faults 2 and 3 are in force, or "after fault 3" if `last` is 3 and
// no fault is in force. A fault that the lab is still injecting does not count, because clients may not notice it yet.
func (a *activeFaults) phase(last int) string {
	var numbers []string
	for _, f := range a.now() {
		if f.InForce > 0 {
			numbers = append(numbers, fmt.Sprint(f.Number))
		}
	}
	if len(numbers) == 0 {
		return fmt.Sprintf("after fault %d", last)
	}
	return "fault " + strings.Join(numbers, "+")
}

// change changes the record of an injection, and the copy in the list of the faults in force. The run changes records only here; the Action
// of the fault adds what it observes.
func (a *activeFaults) change(i *fault.Injection, change func(*fault.Record)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&i.Record)
	a.inForce[slices.IndexFunc(a.inForce, func(o fault.Record) bool { return o.Number == i.Number })] = i.Record
}

// end moves fault f from inForce to over, and wakes the new faults that wait for a target.
func (a *activeFaults) end(f fault.Record) {
	defer a.wake()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inForce = slices.DeleteFunc(a.inForce, func(o fault.Record) bool { return o.Number == f.Number })
	a.over = append(a.over, f)
}

func (a *activeFaults) wake() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended != nil {
		close(a.ended)
		a.ended = nil
	}
}

func (a *activeFaults) nextEnd() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended == nil {
		a.ended = make(chan struct{})
	}
	return a.ended
}

func (a *activeFaults) recordStarts(found map[string]harness.Probe) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for node, p := range found {
		a.started[node] = p.Started
	}
}

// blameLab stores err if the system under test did not cause it: a control.EnvironmentError, or an error of the lab during a simulated
// power cut. `format` and `args` describe what the lab was doing.
func (a *activeFaults) blameLab(err error, format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()

	doing := fmt.Sprintf(format, args...)
	var reason control.EnvironmentError
	if errors.As(err, &reason) && a.tooSlow == "" {
		a.tooSlow = fmt.Sprintf("While the lab was %s, %s.", doing, reason)
	}
	if errors.Is(err, control.ErrBrokenDisk) && a.brokenDisk == "" {
		a.brokenDisk = "The lab failed while " + doing + ", and may have destroyed durable data: " + humanize.Error(err) + "."
	}
}

// electionDue reports whether an election should follow fault f: f hit the leader, this leader has no majority now, and the other
// nodes can elect a new one.
func (a *activeFaults) electionDue(f fault.Record) bool {
	all := effect(a.now())
	return f.HitLeader && all.Loses(f.Leader, f.Voters()) && all.Quorum(f.Voters())
}

// mayLoseData reports whether the store may lose values when the targets of fault f restart. If a majority of the nodes does not
// restart, these nodes still have all values.
func (a *activeFaults) mayLoseData(f fault.Record) bool {
	stopped := effect(a.now()).And(fault.Effect{Down: f.Nodes})
	return f.Fault.MayRestart() && !stopped.Quorum(f.Voters())
}

// markAllDown changes the record of a fault that stops or isolates the leader. If the system has no failover, the record then says
// that all nodes are down.
func (a *activeFaults) markAllDown(f *fault.Record, leaderHidden bool) {
	impact := f.Fault.Kind.Type().Impact
	killedByLimit := impact.Limits && len(f.Effect.Down) > 0
	stops := impact.StopsProcess() || impact.Cut != nil || killedByLimit
	mayStopLeader := f.HitLeader || leaderHidden && stops

	if a.noFailover && mayStopLeader {
		f.Effect.Down = f.Members
		f.With.Down = f.Members
		f.Quorum = false
	}
}

// combine computes the effect of a fault again, after its Action has found that more nodes are down.
func (a *activeFaults) combine(i *fault.Injection, leaderHidden bool) {
	a.change(i, func(f *fault.Record) {
		f.Combine(f.With)
		a.markAllDown(f, leaderHidden)
	})
}

// activate selects the targets of fault f, and adds f to the faults in force. It selects no node on which another fault makes f
// impossible. For example, a stopped process cannot be paused.
func (a *activeFaults) activate(v fault.View, f *fault.Injection) (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	leaving, removed := a.leaving(v.Members)
	all := sets.Except(v.Members, removed)
	others := effect(a.inForce)
	v.Members = sets.Except(all, leaving)
	for _, m := range v.Members {
		if others.Loses(m, all) {
			v.Lost = append(v.Lost, m)
		}
	}
	v.Barred = a.barred(f.Fault.Kind, leaving)
	v.Hits = a.hits(f.Fault.Target)

	var aimed fault.Fault
	aimed, f.Nodes, err = f.Fault.Aim(v, f.Random)
	if err == nil {
		f.Nodes, err = v.WithNeighbors(f.Nodes)
	}
	if err != nil {
		if len(a.inForce) > 0 {
			err = fmt.Errorf("%w: %w", errNotNow, err)
		}
		return err
	}

	f.Fault = aimed
	if v.LeaderHidden && aimed.Target.NeedsLeader() { // the name of the fault must not claim that it hit the leader
		aimed.Target = fault.Named(f.Nodes)
	}
	f.Text = aimed.String()
	f.SetEffects(all, others)
	a.markAllDown(&f.Record, v.LeaderHidden)

	changesMembers := f.Fault.Kind.Type().Impact.Members != fault.Unchanged
	if changesMembers && !f.Quorum && len(a.inForce) > 0 {
		return fmt.Errorf("%w: no quorum to commit the membership change", errNotNow)
	}
	a.inForce = append(a.inForce, f.Record)
	return nil
}

// leaving returns the nodes that are gone after the faults in force, and those of them that are no members now. The caller holds a.mu.
func (a *activeFaults) leaving(members []string) (leaving, removed []string) {
	for _, o := range a.inForce {
		switch o.Fault.Kind.Type().Impact.Members {
		case fault.Leaves:
			leaving = sets.Union(leaving, o.Nodes)
			removed = sets.Union(removed, o.Nodes)
		case fault.Joins: // when the fault `add` ends, it removes its new nodes
			leaving = sets.Union(leaving, sets.Except(members, o.Members))
		}
	}
	return leaving, removed
}

// barred returns fault.View.Barred for a new fault. The caller holds a.mu.
func (a *activeFaults) barred(kind fault.Kind, leaving []string) map[string]string {
	barred := map[string]string{}
	for _, o := range a.inForce {
		disturbsHeal := slices.Contains(a.unshared, o.Number) && kind.Excludes(o.Fault.Kind)
		if !o.Fault.Bars(kind) && !disturbsHeal {
			continue
		}
		for _, node := range o.Nodes {
			barred[node] = fmt.Sprintf("fault #%d (%s) is active", o.Number, humanize.Fault(o.Fault.String()))
		}
	}

	for _, node := range leaving {
		barred[node] = "an active fault will remove this node"
	}
	return barred
}

// hits counts for each node the faults with this target that have hit it. The caller holds a.mu.
func (a *activeFaults) hits(target fault.Target) map[string]int {
	hits := map[string]int{}
	for _, o := range slices.Concat(a.over, a.inForce) {
		if o.Fault.Target == target && o.Evidence.Outcome != fault.Skipped {
			for _, node := range o.Nodes {
				hits[node]++
			}
		}
	}
	return hits
}
