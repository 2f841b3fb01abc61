package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/internal/record/inferred"
	"raftlab/internal/sets"
)

// This file words a result: its reason, its caveats, and its lines for a terminal and for summary.md.

// Conclude sets the fields that follow from the verdict and the checks. `intact` says whether the run has shown that no data was lost.
func (r *Result) Conclude(intact bool) {
	r.Failure = failure(r.Checks)
	r.Reason = r.reason(intact)
	r.ExitCode = ExitCode(r.Verdict)
	if r.Interrupted && r.Verdict != Fail {
		r.ExitCode = ExitInterrupted
	}
}

// failure returns "safety" if the system broke a guarantee about data, or "liveness" if clients only waited too long.
func failure(checks []Check) (kind string) {
	for _, c := range checks {
		switch {
		case c.Verdict != Fail:
		case !c.Is(Waiting, Recovery):
			return "safety"
		default:
			kind = "liveness"
		}
	}
	return kind
}

// onlyStalled reports whether the only failure of the run is that a cluster made no progress in time.
func (r Result) onlyStalled() bool {
	ofCluster := func(c Check) bool {
		return c.Verdict == Fail && ClassOf(c.Name) != Safety && c.Name != checklist.Commands
	}
	return r.Failure == "liveness" && slices.ContainsFunc(r.Checks, ofCluster)
}

// gravestFirst returns the checks in the order of their violations, and then the others.
func (r Result) gravestFirst() []Check {
	violations := r.Violations()
	position := func(c Check) int {
		i := slices.IndexFunc(violations, func(v Violation) bool { return v.Check == c })
		if i < 0 {
			return len(violations)
		}
		return i
	}
	return slices.SortedStableFunc(slices.Values(r.Checks), func(a, b Check) int { return position(a) - position(b) })
}

// reason explains the verdict of the run. The parameter `intact` says whether the run has shown that no data was lost.
func (r Result) reason(intact bool) string {
	var why []string
	if r.Interrupted {
		why = append(why, "interrupted before the end")
	}
	if r.Halt != nil && r.Halt.Loop != "" && r.Interrupted && r.Verdict != Environment { // otherwise a check or the error of the run says it
		why = append(why, r.Halt.Loop)
	}
	for _, c := range r.gravestFirst() {
		if c.Verdict == Environment && r.Verdict == Environment {
			why = append(why, c.Reason) // omit the name of the check, because this reason is a complete sentence
		} else if c.Verdict == r.Verdict && c.Verdict != Pass {
			if c.Verdict == Unknown {
				c.Name = fmt.Sprintf("%q is inconclusive", c.Name)
			} else if title := cmp.Or(r.Application, r.BesideCluster).Title(c.Name); title != "" {
				c.Name = title
			}
			why = append(why, c.Name+": "+c.Reason)
		}
	}

	switch {
	case len(why) > 0 && !r.onlyStalled():
		return strings.Join(why, " · ")
	case len(why) > 0 && intact:
		return "no data was lost, but the cluster stalled: " + strings.Join(why, " · ")
	case len(why) > 0:
		return "the cluster stalled, and it is unknown whether the data is intact: " + strings.Join(why, " · ")
	case r.Verdict == Pass && r.Application != nil:
		return r.applicationPassed()
	case r.Verdict == Pass && len(r.Faults) == 0:
		return fmt.Sprintf("the store and its client work: %s, no faults yet", humanize.Count(r.Counts.Operations, "operation"))
	case r.Verdict == Pass:
		return fmt.Sprintf("no violation found in %s and %s", humanize.Count(r.Counts.Operations, "operation"),
			humanize.Count(r.Timeline().Verified(), "fault"))
	}
	return "no check applied to this run"
}

// Caveats returns a sentence for each limit of the verdict: what a PASS has not shown, and the Limits of the backend. These can hide a
// violation, and they can cause one.
func (r Result) Caveats() []string {
	return slices.Concat(r.unshown(), r.missedOverlaps(), r.Limits)
}

// unshown says what the PASS of a cluster with faults does not cover.
func (r Result) unshown() (sentences []string) {
	if r.Verdict != Pass || r.Application != nil || len(r.Faults) == 0 {
		return nil
	}

	timeline := r.Timeline()
	if idle := len(timeline.Listed) - timeline.Verified(); idle > 0 {
		sentences = append(sentences, fmt.Sprintf("%d of %s had no visible effect", idle, humanize.Count(len(timeline.Listed), "fault")))
	}
	unreached := sets.Filter(r.Faults, func(f fault.Record) bool { return f.Chain != nil && f.Evidence.Outcome != fault.Verified })
	if len(unreached) > 0 {
		sentences = append(sentences, humanize.Count(len(unreached), "schedule line")+" did not reach the intended state")
	}
	if r.Observed.Inferred {
		sentences = append(sentences, inferred.Caveat)
	}
	if slices.ContainsFunc(r.Faults, record.AimedAtUnknownLeader) {
		sentences = append(sentences, "the leader was unknown, so the faults that target it hit each node in turn")
	}
	if slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Name == CopiesCheck && c.Verdict == Nothing }) {
		sentences = append(sentences, "replicas were not compared")
	}
	return sentences
}

