package summary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sets"
)

// This file makes the verdict of an application from its findings and the statuses of its entries: for the last line, and for CI.

func (s *Summary) decideApplication() (verdict.Verdict, string) {
	t := s.Table
	found := len(sets.Filter(s.Findings, (*Finding).Confirmed))

	findings := humanize.Count(found, "new finding")
	if found == 0 {
		findings = "no new findings"
	}
	if known := len(t.KnownChecks()); known > 0 {
		findings += fmt.Sprintf(", %d known", known)
	}
	if suspicions := len(t.Suspicions) + len(sets.Filter(s.Findings, (*Finding).IsDismissed)); suspicions > 0 && found == 0 {
		findings += ", " + humanize.Count(suspicions, "inconclusive observation")
	}

	entries := t.Size("entry")
	extent := fmt.Sprintf("; %d of %s passed in %v", len(huntlist.WithStatus(t.Listed(), ledger.Passed)), entries, s.Took.Round(time.Second))

	switch {
	case found > 0:
		return verdict.Fail, findings + extent
	case slices.ContainsFunc(s.Findings, (*Finding).ofVirtualTime):
		return verdict.Environment, useContainers
	case s.Unstarted != "":
		return verdict.Environment, s.Unstarted
	case s.GaveUp:
		return verdict.Environment, gaveUp
	case s.applicationDoubt() != "":
		return verdict.Unknown, s.applicationDoubt() + extent
	}
	return verdict.Pass, findings + extent
}

const useContainers = "the application fails in virtual time without any fault, but not in containers; hunt without --backend virtual"

// applicationDoubt says why a hunt without a confirmed finding cannot pass. It is empty if it can.
func (s *Summary) applicationDoubt() string {
	t := s.Table
	undecided := sets.Filter(s.Findings, func(f *Finding) bool { return !f.IsDismissed() && !f.isUnexplained() })
	firstPass := sets.Filter(t.Cells, func(c huntlist.Cell) bool { return c.FirstPass })
	untried := huntlist.WithStatus(firstPass, ledger.Pending)
	noResult := huntlist.WithStatus(firstPass, ledger.NoResult)

	// A small shard may have only entries that show nothing. The verdict of all shards decides then.
	shardIsDone := t.Shard != "" && (t.Until == huntlist.UntilFirstPass || len(huntlist.WithStatus(t.Listed(), ledger.Pending)) == 0)
	showsNothing := len(huntlist.WithStatus(t.Cells, ledger.Passed))+len(huntlist.WithStatus(t.Cells, ledger.Known)) == 0 && !shardIsDone

	switch {
	case len(t.Missing) > 0:
		return t.MissingText()
	case len(t.Stopped) > 0:
		return t.StoppedText()
	case len(undecided) > 0 && undecided[0].AwaitsContainers():
		return "the application fails in virtual time without any fault, and this " + undecided[0].Ordinary.String()
	case len(undecided) > 0:
		return cmp.Or(Excuses[undecided[0].Excuse], "a failure is not confirmed yet; raise --for")
	case s.doubtsText() != "":
		return s.doubtsText()
	case len(t.Unanswered()) > 0:
		return "the invariant " + apptable.NotJudgedLines(t.Unanswered())[0]
	case len(untried) > 0:
		return fmt.Sprintf("the first pass has %s left and needs %s", humanize.Count(len(untried), "entry"), t.Needs)
	case len(noResult) > 0 && noResult[0].Link:
		return "the first pass is inconclusive for " + noResult[0].Name() + ", which needs a load that uses the connection"
	case len(noResult) > 0:
		return "the first pass is inconclusive for " + noResult[0].Name() + " (see the summary)"
	case showsNothing && len(huntlist.WithStatus(t.Cells, ledger.NotObserved)) > 0:
		return "no service shows any activity; add a health check, a probe or a load"
	case showsNothing:
		return "every entry is inconclusive or not covered; raise --for"
	case s.Interrupted:
		return "no new findings so far, but the hunt has not finished"
	}
	return t.UnfinishedText()
}

// hasHeld reports whether some entry has judged a check, and none has failed it or left it open.
func (s *Summary) hasHeld(check string) bool {
	isOpen := func(open ledger.InconclusiveCheck) bool { return open.Check == check }
	lacks := func(c huntlist.Cell) bool {
		return slices.Contains(c.Known, check) || slices.ContainsFunc(c.NotJudged, isOpen)
	}
	isJudged := func(c huntlist.Cell) bool { return c.Proven > 0 || c.Status == ledger.Known }
	hasFailed := slices.ContainsFunc(s.Findings, func(f *Finding) bool { return slices.Contains(f.Checks, check) })

	return !hasFailed && slices.ContainsFunc(s.Table.Cells, isJudged) && !slices.ContainsFunc(s.Table.Cells, lacks)
}

// dataChecked returns Table.Data.
func (s *Summary) dataChecked() string {
	t := s.Table
	if s.Verdict == verdict.Fail || s.Verdict == verdict.Environment {
		return ""
	}

	held := application.HeldText(len(sets.Filter(t.Invariants, s.hasHeld)), len(t.Invariants))
	if len(t.Invariants) == 0 {
		held = application.WithoutInvariants(t.Steps.HasEffects())
	}
	return strings.Join(append([]string{held}, t.Reservations...), "; ")
}
