package coverage

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/flat"
)

// This file checks that each fault has evidence, and that the run got through its schedule.

// Proven is the check "every fault proven". It also needs the verdict of the final reads, if the run has any, because only they show what
// the faults have done to the data.
func Proven(rec *record.Record, finalReads verdict.Verdict) check.Report {
	if rec.IsCalm() {
		return check.Report{Verdict: verdict.Nothing, Looked: "the schedule has no faults"}
	}

	c := proven(rec.Faults)
	if c.Verdict == verdict.Pass && rec.Final != nil && finalReads != verdict.Pass {
		c = c.Inconclusive("the final reads did not succeed, so it is unknown whether the data survived the faults")
		if finalReads == verdict.Environment { // UNKNOWN would hide that the lab is to blame
			c.Verdict = verdict.Environment
		}
	}
	return c
}

// proven requires evidence for the faults. Faults that met no traffic do not count if another fault took effect.
func proven(faults []fault.Record) check.Report {
	faults = slices.Clone(faults)
	for n, f := range faults { // a fault that has hit no node proves nothing, whatever its probes say
		if f.Evidence.Outcome == fault.Verified && len(f.Nodes) == 0 {
			faults[n].Evidence = fault.Evidence{Outcome: fault.Indeterminate, Says: "the fault has no target"}
		}
	}

	met := slices.DeleteFunc(slices.Clone(faults), func(f fault.Record) bool { return f.Evidence.Outcome == fault.Unmet })
	if len(met) == len(faults) || !slices.ContainsFunc(met, func(f fault.Record) bool { return !record.IsIdle(f) }) {
		return faultsProven(faults)
	}

	c := faultsProven(met)
	c.Looked = probed(faults)
	return c
}

// faultsProven requires evidence for every fault, because a fault without an effect tests nothing.
func faultsProven(faults []fault.Record) check.Report {
	c := check.Passing(len(faults), probed(faults))
	var missing []string
	for _, f := range faults {
		if f.Evidence.Outcome != fault.Verified && !f.MadeUpFor(faults) {
			missing = append(missing, fmt.Sprintf("fault #%d (%s) %s: %s", f.Number, flat.Name(f), f.Evidence.Outcome.Word(), f.Evidence.Says))
		}
	}

	if len(faults) == 0 {
		missing = append(missing, "no fault was injected")
	}
	if len(missing) > 0 {
		return c.Inconclusive(strings.Join(missing, "; "))
	}
	return c
}

// probed counts the faults for the check "every fault proven".
func probed(faults []fault.Record) string {
	faults = record.TimelineOf(faults...).Listed
	outcomes := map[fault.Outcome]int{}
	for _, f := range faults {
		outcomes[f.Evidence.Outcome]++
	}
	skipped := outcomes[fault.Skipped]
	unmet := outcomes[fault.Unmet]

	text := "probes before, during and after " + humanize.Count(len(faults)-skipped-unmet, "fault")
	if skipped > 0 {
		text += fmt.Sprintf(", %d skipped", skipped)
	}
	if unmet > 0 {
		text += fmt.Sprintf("; %s had no effect, because no traffic was affected", humanize.Count(unmet, "other fault"))
	}
	return text
}

// WithinLimit is UNKNOWN if the limit of the schedule has ended its faults.
func WithinLimit(rec *record.Record) check.Report {
	if rec.LimitReached == 0 {
		return check.Absent
	}
	return check.Report{}.Inconclusive("the schedule had not finished within its limit of " + rec.LimitReached.String())
}

// EarlyEnd is UNKNOWN if the run skipped part of its schedule because of a failure that no check confirmed. Call it only if no check has
// failed.
func EarlyEnd(rec *record.Record) (c check.Report) {
	if rec.Interrupted || rec.LimitReached > 0 {
		return check.Absent
	}
	if d := rec.Decided; d != nil {
		return c.Inconclusive(fmt.Sprintf("the run stopped at %v because the check %q failed, but the full record does not confirm the failure; "+
			"use --keep-going", humanize.Duration(d.At), d.Check))
	}

	for _, f := range rec.Faults {
		if f.Chain.BrokeOff() && !rec.NoFailover {
			return c.Inconclusive(fmt.Sprintf("the cluster did not recover after fault #%d, but the record does not prove a stall", f.Number))
		}
	}
	return check.Absent
}

// Injected is the check "coverage" of an application, which need not serve anybody during a fault.
func Injected(rec *record.Record, hasFailed bool) check.Report {
	c := check.Passing(len(rec.Planned), fmt.Sprintf("%d of %s in the schedule", len(rec.Faults), humanize.Count(len(rec.Planned), "fault")))
	missing := neverInjected(rec.Planned, rec.Faults)
	if len(missing) > 0 && hasFailed {
		c = c.Uncovered("the lab injects no more faults after a failure")
	} else if len(missing) > 0 {
		return c.Inconclusive(strings.Join(missing, "; "))
	}
	return c
}
