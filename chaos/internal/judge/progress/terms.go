package progress

import (
	"fmt"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/sets"
)

// This file finds the elections during faults that spared the leader. Each new leader may serve at once, so no wait shows them. It counts
// terms, because the monitor can miss a short leadership.

// sparingFaults returns the verified faults that left the leader its majority, while no other fault was in force.
func sparingFaults(rec *record.Record) []fault.Record {
	return sets.Filter(rec.Faults, func(f fault.Record) bool {
		return rec.KnowsLeader() && f.Evidence.Outcome == fault.Verified && f.SparesLeader() && !record.Overlapped(f, rec.Faults)
	})
}

// needlessTerms returns a violation for each such fault with too many new terms.
func (ws *Waits) needlessTerms() (violations []check.Violation) {
	for _, f := range sparingFaults(ws.rec) {
		n := ws.rec.TermsDuring(f)
		if n <= ws.rec.Bounds.Terms {
			continue
		}

		s := liveness.Stall{From: f.From, To: f.To, Check: checklist.Availability, Symptom: liveness.EndlessElections}
		during := ws.model.StateAt(intervals.Middle(s.Interval))
		s.Connected = during.Connected()
		s.Beside = duty.Needs(ws.rec, during)

		quote := fmt.Sprintf("%s in %v", humanize.Count(n, "new term"), humanize.Duration(f.To-f.From))
		s.Sentence = fmt.Sprintf("%s of fault #%d (%s), although the leader %s could reach a majority; the limit is %d",
			quote, f.Number, f.Fault, f.Leader, ws.rec.Bounds.Terms)
		violations = append(violations, check.Violation{Interval: s.Interval, Kind: checklist.Terms, Check: s.Check, Quote: quote, Evidence: s})
	}
	return violations
}

// mostTerms describes the fault with the most new terms, or returns nothing.
func mostTerms(rec *record.Record) (text string) {
	most := 0
	for _, f := range sparingFaults(rec) {
		if n := rec.TermsDuring(f); n > most {
			most = n
			text = fmt.Sprintf("; %s during fault #%d (%s), although the leader could reach a majority (limit %d)",
				humanize.Count(n, "new term"), f.Number, f.Fault, rec.Bounds.Terms)
		}
	}
	return text
}
