package verdict

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// progress applies the rule of progress to a record: while a majority of the voters is up and connected for longer than the bound, it has
// a leader, acknowledges writes, answers reads, and each connected member advances.
type progress struct {
	*judge
	load, writes load
	states       []record.State // with the exits
	waits        []wait         // as the record shows them; each kind before those that it can cause
	rulings      []ruling       // on their parts that count

	untried       []control.Interval // no client had an operation
	down          []control.Interval // no node could lead
	restarting    []control.Interval // no node could lead without those that were still starting
	unknownVoters []control.Interval
	tolerated     []control.Interval
}

// progress finds the waits of the run, and applies the table of excuses to them, once.
func (j *judge) progress() *progress {
	if j.measured != nil {
		return j.measured
	}

	p := &progress{judge: j, load: loadOf(j.History.Operations), states: j.statesWithExits()}
	p.writes = p.load.only(liveness.IsWrite)
	p.untried = j.idleIn(p.load)
	p.down = merged(slices.Concat(j.leaderless(), j.directed()))
	p.restarting = p.withoutStartedMajority()
	p.unknownVoters = j.votersUnknown()
	p.tolerated = j.unpromised()
	p.waits = slices.Concat(
		p.leaderWaits(),
		p.serviceWaits(liveness.NoCommit, p.writes),
		p.serviceWaits(liveness.NoRead, p.load.only(liveness.IsRead)),
		p.clientWaits(),
		p.commandWaits(),
		p.followerWaits(),
	)

	j.measured = p
	for _, w := range p.waits {
		p.rulings = append(p.rulings, j.excuse(w.sighting())...)
	}
	return p
}

// uncounted returns the times in which no client had to be served.
func (j *judge) uncounted() (times []control.Interval) {
	for i := range excuses {
		r := &excuses[i]
		if r.during != nil && r.lacks == nil && r.verdicts[checklist.Waits] == Pass {
			times = append(times, j.timesOfCause(r, sighting{})...)
		}
	}
	return merged(times)
}

// afterEnd returns the time in which the lab no longer gave the cluster a chance.
func (j *judge) afterEnd() []control.Interval {
	switch {
	case j.Decided != nil:
		return []control.Interval{{From: j.Decided.At, To: always.To}}
	case j.Halt != nil:
		return []control.Interval{{From: j.Halt.At, To: always.To}}
	}
	return nil
}

// isOverdue reports whether a wait has used up its bound, in time or in messages.
func (p *progress) isOverdue(w wait) bool {
	return !w.isFinal && (w.lasted() > w.bound || p.floodOf(w) != nil)
}

// finalWait returns the first proven wait that was still pending after the last heal.
func (p *progress) finalWait() (w wait, found bool) {
	i := slices.IndexFunc(p.waits, func(w wait) bool { return w.isFinal && p.isProven(w) })
	if i < 0 {
		return w, false
	}
	return p.waits[i], true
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

// stalls returns the violations of the rule that have no excuse. Of waits that overlap, only the first kind is one.
func (p *progress) stalls() (stalls []liveness.Stall) {
	for _, r := range p.rulings {
		explains := func(s liveness.Stall) bool { return s.From <= middle(r.Interval) && middle(r.Interval) <= s.To }
		if r.verdict == Fail && !slices.ContainsFunc(stalls, explains) {
			stalls = append(stalls, p.stallOf(*r.wait))
		}
	}
	return stalls
}

// provenStalls returns the times of the stalls that the history proves, and that fail, leave a doubt, or are only not promised.
func (p *progress) provenStalls() (times []control.Interval) {
	for _, r := range p.rulings {
		if r.verdict != Pass && p.isProven(*r.wait) {
			times = append(times, r.Interval)
		}
	}
	for _, e := range p.result.Excuses {
		if e.Cause == unpromisedCause && e.Warning != "" {
			times = append(times, e.During)
		}
	}
	return times
}

// longest returns the longest wait of a kind.
func (p *progress) longest(lack symptom) (longest time.Duration) {
	for _, r := range p.rulings {
		if r.wait.lack == lack {
			longest = max(longest, r.wait.lasted())
		}
	}
	return longest
}

func (j *judge) isUnproven(s sighting) bool { return s.wait != nil && !j.measured.isProven(*s.wait) }

func (j *judge) isOnlySilent(s sighting) bool {
	return s.wait.lag.Lack == pending.Status && j.isUnproven(s)
}

func (j *judge) isUnprovenFlood(s sighting) bool {
	return j.isUnproven(s) && j.measured.floodOf(*s.wait) != nil
}

// isProven reports whether the history rules out the harmless reasons for a wait.
func (p *progress) isProven(w wait) bool {
	firstHalf := control.Interval{From: w.From, To: middle(w.Interval)}
	switch w.lack {
	case liveness.NoLeader: // the clients may not have repeated the function that failed
		return !p.writes.succeeded(control.Interval{From: firstHalf.To, To: w.To - noticedWithin})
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
			tried = sets.Union(tried, []string{op.Node})
		}
	}
	return len(tried) > 0 && len(sets.Except(p.stateAt(half).Connected(), tried)) == 0
}

