package verdict

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/explain/checklist"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/liveness"
	"raftlab/chaos/internal/observe/liveness/pending"
	"raftlab/harness"
	"raftlab/linearizability"
)

// progress applies the rule of progress to a record: while a majority of the voters is up and connected for longer than the bound, it has
// a leader, acknowledges writes, answers reads, and each connected member advances.
type progress struct {
	*judge
	load, writes load
	spans        []span             // the timeline of the phase `possible`
	uncounted    []harness.Interval // according to the table of excuses
	untried      []harness.Interval // no client had an operation
	waits        []wait             // each kind before those that it can cause
	warned       []liveness.Promise
}

func (j *judge) progress() *progress {
	p := &progress{judge: j, load: loadOf(j.History.Operations), spans: timeline(j.withExits(), possible)}
	p.writes = p.load.only(liveness.IsWrite)
	p.untried = j.idleIn(p.load)
	p.uncounted = j.afterEnd()
	for _, e := range excuses {
		if e.verdicts[checklist.Waits] == Pass {
			p.uncounted = merged(append(p.uncounted, e.during(j)...))
		}
	}

	p.waits = slices.Concat(
		p.leaderWaits(),
		p.serviceWaits(liveness.NoCommit, p.writes),
		p.serviceWaits(liveness.NoRead, p.load.only(liveness.IsRead)),
		p.clientWaits(),
		p.commandWaits(),
		p.followerWaits(),
	)
	return p
}

// afterEnd returns the time in which the lab no longer gave the cluster a chance.
func (j *judge) afterEnd() []harness.Interval {
	switch {
	case j.Decided != nil:
		return []harness.Interval{{From: j.Decided.At, To: always.To}}
	case j.Halt != nil:
		return []harness.Interval{{From: j.Halt.At, To: always.To}}
	}
	return nil
}

// overdue returns the waits that have used up their bounds outside of some times, in time or in messages.
func (p *progress) overdue(exempt []harness.Interval) (waits []wait) {
	exempt = merged(slices.Clone(exempt))
	for _, whole := range p.waits {
		for _, w := range whole.parts(exempt) {
			if !w.isFinal && (w.lasted() > w.bound || p.floodOf(w) != nil) {
				waits = append(waits, w)
			}
		}
	}
	return waits
}

// floodOf returns nil unless a wait has used up its bound in messages. A single client or a command may wait while the cluster works hard.
func (p *progress) floodOf(w wait) *liveness.Flood {
	if w.lack == liveness.UnservedClient || w.lack == liveness.RefusedCommand {
		return nil
	}

	for _, tried := range outside(w.Interval, w.idle) {
		flood, exceeds := p.Work.Flood(tried, w.bound, w.lag.Node, p.Faults...)
		if exceeds {
			return &flood
		}
	}
	return nil
}

// stalls returns the violations of the rule outside of some times. Of waits that overlap, only the first kind is one.
func (p *progress) stalls(exempt ...harness.Interval) (stalls []liveness.Stall) {
	for _, w := range p.overdue(exempt) {
		explains := func(s liveness.Stall) bool { return s.From <= middle(w.Interval) && middle(w.Interval) <= s.To }
		if p.isProven(w) && !slices.ContainsFunc(stalls, explains) {
			stalls = append(stalls, p.stallOf(w))
		}
	}
	return stalls
}

// parts returns what remains of a wait outside of its own exempt times and some more.
func (w wait) parts(exempt []harness.Interval) (parts []wait) {
	for _, counted := range outside(w.Interval, w.exempt) {
		for _, rest := range outside(counted, exempt) {
			part := w
			part.Interval = rest
			parts = append(parts, part)
		}
	}
	return parts
}

// longest returns the longest wait of a kind.
func (p *progress) longest(lack liveness.Symptom) (longest time.Duration) {
	for _, w := range p.waits {
		if w.lack != lack {
			continue
		}
		for _, part := range w.parts(nil) {
			longest = max(longest, part.lasted())
		}
	}
	return longest
}

