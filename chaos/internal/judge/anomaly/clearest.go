package anomaly

import (
	"fmt"
	"slices"

	"raftlab/internal/sets"
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// The checker proves that some operations contradict each other, but can't always tell which of them is wrong. This file chooses the
// violation that shows a symptom best. It never changes the class of a symptom, so it decides no finding.

// candidatesMax limits the reads that Clearest examines, because each of them costs a pass over the history.
const candidatesMax = 50

// Clearest returns the violation that should stand for v in all output. That is v, unless a read of any key shows the same more clearly:
// it contradicts a single acknowledged write, or the role of its node is known. No fault lies between v and a later violation that
// stands for it, because a story would give that fault a part in the bug.
func (t *Trace) Clearest(v Violation) Violation {
	v = t.blameOlderIndex(v)
	m, isMiss := t.MissOf(v)

	mayBeStaleRead := v.Symptom == StaleRead || v.Symptom == MissedWrite || v.Symptom == ""
	if !isMiss || !mayBeStaleRead || !isRead(m.Wrong) {
		return v
	}

	misses := t.ReadsThatMissAWrite()
	misses = sets.Filter(misses[:min(len(misses), candidatesMax)], func(other loss.Miss) bool {
		return !t.FaultBegan(v.At, other.Wrong.Return)
	})

	if v.Symptom == StaleRead {
		for _, other := range misses {
			if symptom := t.symptomOf(other); symptom.Class() == StaleRead && symptom != StaleRead {
				return violationOf(other, symptom)
			}
		}
	}

	for _, other := range misses {
		_, cameBack := t.Comeback(other)
		if !loss.Wrote(m.Proof) && cameBack {
			return violationOf(other, v.Symptom)
		}
	}
	return v
}

// clearestOfEach returns one violation for each symptom. Two stale reads can turn out to have the same role, and the earlier one stays.
func (t *Trace) clearestOfEach(named []Violation) (all []Violation) {
	for _, v := range sets.Map(named, t.Clearest) {
		i := slices.IndexFunc(all, func(other Violation) bool { return other.Symptom == v.Symptom })
		if i < 0 {
			all = append(all, v)
		} else if v.At < all[i].At {
			all[i] = v
		}
	}
	return all
}

// blameOlderIndex lets the log positions decide which operation of a violation is wrong: a read that has seen less of the log than a write
// that was acknowledged before it. Without such a read, it returns v.
func (t *Trace) blameOlderIndex(v Violation) Violation {
	m, isMiss := t.MissOf(v)
	suspects := v.Operations
	if !isMiss { // the others are only close in time
		suspects = suspects[:min(len(suspects), 1)]
	}

	isClear := isMiss && isRead(m.Wrong) && loss.Wrote(m.Proof) && hasOlderIndex(m.Wrong, m.Proof)
	if isClear || !isMiss && v.Pattern != linearizability.Unordered {
		return v
	}

	for _, r := range t.readsAfterWrites() {
		if r.isStale && hasOlderIndex(*r.read, *r.write) && slices.Contains(suspects, r.read.ID) {
			return violationOf(r.miss(), v.Symptom)
		}
	}
	return v
}

// LostInTheEnd returns the earliest lost write that the final reads of some keys show. The checker's violation of such a key may be a
// different one, such as a stale read.
func (t *Trace) LostInTheEnd(keys []string) (first Violation, found bool) {
	for _, key := range keys {
		m, isLost := t.missedByFinalReads(key)
		if isLost && (!found || m.Wrong.Return < first.At) {
			first = violationOf(m, LostWrite)
			found = true
		}
	}
	return first, found
}

// missedByFinalReads returns the last write that the final reads of a key have missed, and the read from which on it stayed missing.
func (t *Trace) missedByFinalReads(key string) (m loss.Miss, found bool) {
	ofKey := t.ByKey[key]
	final, found := sets.Find(ofKey, func(op operation) bool { return isRead(op) && succeeded(op) && !loss.MayBeStale(op) })
	isInvented := final.Got != nil && isRead(t.WriteOf(final))
	if !found || isInvented {
		return m, false
	}

	for _, write := range slices.Backward(ofKey) {
		if !loss.Wrote(write) || loss.Left(write) == loss.Left(final) || !write.Before(&final) || !loss.Replaced(ofKey, write, final) {
			continue
		}

		for _, read := range loss.SeenAfter(ofKey, write, loss.Left(final)) {
			staysMissing := len(loss.SeenAfter(ofKey, read, loss.Left(write))) == 0
			if isRead(read) && staysMissing {
				return loss.Miss{Wrong: read, Proof: write, Write: write}, true
			}
		}
	}
	return m, false
}

// violationOf returns the violation in which a read has missed an acknowledged write.
func violationOf(m loss.Miss, symptom Symptom) Violation {
	read := m.Wrong.Says()
	write := m.Write.Says()
	if hasOlderIndex(m.Wrong, m.Write) {
		read += fmt.Sprintf(" at index %d,", m.Wrong.Index)
		write += fmt.Sprintf(" at index %d,", m.Write.Index)
	}

	v := Violation{Symptom: symptom, At: m.Wrong.Return, Key: m.Wrong.Key}
	v.Pattern = linearizability.StaleRead
	if symptom.Loses() {
		v.Pattern = linearizability.LostWrite
	}
	v.Operations = []int64{m.Wrong.ID, m.Write.ID}
	v.Sentence = fmt.Sprintf("%s although %s %s before it began", read, write, m.Write.Gap(&m.Wrong))
	return v
}
