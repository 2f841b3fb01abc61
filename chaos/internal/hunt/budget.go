package hunt

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/humanize"
)

// This file makes the budget of a cluster's hunt a limit, for every run after the first, whatever its purpose:
//
//   - No run of the search begins when Hunt.CPU is spent. Half of the overdraft later, all runs are interrupted.
//   - In virtual time, a run is interrupted when it has used its share, so that the others get theirs.
//   - An interrupted run judges its history so far. In virtual time, it is killed if that takes too long. A run in real time is not,
//     because it must remove its containers.
//
// The copies of an application ask before each round whether CPU time is left.

// overdraft returns by how much a hunt may exceed a budget. It leaves a second of the promised five for the summary.
func overdraft(budget time.Duration) time.Duration {
	return max(budget/10, 5*time.Second) - time.Second
}

// A run gets one of runShares parts of the budget, within these limits. An expensive system gets calmRuns times the cost of its first run.
const (
	runShares = 4
	shareMin  = 10 * time.Second
	shareMax  = 2 * time.Minute
	calmRuns  = 10
)

// After usualRuns runs within their share, the first that needs more gets outlierShares. It is likely a livelock, such as endless
// snapshots, which is costly and must last for the whole bound.
const (
	usualRuns     = 10
	outlierShares = 3
)

func (s *State) length() time.Duration { return s.Deadline.Sub(s.Began) }

// share returns the CPU time that one run in virtual time may use.
func (s *State) share() time.Duration {
	budget := min(cmp.Or(s.CPU, s.length()), s.length())
	share := max(min(budget/runShares, shareMax), shareMin, calmRuns*s.calmCPU)
	if s.Drawn > usualRuns && !s.overspent {
		return outlierShares * share
	}
	return share
}

// CPUSpent reports whether the runs have used Hunt.CPU, with those that execute now. The caller holds the lock.
func (s *State) CPUSpent() bool { return s.exceedsCPU(0) }

// Pays reports whether Hunt.CPU has room for further work. The caller holds the lock.
func (s *State) Pays(cpu time.Duration) bool { return s.CPU == 0 || s.metered+cpu <= s.CPU }

func (s *State) exceedsCPU(by time.Duration) bool { return s.CPU > 0 && s.metered >= s.CPU+by }

// meter counts the CPU time of a run, and enforces the budget. `interrupt` ends only this run.
func (s *State) meter(o *Outcome, interrupt context.CancelFunc) child.Meter {
	return func(used time.Duration) (kill bool) {
		s.Lock()
		defer s.Unlock()
		growth := used - o.CPU
		o.CPU = used
		if s.Space == nil || o.Guide != nil {
			return false
		}

		s.metered += growth
		unseen := time.Duration(s.Workers-1) * child.MeterInterval // what the other runs may have used since their last looks
		if s.exceedsCPU(max(0, overdraft(s.CPU)/2-unseen)) {
			s.End()
		}
		if !s.isVirtual(o) {
			return false
		}

		if used >= s.share() {
			interrupt()
		}
		overdue := time.Since(s.Deadline) >= overdraft(s.length())
		return overdue || s.exceedsCPU(overdraft(s.CPU)) || used >= 2*s.share()
	}
}

// isVirtual reports whether a run after the first is in virtual time. The caller holds the lock.
func (s *State) isVirtual(o *Outcome) bool {
	return s.Space != nil && s.Space.Virtual && o.Replayed == ""
}

// noteExpense names an interrupted run that has used its share, or most of the hunt. The caller holds the lock.
func (s *State) noteExpense(o *Outcome) {
	tookMost := s.CPU > 0 && o.CPU > max(s.CPU/2, overdraft(s.CPU)/2) || o.Elapsed > max(s.length()/2, shareMin)
	if !o.Interrupted || !s.isVirtual(o) || o.Guide != nil || o.CPU < s.share() && !tookMost {
		return
	}

	s.overspent = true
	o.Expense = fmt.Sprintf("too expensive and was stopped after %v of CPU time", humanize.Duration(o.CPU))
	switch {
	case o.loop() != "":
		o.Expense += ": " + o.loop()
	case o.Speed != nil:
		o.Expense += ": " + o.Speed.String()
	}
}

// loop names the process that was computing without a wait when the run was interrupted, if any.
func (o *Outcome) loop() string {
	if o.Halt == nil {
		return ""
	}
	return o.Halt.Loop
}
