package progress

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file decides whether a wait is too long, whether the history proves it, and which kind of stall it is.

// IsOverdue reports whether a wait exceeded its limit, in time or in messages.
func (ws *Waits) IsOverdue(w Wait) bool {
	return !w.isFinal && (w.Lasted() > w.Bound || ws.floodOf(w) != nil)
}

// floodOf returns the busiest link of a wait that exceeded its limit in messages, or nil. Waits of a single client or command have no
// such limit, because the cluster may be busy with other work.
func (ws *Waits) floodOf(w Wait) *liveness.Flood {
	if w.Lack == liveness.UnservedClient || w.Lack == liveness.RefusedCommand {
		return nil
	}

	for _, tried := range intervals.Outside(w.Interval, w.Idle) {
		flood, exceeds := ws.rec.Work.Flood(tried, w.Bound, w.lag.Node, ws.rec.Faults...)
		if exceeds {
			return &flood
		}
	}
	return nil
}

// finalWait returns the first proven wait that was still pending after the last heal.
func (ws *Waits) finalWait() (w Wait, found bool) {
	i := slices.IndexFunc(ws.all, func(w Wait) bool { return w.isFinal && ws.IsProven(w) })
	if i < 0 {
		return w, false
	}
	return ws.all[i], true
}

// IsProven reports whether the history rules out the harmless reasons for a wait.
func (ws *Waits) IsProven(w Wait) bool {
	firstHalf := control.Interval{From: w.From, To: intervals.Middle(w.Interval)}
	switch w.Lack {
	case liveness.NoLeader: // the clients may not have repeated the function that failed
		return !ws.model.Writes.Succeeded(control.Interval{From: firstHalf.To, To: w.To - duty.NoticedWithin})
	case liveness.NoCommit:
		return triedEachVoter(ws.model, w, liveness.IsWrite)
	case liveness.NoRead: // a leader without a no-op may refuse reads until its first write
		return triedEachVoter(ws.model, w, liveness.IsRead) && ws.model.Writes.Succeeded(firstHalf)
	case liveness.UnservedClient:
		return !refusedOnlyReads(ws.model, w)
	case liveness.StuckFollower:
		return w.lag.Lack != pending.Status || hung(ws.rec, w.lag.Node, w.Interval)
	}
	return true
}

// refusedOnlyReads reports whether the clients of a workload with writes sent nothing but reads during a wait. A write might have ended it.
func refusedOnlyReads(model *duty.Model, w Wait) bool {
	sent := model.Load.Only(func(op *operation) bool { return w.From <= duty.EndOf(op) && op.Call <= w.To })
	return len(model.Writes) > 0 && len(sent.Only(liveness.IsRead)) == len(sent)
}

// triedEachVoter reports whether clients still tried each connected voter in the second half of a wait. Perhaps only one node serves.
// A flood is so short that all of it counts.
func triedEachVoter(model *duty.Model, w Wait, wanted func(*operation) bool) bool {
	half := intervals.Middle(w.Interval)
	from := half
	if w.Lasted() <= w.Bound {
		from = w.From
	}

	var tried []string
	for _, op := range model.Load {
		failed := wanted(op) && op.Outcome != linearizability.OK && !op.Starting
		if failed && from <= op.Call && op.Call <= w.To {
			tried = sets.Union(tried, []string{op.Node})
		}
	}
	return len(tried) > 0 && len(sets.Except(model.StateAt(half).Connected(), tried)) == 0
}

// stallOf describes a wait that is too long.
func (ws *Waits) stallOf(w Wait) liveness.Stall {
	during := ws.model.StateAt(intervals.Middle(w.Interval))
	s := liveness.Stall{
		Interval: w.Interval, Check: checklist.Availability, Symptom: w.Lack, Sentence: w.String(),
		Connected: during.Connected(), Follower: w.lag.Node, Command: w.refusal.Command, Beside: duty.Needs(ws.rec, during), Flood: ws.floodOf(w),
	}
	if w.isFinal {
		s.Check = checklist.Converged
	}
	if s.Flood != nil {
		s.Sentence += "; " + s.Flood.String()
	}
	if w.Lack == liveness.StuckFollower || w.Lack == liveness.RefusedCommand || !ws.rec.KnowsLeader() {
		return s
	}

	terms, leaderless := reported(ws.rec, s)
	switch {
	case terms > uint64(ws.rec.Bounds.Terms):
		s.Symptom = liveness.EndlessElections
		s.Sentence += fmt.Sprintf("; the nodes started %s meanwhile", humanize.Count(int(terms), "new term"))
	case leaderless:
		s.Symptom = liveness.NoLeader
	case w.Lack == liveness.NoCommit:
		s.Refused = refusedWrites(ws.model, s)
	}

	for _, other := range ws.all {
		isBehind := other.lag.Lack == pending.Entries && !ws.rec.Members.MayBeOutside(other.lag.Node, other.To)
		if isBehind && other.From < intervals.Middle(w.Interval) && other.To > w.To-pending.UnseenMax {
			s.Follower = other.lag.Node
			s.Sentence += fmt.Sprintf("; %s stayed behind at applied index %d", other.lag.Node, other.lag.Index)
		}
	}
	return s
}

// refusedWrites reports whether the connected nodes have refused nine of ten writes in a stall. The others may have met an election.
func refusedWrites(model *duty.Model, s liveness.Stall) bool {
	tried := 0
	refused := 0
	for _, op := range model.Writes {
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
func reported(rec *record.Record, s liveness.Stall) (terms uint64, leaderless bool) {
	reports := 0
	leading := 0
	for _, node := range s.Connected {
		var seen []uint64
		for _, sample := range rec.Samples[node] {
			if sample.Status == nil || sample.At < s.From+duty.NoticedWithin || sample.At > s.To-duty.NoticedWithin {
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

// termsBegun counts the new terms among those that a node has reported. The largest jump is one term, because the node may only have
// learned of it.
func termsBegun(seen []uint64) uint64 {
	var rise, largest uint64
	slices.Sort(seen)
	for i := 1; i < len(seen); i++ {
		rise += seen[i] - seen[i-1]
		largest = max(largest, seen[i]-seen[i-1])
	}
	return rise - largest + min(largest, 1)
}
