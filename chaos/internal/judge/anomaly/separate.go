package anomaly

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// This file tells the violations of one history apart, round by round.

// The verdict does not depend on the further checks of a history, so they have small limits.
const (
	roundsMax    = 12
	roundsWithin = 20 * time.Second
	roundBytes   = 64 << 20
)

// signature recognizes a symptom.
type signature struct {
	symptom  Symptom
	shows    func(*Trace, loss.Miss) bool
	explains func(*Trace, operation) bool // whether the bug behind it may have spoiled a reply
}

// signatures begins with the symptoms that explain the fewest replies. After a lost write, any reply may be wrong.
var signatures = []signature{
	{DeposedRead, (*Trace).readAtDeposedLeader, func(t *Trace, op operation) bool { return isRead(op) && t.Outdated(op) }},
	{DeposedWrite, (*Trace).writeAtDeposedLeader, func(t *Trace, op operation) bool { return !isRead(op) && t.Outdated(op) }},
	{NewLeaderRead, (*Trace).readAtNewLeader, func(t *Trace, op operation) bool { return isRead(op) && t.precedesWrites(op) }},
	{LostWrite, (*Trace).lost, func(*Trace, operation) bool { return false }},
	{LeaderRead, (*Trace).readAtLeader, anyRead},
	{FollowerRead, (*Trace).readAtFollower, func(t *Trace, op operation) bool { return isRead(op) && !t.LedThroughout(op) }},
	{StaleRead, (*Trace).readAlone, func(*Trace, operation) bool { return false }},
}

// symptomOf returns that of the first signature that fits a miss.
func (t *Trace) symptomOf(m loss.Miss) Symptom {
	for _, sign := range signatures {
		if sign.shows(t, m) {
			return sign.symptom
		}
	}
	return MissedWrite
}

// Separate returns a violation for each symptom in a history of registers whose check has this report. It returns nothing if no node has
// reported that it leads.
//
// The checker names one violation for each key. Separate sets aside the replies that its symptom explains, and checks the rest again. A reply
// that is set aside has an unknown outcome. This only allows more orders, so each further violation is one of the whole history too.
func Separate(ctx context.Context, run Run, report linearizability.Report) []Violation {
	if len(report.Failing()) == 0 {
		return nil
	}
	t := NewTrace(run)
	if len(t.Elections) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, roundsWithin)
	defer cancel()

	s := separation{Trace: t, aside: map[int64]bool{}}
	open := t.violationsOf(report)
	for round := 0; round < roundsMax && len(open) > 0; round++ {
		if !s.recognizeRefusal(open) && !s.recognize(open) {
			s.skip(open)
		}
		open = t.check(ctx, s.rest(open))
	}

	s.findDeposedWrite(ctx)
	s.findEarliest(ctx, t.violationsOf(report))
	s.findConflict(ctx, t.violationsOf(report))
	return t.clearestOfEach(s.result())
}

// findDeposedWrite looks for a write that a deposed leader acknowledged and lost, even though the history is linearizable. The client
// waited so long that the write can appear to have been overwritten immediately. But an isolated leader commits nothing, so this function
// moves the call to the time of the heal, and checks again.
func (s *separation) findDeposedWrite(ctx context.Context) {
	// After other damage, a write may be lost although it was committed.
	damaged := !slices.ContainsFunc(s.named, func(v Violation) bool { return v.Symptom.Independent() }) || s.has(LostWrite)
	if damaged || s.has(DeposedWrite) {
		return
	}

	for _, write := range s.Operations {
		if !loss.Wrote(write) || !s.isUnseenDeposedWrite(write) || ctx.Err() != nil {
			continue
		}
		healed := s.IsolatedUntil(write)
		if healed == 0 || healed > write.Return {
			continue
		}

		ops := s.rest([]Violation{{Key: write.Key}})
		ops[slices.IndexFunc(ops, func(op operation) bool { return op.ID == write.ID })].Call = healed
		slices.SortStableFunc(ops, func(a, b operation) int { return cmp.Compare(a.Call, b.Call) })

		for _, v := range s.check(ctx, ops) {
			m, isMiss := s.MissOf(v)
			if isMiss && m.Write.ID == write.ID && s.writeAtDeposedLeader(m) {
				v.Sentence += fmt.Sprintf("; %s could not commit it before the heal at %v", s.Server(write), humanize.Duration(healed))
				s.name(v, DeposedWrite)
				return
			}
		}
	}
}

// findConflict checks the failed keys without any read that may be stale, so that a store which allows such reads hides nothing behind them.
func (s *separation) findConflict(ctx context.Context, failed []Violation) {
	beyondReads := func(v Violation) bool { return v.Symptom.Loses() || !v.Symptom.Independent() && !v.Symptom.Vague() }
	if slices.ContainsFunc(s.named, beyondReads) {
		return
	}

	clear(s.aside)
	s.ignoreOutcomes(s.MayBeLogged)
	s.setAside(failed, anyRead)
	for _, v := range s.check(ctx, s.rest(failed)) {
		s.name(v, Conflict)
	}
}

func anyRead(_ *Trace, op operation) bool { return isRead(op) }

func (t *Trace) check(ctx context.Context, ops []operation) []Violation {
	return t.violationsOf(linearizability.Check(ctx, ops, linearizability.Options{MemoryBytes: roundBytes}))
}