// Remarks returns the lines that follow the verdict in a terminal: its warnings and its caveats, each after its label.
func (r Result) Remarks() (lines []string) {
	for _, text := range r.Warnings {
		lines = append(lines, "warning "+text)
	}
	for _, text := range r.Caveats() {
		lines = append(lines, "not covered: "+text)
	}
	return lines
}

// Lines summarizes the run for a terminal: client operations, elections, what held in the history, and checks that did not pass.
func (r Result) Lines() []string {
	leaders := fmt.Sprintf("%s; %v without a leader in total", humanize.Count(r.Elections, "election"), humanize.Duration(r.Leaderless))
	if r.LeaderHidden {
		leaders = "unknown, because the system does not report its leader"
		if r.Interrupted && len(r.Faults) == 0 {
			leaders = "unknown"
		}
	}

	passed := 0
	applied := len(r.Checks)
	others := []string{""}
	var skipped []string
	for _, c := range r.Checks {
		switch c.Verdict {
		case Pass:
			passed++
		case Nothing:
			applied--
			skipped = append(skipped, c.Name)
		default:
			others = append(others, fmt.Sprintf("%s: %s", c.Name, c.Verdict))
		}
	}
	if len(skipped) > 0 {
		others = append(others, "not covered: "+humanize.List(skipped))
	}
	checked := fmt.Sprintf("checks  %d of %d passed%s", passed, applied, strings.Join(others, "; "))
	if r.Application != nil {
		return slices.Concat(r.applicationLines(), r.LastLines, r.blockedLines(), []string{checked}, r.excuseLines())
	}

	c := r.Counts
	lines := []string{
		fmt.Sprintf("clients %s: %s ok, %s failed, %s unknown; median %s, p99 %s", humanize.Count(c.Operations, "operation"),
			humanize.Thousands(c.OK), humanize.Thousands(c.Failed), humanize.Thousands(c.Unknown),
			r.latency(r.Served.Median), r.latency(r.Served.P99)),
		"leaders " + leaders,
	}
	if r.Served.LongestGap > 0 && len(r.Faults) > 0 {
		lines = append(lines, fmt.Sprintf("longest outage %v: no write succeeded from %.1fs to %.1fs",
			humanize.Duration(r.Served.LongestGap), r.Served.GapFrom.Seconds(), (r.Served.GapFrom+r.Served.LongestGap).Seconds()))
	}
	for _, check := range r.HistoryChecks() {
		lines = append(lines, "history "+r.historyOutcome(check))
	}

	lines = slices.Concat(lines, r.LastLines, r.blockedLines())
	lines = append(lines, checked)
	lines = append(lines, r.excuseLines()...)
	for _, e := range r.Exceptions {
		lines = append(lines, "logged  "+e.String())
	}
	if r.Speed != nil && r.Speed.Slow() {
		lines = append(lines, "speed   "+r.Speed.String())
	}
	return lines
}

// blockedLines has the two lines that settle the attempts to leave the private copy. They appear beside a FAIL too.
func (r Result) blockedLines() []string {
	blocked := declare.Blocked(r.Undeclared)
	if !blocked.IsOpen() {
		return nil
	}

	lines := []string{"blocked connections that leave the private copy"}
	for _, answer := range blocked.Answers() {
		lines = append(lines, "        "+answer.String())
	}
	return lines
}

// latency returns a dash if no operation has succeeded.
func (r Result) latency(d time.Duration) string {
	if r.Counts.OK == 0 {
		return "-"
	}
	return humanize.Duration(d).String()
}

// HistoryChecks returns the results of the workload's checkers, which precede the log order check. It is empty for an application, and
// for a run that broke off.
func (r Result) HistoryChecks() []Check {
	end := slices.IndexFunc(r.Checks, func(c Check) bool { return c.Name == checklist.LogOrder })
	return r.Checks[:max(0, end)]
}

