package progress

import (
	"fmt"
	"time"

	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// This file recognizes a store that the lab's own load has overwhelmed. If it also executes the writes whose clients have given up, its
// queue grows until each write times out, although no fault is to blame.

// backlogMin is the time that a store must need for its backlog.
const backlogMin = 4 * time.Second

// throughputDuring returns how many entries the cluster applied per second, if it did so without a pause, and was never twice as fast.
// Otherwise it returns zero.
func throughputDuring(rec *record.Record, during control.Interval) float64 {
	applied := appliedBySecond(rec)
	first := int(max(during.From, 0)/time.Second) + 1
	last := min(int(during.To/time.Second), len(applied)) - 1
	pause := int(pending.UnseenMax / time.Second)
	if last-first < pause {
		return 0
	}

	rate := float64(applied[last]-applied[first]) / float64(last-first)
	for second := 1; second < len(applied); second++ {
		wasFaster := float64(applied[second]-applied[second-1]) > 2*rate
		hasPaused := first+pause <= second && second <= last && applied[second] == applied[second-pause]
		if wasFaster || hasPaused {
			return 0
		}
	}
	return rate
}

// appliedBySecond returns the highest index that any node had applied by the end of each second of the run.
func appliedBySecond(rec *record.Record) (applied []uint64) {
	for _, samples := range rec.Samples {
		for _, s := range samples {
			second := int(s.At / time.Second)
			for len(applied) <= second {
				applied = append(applied, 0)
			}
			if s.Status != nil {
				applied[second] = max(applied[second], s.Status.Applied)
			}
		}
	}

	for second := 1; second < len(applied); second++ {
		applied[second] = max(applied[second], applied[second-1])
	}
	return applied
}

// IsBacklogged reports whether, since the last successful write, far more writes have timed out than the busy store could execute.
func (ws *Waits) IsBacklogged(s check.Violation) bool {
	rate := throughputDuring(ws.rec, s.Interval)
	if rate == 0 {
		return false
	}

	var since time.Duration
	var abandoned, backlog float64
	for _, op := range ws.model.Load.Only(changesData) {
		switch {
		case op.Outcome == linearizability.OK && op.Return < intervals.Middle(s.Interval):
			since = op.Return
			abandoned = 0
			backlog = 0
		case ws.rec.Hangs(op) && op.Return <= s.To:
			abandoned++
			backlog = max(backlog, abandoned-rate*(op.Return-since).Seconds())
		}
	}
	return backlog > rate*backlogMin.Seconds()
}

// SayBacklogged replaces the reason of such a failure, and suggests a rate.
func (ws *Waits) SayBacklogged(s check.Violation, c check.Report) check.Report {
	rate := throughputDuring(ws.rec, s.Interval)
	why := fmt.Sprintf("the store kept applying %.0f entries per second, but clients sent more, so their writes timed out in its queue", rate)

	missing := declare.Missing{Why: why, Field: "rate", Value: fmt.Sprintf("%.0f", max(1, rate/2))}
	c.Lacks(missing)
	c.Reason = why + check.ToAccept("it is this slow", missing.Line())
	return c
}