// violationsOf returns those of all failed keys, the earliest first, and without symptoms.
func (t *Trace) violationsOf(report linearizability.Report) (all []Violation) {
	for _, k := range report.Failing() {
		if k.Explanation == nil || len(k.Explanation.Operations) == 0 {
			continue
		}

		v := Violation{Key: k.Key, Explanation: *k.Explanation}
		for _, id := range v.Operations {
			v.At = max(v.At, end(t.ByID[id]))
		}
		all = append(all, t.blameOlderIndex(t.BlameStaleRead(v)))
	}

	slices.SortStableFunc(all, func(a, b Violation) int { return cmp.Compare(a.At, b.At) })
	return all
}

// separation is the state of one call of Separate.
type separation struct {
	*Trace
	aside map[int64]bool
	named []Violation
}

func (s *separation) has(symptom Symptom) bool {
	return slices.ContainsFunc(s.named, func(v Violation) bool { return v.Symptom == symptom })
}

// name gives a violation a symptom, unless an earlier one has it.
func (s *separation) name(v Violation, symptom Symptom) {
	if !s.has(symptom) {
		v.Symptom = symptom
		s.named = append(s.named, v)
	}
}

// recognize names one new symptom, and sets aside what that explains. It reports whether there was one.
func (s *separation) recognize(open []Violation) bool {
	for _, sign := range signatures {
		for _, v := range open {
			m, isMiss := s.MissOf(v)
			if !isMiss || s.has(sign.symptom) || !sign.shows(s.Trace, m) {
				continue
			}

			s.name(v, sign.symptom)
			s.setAside(open, sign.explains)
			return true
		}
	}
	return false
}

// setAside gives the replies that a symptom explains an unknown outcome. It keeps the settled final reads, because they show what is
// lost, and each read of a value that no write can have left by then, because no lag explains that.
func (s *separation) setAside(open []Violation, explains func(*Trace, operation) bool) {
	ops := s.rest(open)
	offered := firstWriteCalls(ops)

	for _, op := range ops {
		since, written := offered[keyValue{op.Key, loss.Left(op).Value}]
		invented := isRead(op) && op.Got != nil && (!written || op.Return < since)
		if succeeded(op) && op.Phase != harness.FinalReads && !invented && explains(s.Trace, op) {
			s.aside[op.ID] = true
		}
	}
}

type keyValue struct{ key, value string }

// firstWriteCalls returns, for each key and value, when the first write that may have stored it was called.
func firstWriteCalls(ops []operation) map[keyValue]time.Duration {
	offered := map[keyValue]time.Duration{}
	for _, op := range ops {
		value := keyValue{op.Key, op.Value}
		since, known := offered[value]
		if mayHaveWritten(op) && (!known || op.Call < since) {
			offered[value] = op.Call
		}
	}
	return offered
}

// skip sets aside only the wrong replies of violations that fit no new signature.
func (s *separation) skip(open []Violation) {
	for _, v := range open {
		s.aside[v.Operations[0]] = true

		_, isMiss := s.MissOf(v)
		if isMiss {
			s.name(v, MissedWrite)
		} else {
			s.name(v, Symptom(v.Pattern))
		}
	}
}

// rest returns the history of the keys that still fail, in which the replies that were set aside have an unknown outcome.
func (s *separation) rest(open []Violation) (ops []operation) {
	for _, v := range open {
		for _, op := range s.ByKey[v.Key] {
			if s.aside[op.ID] {
				op.Result = linearizability.Result{Outcome: linearizability.Unknown}
			}
			op.Process = len(ops) // a process must not go on after an unknown outcome
			ops = append(ops, op)
		}
	}

	slices.SortFunc(ops, func(a, b operation) int { return cmp.Compare(a.ID, b.ID) })
	return ops
}

// result returns the named violations, without the symptoms that others imply.
func (s *separation) result() []Violation {
	precise := slices.ContainsFunc(s.named, func(v Violation) bool { return !v.Symptom.Vague() })

	return slices.DeleteFunc(slices.Clone(s.named), func(v Violation) bool {
		switch v.Symptom {
		case DeposedRead:
			return s.has(LostWrite) && s.followsFromDamage(v)
		case NewLeaderRead: // its node may be a follower
			return s.has(FollowerRead) || s.has(LostWrite) && s.followsFromDamage(v)
		case FollowerRead: // the follower may have asked the leader
			return s.has(LeaderRead)
		case StaleRead:
			mayFollowFromLoss := s.has(LostWrite) && s.FaultBegan(0, v.At)
			return mayFollowFromLoss || slices.ContainsFunc(s.named, func(other Violation) bool { return s.tellsMore(other, v) })
		case Unordered:
			return len(s.named) > 1
		}
		return v.Symptom == MissedWrite && (precise || s.has(Conflict))
	})
}

// followsFromDamage reports whether the bug that has lost a write can explain a stale read too. A deposed leader that has changed the members
// may have a majority of its own. A new leader may lack the write for good, unless it has returned it later.
func (t *Trace) followsFromDamage(v Violation) bool {
	m, _ := t.MissOf(v)
	node := t.Server(m.Wrong)
	if v.Symptom == DeposedRead {
		return t.Happened(ChangedMembers, node, t.LeaderOf(t.StatusBefore(m.Wrong).Term).At, v.At)
	}

	back, cameBack := t.Comeback(m)
	return !cameBack || t.Server(back) != node
}
