package failure

import (
	"slices"
	"time"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file knows which symptoms follow from others within one run:
//
//   - A wait follows from an earlier exit, from a panic just before it, from earlier damage, and from an earlier stall that has not ended.
//     But a known finding accepts no such stall that has an error of its own in the log.
//   - Wrong answers follow from lost writes and from replicas that differ, except those that name a bug of their own, such as stale reads.
//   - Such damage follows from an earlier breach of the rules for elections or for the log.

// settling is how far the times of a cause and of its wait may be apart. A follower is behind for a while before the snapshot ends it.
const settling = 5 * time.Second

var (
	// replicaChecks compare the data of the nodes.
	replicaChecks = []string{string(monitoring.EqualStateHash), checklist.Copies}
	// logRules are the rules of Raft without which replicas differ, and writes are lost.
	logRules = []string{string(monitoring.OneLeaderPerTerm), string(monitoring.VotePersistent), string(monitoring.CommittedKept), checklist.Majority}
)

// IsWait reports whether the symptom only says that the cluster or a node has not worked for some time.
func (s Symptom) IsWait() bool {
	isDownNode := s.Name() == checklist.Healed && s.Exit == nil
	return isDownNode || s.Check.Is(verdict.Waiting, verdict.Recovery)
}

// HasOwnError reports whether the symptom is a stall around which a node has logged an error for the first time.
func (s Symptom) HasOwnError() bool { return s.Stall != nil && s.Stall.Error != "" }

// IsWrongAnswer reports whether operations of clients contradict each other, as they may after any damage. An error that a server
// returns is no such answer.
func (s Symptom) IsWrongAnswer() bool {
	contradicts := s.Check.Is(verdict.Safety) && len(s.Moment.Operations) > 0 && s.Check.Name != checklist.ServerErrors
	return contradicts && !s.Diagnosed().Independent()
}

// IsLoss reports whether an acknowledged write is gone for good.
func (s Symptom) IsLoss() bool {
	return s.Kind == string(linearizability.LostWrite) || s.Diagnosed().Loses()
}

// losesEntry leaves out the write that a deposed leader has acknowledged, which no replica ever had.
func (s Symptom) losesEntry() bool { return s.Kind == string(linearizability.LostWrite) }

func (s Symptom) isDamage() bool { return s.losesEntry() || slices.Contains(replicaChecks, s.Name()) }

// precedes is true if one of the two times is unknown, as that of a check at the end of a run is.
func (s Symptom) precedes(later Symptom) bool {
	if stall := later.Stall; stall != nil {
		return s.Moment.At <= stall.From+min(settling, (stall.To-stall.From)/2)
	}
	return later.Moment.At == 0 || s.Moment.At <= later.Moment.At
}

// mayHang reports whether a panic that its process has survived came just before a stall. A handler that panics may keep its lock for good.
// While the lab directs the messages, a stall counts only long after its last write.
func (s Symptom) mayHang(wait Symptom) bool {
	return s.Check.Name == checklist.Panics && s.Moment.At > 0 && wait.Stall != nil && wait.Stall.From-wait.Uncounted-s.Moment.At <= 2*settling
}

// explains reports whether one symptom of the run follows from another.
func (f Failure) explains(cause, s Symptom) bool {
	isExit := cause.Check.Name == checklist.Healed && !cause.IsWait()
	endsNode := isExit || cause.Check.Name == checklist.Panics && slices.Contains(f.Checks(), checklist.Healed)
	if whole := f.Only([]string{checklist.Panics}); cause.Check.Name == checklist.Panics && len(whole) > 0 {
		cause.Moment = whole[0].Moment // its kinds have none
	}

	switch {
	case cause.Name() == s.Name():
		return false
	case s.Name() == checklist.Healed:
		return s.IsWait() && endsNode
	case s.IsWait() && (cause.Stall != nil || cause.Check.Name == checklist.Availability):
		return f.lastsUntil(cause, s)
	case s.IsWait():
		return (endsNode || cause.isDamage() || cause.mayHang(s)) && cause.precedes(s)
	case s.losesEntry():
		return slices.Contains(logRules, cause.Name()) && cause.precedes(s)
	case s.isDamage():
		return cause.losesEntry() || slices.Contains(logRules, cause.Name()) && cause.precedes(s)
	}
	return s.IsWrongAnswer() && cause.isDamage()
}

// lastsUntil reports whether a stall explains a later wait. If the cluster has not recovered in the end, the stall may never have ended.
func (f Failure) lastsUntil(stall, wait Symptom) bool {
	if stall.Stall == nil || wait.Stall == nil {
		return wait.Check.Is(verdict.Recovery)
	}

	isLater := wait.Stall.From > stall.Stall.From || wait.Stall.From == stall.Stall.From && wait.Check.Is(verdict.Recovery)
	goesOn := wait.Stall.From <= stall.Stall.To+settling || len(f.Of(verdict.Recovery)) > 0
	return isLater && goesOn
}

// SwallowedCause returns the panic that net/http has swallowed, and to which a symptom belongs: another such panic in the same function,
// or damage and wrong answers soon after it.
func (f Failure) SwallowedCause(s Symptom) (cause Symptom, found bool) {
	whole := f.Only([]string{checklist.Panics}) // only this has the time
	for _, cause := range f {
		if !cause.name().IsSwallowed() || len(whole) == 0 {
			continue
		}

		isRepetition := s.name().IsSwallowed() && s.Function != "" && s.Function == cause.Function
		delay := s.Moment.At - whole[0].Moment.At
		isEffect := (s.isDamage() || s.IsWrongAnswer()) && whole[0].Moment.At > 0 && 0 <= delay && delay <= 2*settling
		if isRepetition || isEffect {
			return cause, cause.Name() != s.Name()
		}
	}
	return cause, false
}

// CauseOf returns a symptom of the run from which another one follows.
func (f Failure) CauseOf(s Symptom) (cause Symptom, found bool) {
	return sets.Find(f, func(cause Symptom) bool { return f.explains(cause, s) && !f.isOnlyWhole(cause) })
}

// isOnlyWhole reports whether the symptom is a whole check for which its kinds stand.
func (f Failure) isOnlyWhole(s Symptom) bool {
	return s.Kind == "" && s.Exit == nil && len(f.kindsOf(s)) > 0
}

func (f Failure) kindsOf(whole Symptom) Failure {
	return sets.Filter(f, func(s Symptom) bool { return s.Check.Name == whole.Check.Name && s.Kind != "" })
}

// Accepted returns the symptoms that a team has accepted, and those that follow from them. If the run tells the kinds of a check's
// violations, these decide about the whole check.
func (f Failure) Accepted(isKnown func(Symptom) bool) Failure {
	accepted := Failure(sets.Filter(f, func(s Symptom) bool { return isKnown(s) && !f.isOnlyWhole(s) }))
	follows := func(s Symptom) bool {
		if f.isOnlyWhole(s) {
			return len(f.kindsOf(s).Without(accepted.Names())) == 0
		}
		return !s.HasOwnError() && slices.ContainsFunc(accepted, func(cause Symptom) bool { return f.explains(cause, s) })
	}

	for {
		further := sets.Filter(f.Without(accepted.Names()), follows)
		if len(further) == 0 {
			return f.Only(accepted.Names())
		}
		accepted = append(accepted, further...)
	}
}

// Besides returns what remains without the accepted symptoms. A whole check goes with any accepted kind, because its reason and its moment
// may be those of that kind.
func (f Failure) Besides(accepted Failure) Failure {
	rest := f.Without(accepted.Names())
	return sets.Filter(rest, func(s Symptom) bool { return !rest.isOnlyWhole(s) || len(accepted.kindsOf(s)) == 0 })
}

// Primary returns the symptoms that a team must accept for this run and its like: all but the waits that follow from another one. It is
// chance which signs of damage a run shows, so each counts.
func (f Failure) Primary() Failure {
	return sets.Filter(f, func(s Symptom) bool {
		_, follows := f.CauseOf(s)
		return !f.isOnlyWhole(s) && !(follows && s.IsWait() && !s.HasOwnError())
	})
}