// historyOutcome says whether the history has the property that a check is named after, and what was checked.
func (r Result) historyOutcome(c Check) string {
	outcome := c.Name
	failing := len(r.Linearizable.Failing())
	switch {
	case c.Verdict == Fail && c.Name == "linearizable" && failing > 0:
		outcome = "not linearizable on " + humanize.Count(failing, "key")
	case c.Verdict == Fail && c.Name == "linearizable":
		outcome = "not linearizable"
	case c.Verdict == Fail:
		outcome = fmt.Sprintf("violates %q", c.Name)
	case c.Verdict != Pass:
		outcome = fmt.Sprintf("inconclusive for %q", c.Name)
	}

	extent := cmp.Or(c.CheckedBy, c.Looked)
	if extent == "" {
		return outcome
	}
	if c.Verdict == Fail { // after a colon, the extent would read as that of the violation
		return outcome + "; " + extent
	}
	return outcome + ": " + extent
}

// checkLines returns what each check examined, and the paths of the drawings of violations.
func (r Result) checkLines() []string {
	var lines []string
	width := 0
	for _, c := range r.Checks {
		width = max(width, len(c.Name))
	}
	for _, c := range r.Checks {
		if c.Verdict == Nothing {
			c.Looked = "not covered: " + c.WhyUnchecked()
			c.Verdict = "-"
		}
		lines = append(lines, strings.TrimRight(fmt.Sprintf("check %-*s  %-7s  %s", width, c.Name, c.Verdict, c.Looked), " "))
	}

	for _, drawing := range r.Drawings {
		lines = append(lines, "drawing "+drawing)
	}
	if r.Undrawn > 0 {
		lines = append(lines, fmt.Sprintf("only the first %d failing keys have a drawing; check.json names %d more",
			len(r.Drawings), r.Undrawn))
	}
	return lines
}

func (r Result) faultLines() []string {
	var lines []string
	injections := r.Timeline().Injections
	for _, f := range r.Faults {
		line := fmt.Sprintf("%6.1fs  fault #%d %s", f.Began().Seconds(), f.Number, flat.Name(f))
		if f.Evidence.Outcome != fault.Skipped {
			line += fmt.Sprintf(": %s%s for %v", strings.Join(flat.Targets(f), " "), LeaderBefore(f), humanize.Duration(flat.End(f)-f.Began()))
		}
		lines = append(lines, fmt.Sprintf("%s; %s: %s", line, f.Evidence.Outcome.Word(), f.Evidence.Says))

		isOwn := func(part fault.Record) bool { return part.IsPart() && part.Number == f.Number }
		for _, part := range sets.Filter(injections, isOwn) {
			lines = append(lines, fmt.Sprintf("%6.1fs    %s for %v; %s: %s", part.Began().Seconds(), flat.Name(part),
				humanize.Duration(flat.End(part)-part.Began()), part.Evidence.Outcome.Word(), part.Evidence.Says))
		}
	}
	return lines
}

// Emulation is what a reader must know about a run with Summary.Emulated.
const Emulation = "the workload is emulated on registers: the store receives only get, put and compare-and-set"

// Text returns the content of summary.md.
func (r Result) Text() string {
	lines := slices.Concat(r.faultLines(), r.Lines(), r.Remarks(), r.checkLines())
	if r.Emulated {
		lines = slices.Insert(lines, 0, Emulation)
	}
	for i, line := range lines {
		lines[i] = humanize.Printable(line) // a line break in a name could end the block of code
	}
	return fmt.Sprintf("# %s: %s, seed %d\n\n%s\n\n```\n%s\n```\n\nRun again with `%s`.\n", r.Verdict, humanize.Markdown(r.Scenario),
		r.Seed, humanize.Markdown(r.Reason), strings.Join(lines, "\n"), r.Again)
}

// LeaderBefore names the leader at the start of a fault, such as " (leader n1, term 2)". It is empty if the leader is not known.
func LeaderBefore(f fault.Record) string {
	if f.Leader == "" {
		return ""
	}
	return fmt.Sprintf(" (leader %s, term %d)", f.Leader, f.Term)
}

// excusesShown keeps the verdict on the screen.
const excusesShown = 4

// excuseLines has the excuses that neither a warning nor the reason of the verdict tells.
func (s Result) excuseLines() (lines []string) {
	untold := slices.DeleteFunc(slices.Clone(s.Excuses), func(e record.Excuse) bool {
		return e.Warning != "" || e.Verdict != Pass && e.Verdict == s.Verdict
	})
	for _, e := range untold[:min(len(untold), excusesShown)] {
		lines = append(lines, e.Label()+": "+e.String())
	}
	if len(untold) > excusesShown {
		lines = append(lines, fmt.Sprintf("note    the report lists %d more", len(untold)-excusesShown))
	}
	return lines
}
