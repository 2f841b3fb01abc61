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
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sets"
)

// This file makes the verdict of an application from its findings and the statuses of its entries: for the last line, and for CI.

func (s *Summary) decideApplication() (verdict.Verdict, string) {
	t := s.Table
	found := len(sets.Filter(s.Findings, (*Finding).Confirmed))

	findings := humanize.Count(found, "new finding")
	if found == 0 {
		findings = "no new finding"
	}
	if known := len(t.knownChecks()); known > 0 {
		findings += fmt.Sprintf(", %d known", known)
	}
	if suspicions := len(t.Suspicions) + len(sets.Filter(s.Findings, (*Finding).IsDismissed)); suspicions > 0 && found == 0 {
		findings += ", " + humanize.Count(suspicions, "suspicion")
	}

	entries := t.size("entry")
	extent := fmt.Sprintf("; %d of %s passed in %v", len(WithStatus(t.Listed(), ledger.Passed)), entries, s.Took.Round(time.Second))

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
	firstPass := sets.Filter(t.Cells, func(c Cell) bool { return c.FirstPass })
	untried := WithStatus(firstPass, ledger.Untried)
	noResult := WithStatus(firstPass, ledger.NoResult)

	// A small shard may have only entries that show nothing. The verdict of all shards decides then.
	shardIsDone := t.Shard != "" && (t.Until == UntilFirstPass || len(WithStatus(t.Listed(), ledger.Untried)) == 0)
	showsNothing := len(WithStatus(t.Cells, ledger.Passed))+len(WithStatus(t.Cells, ledger.Known)) == 0 && !shardIsDone

	switch {
	case len(t.Missing) > 0:
		return t.missingText()
	case len(t.Stopped) > 0:
		return t.stoppedText()
	case len(undecided) > 0 && undecided[0].AwaitsContainers():
		return "the application fails in virtual time without any fault, and this " + undecided[0].Ordinary.String()
	case len(undecided) > 0:
		return cmp.Or(Excuses[undecided[0].Excuse], "a failure is not confirmed yet, so give the hunt more time with --for")
	case s.doubtsText() != "":
		return s.doubtsText()
	case len(t.unanswered()) > 0:
		return "the invariant " + notJudgedLines(t.unanswered())[0]
	case len(untried) > 0:
		return fmt.Sprintf("the first pass lacks %s, and needs %s", humanize.Count(len(untried), "entry"), t.Needs)
	case len(noResult) > 0 && noResult[0].Link:
		return "the first pass is inconclusive for " + noResult[0].Name() + ", which needs a load that uses the connection"
	case len(noResult) > 0:
		return "the first pass is inconclusive for " + noResult[0].Name() + ", and the summary says why"
	case showsNothing && len(WithStatus(t.Cells, ledger.NotObserved)) > 0:
		return "no service shows a sign of work, so add a health check, a probe or a load"
	case showsNothing:
		return "each entry is inconclusive or not covered, so give the hunt more time"
	case s.Interrupted:
		return "no new finding so far, but the hunt has not come to its end"
	}
	return t.unfinishedText()
}

// Coverage returns sentences about what the passed entries show, and what they do not.
func (t *Table) Coverage() []string {
	return sets.Except(append(t.uncoveredLines(), t.dataText()), []string{""})
}

// testedText counts the entries that have passed, and says what an entry is.
func (t *Table) testedText() string {
	passed := WithStatus(t.Listed(), ledger.Passed)
	return fmt.Sprintf("%d of %s passed; an entry is one fault at one service, connection or message", len(passed), t.size("entry"))
}

// dataText says what a PASS shows about the data. Without an invariant, uncoveredLines has that with its advice.
func (t *Table) dataText() string {
	if t.NoInvariant {
		return ""
	}
	return t.Data
}

func (t *Table) uncoveredLines() []string {
	var rest []string
	for _, status := range []ledger.Status{ledger.Failed, ledger.Suspected, ledger.Known, ledger.NotObserved, ledger.NoResult, ledger.Untried} {
		if n := len(WithStatus(t.Listed(), status)); n > 0 {
			rest = append(rest, fmt.Sprintf("%d %s", n, status.Word()))
		}
	}

	var lines []string
	if len(rest) > 0 {
		lines = append(lines, "entries that have not passed: "+humanize.List(rest))
	}
	if t.Alike > 0 {
		lines = append(lines, "not in the list: "+humanize.Count(t.Alike, "further fault")+" like those in it")
	}

	if t.Data != "" {
		lines = slices.Concat(lines, notJudgedLines(t.Cells), []string{t.Steps.UncheckedText()})
	}
	if t.NoInvariant && t.Data != "" {
		advice := application.Advice
		if t.Steps.HasEffects() {
			advice = application.AdviceWithWork
		}
		lines = append(lines, advice, strings.Join(t.Reservations, "; "))
	}
	return sets.Except(append(lines, t.unlisted()), []string{""})
}