// isProven reports whether the history rules out the harmless reasons for a wait.
func (p *progress) isProven(w wait) bool {
	firstHalf := harness.Interval{From: w.From, To: middle(w.Interval)}
	switch w.lack {
	case liveness.NoLeader: // the clients may not have repeated the function that failed
		return !p.writes.succeeded(harness.Interval{From: firstHalf.To, To: w.To - noticedWithin})
	case liveness.NoCommit:
		return p.triedEachVoter(w, liveness.IsWrite)
	case liveness.NoRead: // a leader without a no-op may refuse reads until its first write
		return p.triedEachVoter(w, liveness.IsRead) && p.writes.succeeded(firstHalf)
	case liveness.UnservedClient:
		return !p.refusedOnlyReads(w)
	case liveness.StuckFollower:
		return w.lag.Lack != pending.Status || p.hung(w.lag.Node, w.Interval)
	}
	return true
}

// refusedOnlyReads reports whether the clients of a workload with writes sent nothing but reads during a wait. A write might have ended it.
func (p *progress) refusedOnlyReads(w wait) bool {
	sent := p.load.only(func(op *operation) bool { return w.From <= endOf(op) && op.Call <= w.To })
	return len(p.writes) > 0 && len(sent.only(liveness.IsRead)) == len(sent)
}

// triedEachVoter reports whether clients still tried each connected voter in the second half of a wait. Perhaps only one node serves.
// A flood is so short that all of it counts.
func (p *progress) triedEachVoter(w wait, wanted func(*operation) bool) bool {
	half := middle(w.Interval)
	from := half
	if w.lasted() <= w.bound {
		from = w.From
	}

	var tried []string
	for _, op := range p.load {
		failed := wanted(op) && op.Outcome != linearizability.OK && !op.Starting
		if failed && from <= op.Call && op.Call <= w.To {
			tried = fault.Union(tried, []string{op.Node})
		}
	}
	return len(tried) > 0 && len(fault.Except(p.spanAt(half).connected(), tried)) == 0
}

// spanAt returns the state of the cluster at a time. Between faults, the members are those that the next one has found.
func (p *progress) spanAt(at time.Duration) span {
	i := sort.Search(len(p.spans), func(i int) bool { return p.spans[i].To > at })
	switch {
	case i == len(p.spans):
		return span{members: p.Nodes}
	case at < p.spans[i].From:
		return span{members: p.spans[i].members, learners: p.spans[i].learners}
	}
	return p.spans[i]
}

// stallOf describes a wait that is too long.
func (p *progress) stallOf(w wait) liveness.Stall {
	during := p.spanAt(middle(w.Interval))
	s := liveness.Stall{
		Interval: w.Interval, Check: checklist.Availability, Symptom: w.lack, Sentence: w.String(),
		Connected: during.connected(), Follower: w.lag.Node, Command: w.refusal.Command, Beside: p.needs(during), Flood: p.floodOf(w),
	}
	if w.isFinal {
		s.Check = checklist.Converged
	}
	if s.Flood != nil {
		s.Sentence += "; " + s.Flood.String()
	}
	if w.lack == liveness.StuckFollower || w.lack == liveness.RefusedCommand || !p.leaderKnown() {
		return s
	}

	terms, leaderless := p.reported(s)
	switch {
	case terms > uint64(p.Bounds.Terms):
		s.Symptom = liveness.EndlessElections
		s.Sentence += fmt.Sprintf("; the nodes began %s in this time", humanize.Count(int(terms), "new term"))
	case leaderless:
		s.Symptom = liveness.NoLeader
	case w.lack == liveness.NoCommit:
		s.Refused = p.refusedWrites(s)
	}

	for _, other := range p.waits {
		if other.lag.Lack == pending.Entries && other.From < middle(w.Interval) && other.To > w.To-pending.UnseenMax {
			s.Follower = other.lag.Node
			s.Sentence += fmt.Sprintf("; %s stayed behind at applied index %d", other.lag.Node, other.lag.Index)
		}
	}
	return s
}

