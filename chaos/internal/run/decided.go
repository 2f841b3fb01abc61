package run

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// A run ends soon after its verdict is certain, because a broken store makes each wait last to its bound. At a sign of trouble, the run
// lets the judge read the record so far.

const (
	// lookEvery has odd nanoseconds, so that nothing else happens at the same moment, and a seed repeats the run.
	lookEvery = 500*time.Millisecond + 617
	// A wait is a sign of trouble after troubleAfter, or after aftermath if a fault may explain it. A store that still serves gets the
	// time aftermath to show its clients what has come of a broken invariant.
	troubleAfter = 3 * time.Second
	aftermath    = 8 * time.Second

	// The pause between two judgements doubles up to judgePauseMax. Beyond judgedMax operations, the judge reads no file, because its
	// work could slow real nodes down.
	judgePauseMax = 16 * time.Second
	judgedMax     = 20_000

	// lastLookMin is the time that the nodes of a decided run get to agree, and then for their final reads. These tell a lost write
	// from a stale read.
	lastLookMin = 2 * time.Second
	// lastLookInFlood replaces it while the nodes flood each other, when a second costs as much as many runs.
	lastLookInFlood = 50*time.Millisecond + 719
)

var errDecided = errors.New("the run had already failed")

// untilDecided returns a context that ends when the record proves a FAIL. The function `stop` adds this decision to the record.
func (p *run) untilDecided(ctx context.Context) (undecided context.Context, stop func()) {
	if p.KeepGoing || isApplication(p.System) {
		return ctx, func() {}
	}

	undecided, end := context.WithCancelCause(ctx)
	p.undecided = undecided

	var decision *record.Decision
	var watcher sync.WaitGroup
	watcher.Go(func() {
		decision = p.awaitDecision(undecided)
		if decision != nil {
			p.say("check %q failed; skipping the remaining faults and waits", decision.Check)
			end(errDecided)
		}
	})

	return undecided, func() {
		end(nil)
		watcher.Wait()
		p.record.Decided = decision
	}
}

func (p *run) awaitDecision(ctx context.Context) *record.Decision {
	var next time.Time
	pause := time.Second
	gaveUp := false
	for sleep.For(ctx, lookEvery) {
		isDue := time.Now().After(next) && p.isTroubled()
		if !gaveUp && slices.ContainsFunc(p.active.past(), endsStorms) {
			gaveUp = true
			isDue = true
		}
		if !isDue && !p.isFlooded() {
			continue
		}

		check := p.failedCheck(ctx)
		if check != "" && ctx.Err() == nil {
			return &record.Decision{At: p.recorder.Now(), Check: check}
		}
		next = time.Now().Add(pause)
		pause = min(2*pause, judgePauseMax)
	}
	return nil
}

// endsStorms reports whether the healed cluster has not recovered from a round of storms. The later rounds are then left out.
func endsStorms(f fault.Record) bool {
	return f.Chain != nil && f.Chain.Broken && f.Fault.Plan().HasStorm()
}

// isTroubled is cheap, and seldom true for a correct store.
func (p *run) isTroubled() bool {
	now := p.recorder.Now()
	if p.monitor != nil {
		found := p.monitor.Observed().Findings
		if len(found) > 0 && now-found[0].At > aftermath {
			return true
		}
	}

	limit := troubleAfter
	if p.isUnderFault() {
		limit = aftermath
	}
	isLong := func(w pending.Wait) bool { return w.To-max(w.From, p.reconnectedAt(w.Node)) > limit }
	recoversSlowly := func(f fault.Record) bool { return f.HealedAt > 0 && now-f.HealedAt > limit }
	return slices.ContainsFunc(p.allPending(), isLong) || slices.ContainsFunc(p.active.now(), recoversSlowly)
}

// reconnectedAt returns the last heal of a node's links. Its lag until then is no sign of trouble, and to end the run at that moment would
// hide what the node does when it returns.
func (p *run) reconnectedAt(node string) (last time.Duration) {
	for _, f := range p.active.since(0, 0) {
		if len(f.Effect.Cut) > 0 && slices.Contains(f.Nodes, node) {
			last = max(last, f.HealedAt, f.ResentAt)
		}
	}
	return last
}