// stateAt returns the state of the cluster at a time. Between faults, the members are those that the next one has found.
func (p *progress) stateAt(at time.Duration) record.State {
	i := sort.Search(len(p.states), func(i int) bool { return p.states[i].To > at })
	switch {
	case i == len(p.states):
		return record.State{Voters: p.Nodes}
	case at < p.states[i].From:
		return record.State{Voters: p.states[i].Voters, Learners: p.states[i].Learners}
	}
	return p.states[i]
}

// stallOf describes a wait that is too long.
func (p *progress) stallOf(w wait) liveness.Stall {
	during := p.stateAt(middle(w.Interval))
	s := liveness.Stall{
		Interval: w.Interval, Check: checklist.Availability, Symptom: w.lack, Sentence: w.String(),
		Connected: during.Connected(), Follower: w.lag.Node, Command: w.refusal.Command, Beside: p.needs(during), Flood: p.floodOf(w),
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
		s.Sentence += fmt.Sprintf("; the nodes started %s meanwhile", humanize.Count(int(terms), "new term"))
	case leaderless:
		s.Symptom = liveness.NoLeader
	case w.lack == liveness.NoCommit:
		s.Refused = p.refusedWrites(s)
	}

	for _, other := range p.waits {
		isBehind := other.lag.Lack == pending.Entries && !p.Members.MayBeOutside(other.lag.Node, other.To)
		if isBehind && other.From < middle(w.Interval) && other.To > w.To-pending.UnseenMax {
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
		for _, sample := range p.Samples[node] {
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
	const connected = "a majority was connected"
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
			text = fmt.Sprintf("the follower %s returned no status for %v although it could reach the leader %s", w.lag.Node, lasted, w.lag.Leader)
		}
	}

	text += fmt.Sprintf("; the limit is %v", humanize.Duration(w.bound))
	if w.refusal.Error != "" {
		text += "; last error: " + humanize.Printable(w.refusal.Error)
	}
	return text
}

// needs returns the promises without which a store need not serve in a state. A removed node can disturb the others only by elections.
func (j *judge) needs(s record.State) []liveness.Promise {
	return slices.DeleteFunc(record.Needed(s.Effects), func(p liveness.Promise) bool {
		return p == liveness.RemovedNodes && j.leaderKnown() && liveness.Campaigns(j.Observed, s.Interval) < 2
	})
}

func (j *judge) tolerates(p liveness.Promise) bool { return slices.Contains(j.Tolerated, string(p)) }

// unpromised returns the times in which an outage is only a warning.
func (j *judge) unpromised() (times []control.Interval) {
	for _, s := range j.statesOfFaults() {
		if slices.ContainsFunc(j.needs(s), j.tolerates) {
			times = append(times, s.Interval)
		}
	}
	return merged(times)
}

// unpromisedFor is like unpromised. For new terms, only their own fault counts.
func (j *judge) unpromisedFor(s sighting) []control.Interval {
	if s.wait != nil {
		return j.measured.tolerated
	}
	return whole(slices.ContainsFunc(j.needs(j.progress().stateAt(middle(s.Interval))), j.tolerates))
}

// warnOfUnpromised warns of the first outage in each situation that the store need not survive.
func (j *judge) warnOfUnpromised(s sighting) warning {
	if j.isUnproven(s) {
		return warning{}
	}

	p := j.progress()
	what := s.quote
	if s.wait != nil {
		what = fmt.Sprintf("%s for %v", p.stallOf(*s.wait).Symptom.Words(), humanize.Duration(s.To-s.From))
	}

	needed := j.needs(p.stateAt(middle(s.Interval)))
	for _, during := range p.states {
		if overlap(during.Interval, s.Interval) {
			needed = append(needed, j.needs(during)...)
		}
	}

	i := slices.IndexFunc(needed, j.tolerates)
	if i < 0 {
		return warning{}
	}
	promise := needed[i]
	text := fmt.Sprintf("%s %s; %s; --promised %s makes this a FAIL", what, promise.Situation(), promise.Remedy(), promise)
	return warning{text: text, kind: string(promise)}
}