// refusedWrites reports whether the connected nodes have refused nine of ten writes in a stall. The others may have met an election.
func (p *progress) refusedWrites(s liveness.Stall) bool {
	tried := 0
	refused := 0
	for _, op := range p.writes {
		if op.Call < s.From || op.Call >= s.To || !slices.Contains(s.Connected, op.Node) {
			continue
		}

		tried++
		if op.Outcome == linearizability.Failed {
			refused++
		}
	}
	return 10*refused > 9*tried
}

// reported returns how many terms the connected nodes began during a stall, and whether they mostly had no leader. It ignores the edges
// of the stall, at which a node that was cut off brings its terms.
func (p *progress) reported(s liveness.Stall) (terms uint64, leaderless bool) {
	reports := 0
	leading := 0
	for _, node := range s.Connected {
		var seen []uint64
		for _, sample := range p.samples[node] {
			if sample.Status == nil || sample.At < s.From+noticedWithin || sample.At > s.To-noticedWithin {
				continue
			}

			if term := sample.Status.Term; term > 0 {
				seen = append(seen, term)
			}
			reports++
			if sample.Status.Role == "leader" {
				leading++
			}
		}
		terms = max(terms, termsBegun(seen))
	}
	return terms, 2*leading*len(s.Connected) < reports
}

// termsBegun counts the largest jump as one term, because a node may only have learnt of it.
func termsBegun(seen []uint64) uint64 {
	var rise, largest uint64
	slices.Sort(seen)
	for i := 1; i < len(seen); i++ {
		rise += seen[i] - seen[i-1]
		largest = max(largest, seen[i]-seen[i-1])
	}
	return rise - largest + min(largest, 1)
}

func (w wait) String() string {
	const connected = "a majority of the nodes could reach each other"
	lasted := humanize.Duration(w.lasted())

	var text string
	switch w.lack {
	case liveness.NoLeader:
		text = fmt.Sprintf("no leader for %v although %s", lasted, connected)
	case liveness.NoCommit:
		text = fmt.Sprintf("no write succeeded for %v although %s", lasted, connected)
	case liveness.NoRead:
		text = fmt.Sprintf("no read succeeded for %v although %s", lasted, connected)
	case liveness.UnservedClient:
		text = fmt.Sprintf("client %d was not served for %v although it tried all nodes, and %s", w.client, lasted, connected)
	case liveness.RefusedCommand:
		text = fmt.Sprintf("the command %s did not succeed for %v although %s", w.refusal.Command, lasted, connected)
	case liveness.StuckFollower:
		text = fmt.Sprintf("the follower %s was stuck at applied index %d for %v although it could reach the leader %s, which had applied %d",
			w.lag.Node, w.lag.Index, lasted, w.lag.Leader, w.lag.Goal)
		if w.lag.Lack == pending.Status {
			text = fmt.Sprintf("the follower %s gave no status for %v although it could reach the leader %s", w.lag.Node, lasted, w.lag.Leader)
		}
	}

	text += fmt.Sprintf("; the bound is %v", humanize.Duration(w.bound))
	if w.refusal.Error != "" {
		text += "; the last error was: " + humanize.Printable(w.refusal.Error)
	}
	return text
}

// needs returns the promises without which a store need not serve in a span. A removed node can disturb the others only by elections.
func (j *judge) needs(s span) []liveness.Promise {
	return slices.DeleteFunc(liveness.Needed(s.faults), func(p liveness.Promise) bool {
		return p == liveness.RemovedNodes && j.leaderKnown() && liveness.Campaigns(j.Observed, s.Interval) < 2
	})
}

func (j *judge) tolerates(p liveness.Promise) bool { return slices.Contains(j.Tolerated, string(p)) }

// unpromised returns the times in which an outage is only a warning.
func (j *judge) unpromised() (times []harness.Interval) {
	for _, s := range timeline(j.Faults, possible) {
		if slices.ContainsFunc(j.needs(s), j.tolerates) {
			times = append(times, s.Interval)
		}
	}
	return merged(times)
}