// isFlooded reports whether a wait has used up its bound in messages. Each further second then costs more than the judge.
func (p *run) isFlooded() bool {
	return slices.ContainsFunc(p.allPending(), func(w pending.Wait) bool { return p.floods(w, p.boundOf(w)) })
}

// allPending leaves out a minority that faults have taken away. Without a sure majority, as in a chain, all nodes count.
func (p *run) allPending() []pending.Wait {
	nodes := p.members()
	demand := pending.Demand{Services: []pending.Lack{pending.Write, pending.Read, pending.Answer}, Nodes: nodes}

	lost := p.active.atWorst()
	voters := p.nodesWith(roster.Voter)
	if lost.Quorum(voters) {
		demand.Nodes = sets.Filter(nodes, func(node string) bool { return !lost.Loses(node, sets.Union(voters, []string{node})) })
	}
	return p.pending(demand)
}

func (p *run) isUnderFault() bool {
	return slices.ContainsFunc(p.active.now(), func(f fault.Record) bool { return f.HealedAt == 0 && disturbs(f) })
}

// failedCheck returns a check that fails whatever the rest of the run shows, or nothing. A wait that is only too long is not certain,
// as long as the election of a later fault may raise its bound.
func (p *run) failedCheck(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()

	record, isWhole := p.recordSoFar(ctx)
	result := verdict.Judge(ctx, record)

	// Only the heal of a fault tells whether it has allowed a node to end, to panic or to forget.
	despiteFaults := []string{string(monitoring.OneLeaderPerTerm), string(monitoring.EqualStateHash), checklist.ServerErrors}
	for _, checker := range record.Workload.Checkers {
		despiteFaults = append(despiteFaults, checker.Name)
	}

	for _, c := range result.Checks {
		isWrong := c.Is(verdict.Safety) && (isWhole || slices.Contains(despiteFaults, c.Name))
		isLivelock := slices.ContainsFunc(result.Stalls, func(s liveness.Stall) bool { return s.Check == c.Name && s.Flood != nil })
		isLastingStall := c.Name == checklist.Availability && slices.ContainsFunc(record.Faults, endsStorms)
		if c.Verdict == verdict.Fail && (isWrong || isLivelock || isLastingStall) {
			return c.Name
		}
	}
	return ""
}

// recordSoFar also reports whether all faults were healed while it looked at the nodes.
func (p *run) recordSoFar(ctx context.Context) (r record.Record, isWhole bool) {
	began := p.recorder.Now()
	p.describeRules(&r)
	r.Work = p.traffic.Work(p.zero)
	if !p.isUnderFault() {
		r.Healed = &record.Healed{}
		if control.CollectLogs(ctx, p.Dir, p.Cluster) == nil {
			r.Logged = control.NamesWithDropped(p.Cluster)
		}
	}

	r.Ends = p.exits.Record(ctx)
	r.Faults = sets.Filter(p.active.since(0, 0), func(f fault.Record) bool { return f.From > 0 })
	for i, f := range r.Faults {
		if f.HealedAt == 0 {
			r.Faults[i].To = math.MaxInt64 / 2
		}
	}
	wasHealedMeanwhile := slices.ContainsFunc(r.Faults, func(f fault.Record) bool { return f.HealedAt > began })

	if p.monitor != nil {
		r.Observed = p.monitor.Observed()
	}
	if p.recorder.Counts().Operations <= judgedMax {
		r.ReadFiles(record.Open(p.Dir.Dir()))
	} else {
		r.Workload.Checkers = nil
	}
	return r, !p.isUnderFault() && !wasHealedMeanwhile
}

// lastLook returns the context of a look at the healed cluster. It ends soon after its start or the decision, whichever is later.
func (p *run) lastLook(ctx context.Context) (context.Context, context.CancelFunc) {
	if p.undecided == nil {
		return context.WithCancel(ctx)
	}

	ctx, end := context.WithCancelCause(ctx)
	forget := context.AfterFunc(p.undecided, func() {
		if !sleep.For(ctx, lastLookInFlood) {
			return
		}
		if !p.traffic.Work(p.zero).IsBusy(p.recorder.Now()) {
			sleep.For(ctx, max(lastLookMin, 2*p.pace.now().Election)-lastLookInFlood)
		}
		end(errDecided)
	})
	return ctx, func() {
		forget()
		end(nil)
	}
}
