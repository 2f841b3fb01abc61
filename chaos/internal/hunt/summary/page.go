package summary

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/host/ownname"
)

// The summary for people, and for programs.
const (
	PageFile = "summary.md"
	DataFile = "hunt.json"
)

// Write writes the summary into dir: for people, for CI, and for programs.
func (s *Summary) Write(dir string) error {
	var junit bytes.Buffer
	data, err := json.MarshalIndent(saved{record.Current(), s}, "", "  ")
	err = errors.Join(err, s.asRun().JUnit(&junit))

	if s.list() != nil {
		err = errors.Join(err, s.writeKnown(dir), s.writeSaved(dir))
	}

	index, unrendered := s.HTML()
	if unrendered == nil {
		err = errors.Join(err, harness.ReplaceFile(dir, IndexFile, index))
	}
	return errors.Join(err, unrendered, harness.ReplaceFile(dir, PageFile, []byte(s.Page())),
		harness.ReplaceFile(dir, "junit.xml", junit.Bytes()), harness.ReplaceFile(dir, DataFile, append(data, '\n')))
}

// asRun returns the hunt in the form of a run, with a check for each finding and for each gap.
func (s *Summary) asRun() (r report.Run) {
	r.Scenario = "hunt"
	r.Verdict = s.Verdict
	r.Reason = s.Reason
	r.System = s.System
	r.Backend = s.Backend
	r.Seed = s.Seed
	r.Took = s.Took

	if len(s.Findings) == 1 { // otherwise each test has only its own command
		r.Again = s.Findings[0].Repeat
	}
	for _, f := range s.Findings {
		r.Checks = append(r.Checks, f.test(f.Heading()))
	}
	if s.Table != nil || s.Scenarios.Extent() != "" { // CI compares the tests of two hunts by their names, so these have neither a time nor a number
		r.Checks = s.list().tests(s.Findings)
	}

	if s.Verdict != verdict.Fail || len(s.LeftOut) > 0 {
		looked := strings.Join(append([]string{s.Reason}, s.Caveats()...), "\n")
		r.Checks = append(r.Checks, verdict.Check{Name: "hunt", Verdict: s.Verdict, Looked: looked, Reason: s.Reason})
	}
	for _, gap := range s.Gaps {
		r.Checks = append(r.Checks, verdict.Check{Name: gap.What, Verdict: verdict.Nothing, Reason: gap.Why})
	}
	return r
}

// test returns the finding as a check with this name.
func (f *Finding) test(name string) verdict.Check {
	c := verdict.Check{Name: name, Verdict: verdict.Fail, Reason: f.Reason}
	c.Looked = "checks: " + humanize.List(f.Checks) + "\nrepeat: " + f.Repeat + "\n" + f.Schedule
	if f.hint() != "" {
		c.Looked = "hint: " + f.hint() + "\n" + c.Looked
	}

	if f.IsDismissed() {
		c.Verdict = verdict.Nothing
	} else if !f.Confirmed() {
		c.Verdict = verdict.Unknown
	}
	return c
}

// Annotations returns the findings as commands of GitHub workflows.
func (s *Summary) Annotations() []string { return s.asRun().Annotations() }

// outcomes explains the keys of Summary.Runs, in the order of the page.
var outcomes = []struct{ word, onConsole, means string }{
	{string(verdict.Pass), "passed", "every check passed"},
	{Partly, "inconclusive", "no violation, but some fault is not verified or met no client; the run alone would be UNKNOWN"},
	{Slow, "stalled", "no wrong answer, but the cluster or a follower stalled, which the system does not promise to avoid"},
	{Accepted, "showed only known findings", "only violations that a known finding accepts"},
	{string(verdict.Fail), "failed", "a violation"},
	{string(verdict.Unknown), "had no verdict", "a check could not decide, or a long wait has an excuse"},
	{string(verdict.Environment), "could not be executed", "could not be executed"},
	{Stopped, "ended early", "the hunt ended it before its verdict"},
}

// OutcomeWord returns a key of Summary.Runs as the console and the pages show it.
func OutcomeWord(key string) string {
	if key == Partly {
		return "INCONCLUSIVE"
	}
	return key
}

// codeSpan matches code in backticks. It has no character of a tag or a link, because the text may come from the tested system.
var codeSpan = regexp.MustCompile("`[^`<>\\[\\]]+`")

// markdown is like humanize.Markdown, but code in backticks stays code.
func markdown(text string) string {
	var b strings.Builder
	end := 0
	for _, span := range codeSpan.FindAllStringIndex(text, -1) {
		b.WriteString(humanize.Markdown(text[end:span[0]]) + humanize.Printable(text[span[0]:span[1]]))
		end = span[1]
	}
	return b.String() + humanize.Markdown(text[end:])
}

// pageBytesMax is the size at which the page gets briefer. The files hunt.json and index.html have all details.
const pageBytesMax = 15_000

// detail is how much the page says about a finding.
type detail int

const (
	brief        detail = iota // its title, its reason, its evidence, the command that repeats it, and its report
	withVariants               // and its story, its likely causes, and a line for each run below it
	full                       // and the moment of the violation, further commands, and the schedule
)

// Page returns summary.md. Each finding gets a brief section. The room that is left goes to the details of the first finding, then to the
// variants of the others, and then to their details.
func (s *Summary) Page() string {
	head := s.head()
	tail := s.tail()
	room := pageBytesMax - len(head) - len(tail)

	sections := make([]string, len(s.Findings))
	for i, f := range s.Findings {
		sections[i] = f.section(brief)
		room -= len(sections[i])
	}

	extend := func(count int, level detail) {
		for i, f := range s.Findings[:min(count, len(s.Findings))] {
			longer := f.section(level)
			if growth := len(longer) - len(sections[i]); growth > 0 && growth <= room {
				sections[i] = longer
				room -= growth
			}
		}
	}
	extend(1, full)
	extend(len(s.Findings), withVariants)
	extend(len(s.Findings), full)

	return head + strings.Join(sections, "") + tail
}

func (s *Summary) head() string {
	text := fmt.Sprintf("# %s: hunt in %s\n\n%s. The hunt took %v, with the backend %s, %s at a time, and the seed %d.\n",
		s.Verdict, markdown(humanize.System(s.System)), markdown(s.Reason), s.Took.Round(time.Second), s.Backend, humanize.Count(s.Parallel, "run"), s.Seed)
	if s.Interrupted {
		text += "It was interrupted, or still runs.\n"
	}

	text += s.doubtsSection()
	for _, w := range s.Warnings {
		text += "\n**Warning:** " + markdown(w.withRun()) + "\n"
	}
	for _, e := range s.Excuses {
		text += "\n**Excused** " + markdown(e.String()) + "\n"
	}
	for _, limit := range s.Caveats() {
		text += "\n**Not covered:** " + markdown(limit) + "\n"
	}
	return text
}

// section returns the part of the page about a finding.
func (f *Finding) section(level detail) string {
	var b strings.Builder
	reasonMax := LineMax
	commands := []string{f.Repeat}
	if f.Dir != "" {
		commands = append(commands, filepath.Join(f.Dir, report.FileName))
	}
	if level == full {
		reasonMax = 4 * LineMax
		commands = f.commands()
	}

	fmt.Fprintf(&b, "\n## %s\n\n%s\n\n", markdown(f.Heading()), markdown(humanize.Shorten(f.Reason, reasonMax)))
	if f.ownStep() != nil {
		b.WriteString(f.Step.diagram("    ") + "\n")
	}
	if level >= withVariants {
		b.WriteString(f.explanation())
	}
	if level == full {
		b.WriteString(f.moment())
	}

	b.WriteString(markdown(f.Evidence()) + "\n\n")
	if f.hint() != "" {
		b.WriteString("**Hint:** " + markdown(f.Fix.Advice+" See `"+f.Fix.Link()+"`.") + "\n\n")
	}
	for _, line := range commands {
		fmt.Fprintf(&b, "    %s\n", humanize.Printable(line))
	}

	if level >= withVariants && len(f.Below) > 0 {
		b.WriteString("\nIts other runs:\n\n")
		for _, run := range f.Below {
			fmt.Fprintf(&b, "- %s\n", markdown(run.line()))
		}
	}
	return b.String()
}

// line has no directory for a run on another machine.
func (r OtherRun) line() string {
	return strings.TrimSuffix(humanize.Shorten(r.Reason, LineMax)+" · "+r.Dir, " · ")
}

// tail returns the part of the page that follows the findings.
func (s *Summary) tail() string {
	var b strings.Builder
	b.WriteString(markdownList("Known findings", s.KnownLines()))
	if s.Table != nil {
		b.WriteString(s.Table.section())
	}
	b.WriteString(s.scenariosSection())
	b.WriteString(s.triedSection())
	b.WriteString(s.roundsSection())
	b.WriteString(s.diskSection())
	b.WriteString(s.Storms.section())
	b.WriteString(s.Extremes.section())

	b.WriteString("\n## What was not covered\n\n")
	for _, line := range s.notTried() {
		fmt.Fprintf(&b, "- %s\n", markdown(line))
	}

	if s.Code != nil {
		b.WriteString(s.Code.section())
	}
	return b.String()
}

func (s *Summary) triedSection() string {
	var b strings.Builder
	b.WriteString("\n## What was tested\n\n| outcome | runs | meaning |\n|---|--:|---|\n")
	for _, o := range outcomes {
		if s.Runs[o.word] > 0 {
			fmt.Fprintf(&b, "| %s | %d | %s |\n", OutcomeWord(o.word), s.Runs[o.word], o.means)
		}
	}

	fmt.Fprintf(&b, "\n- Verified faults: %s.\n", s.faultCounts())
	if len(s.Workloads) > 0 {
		fmt.Fprintf(&b, "- Runs of each workload: %s.\n", counted(s.Workloads))
	}
	if pace := s.Pace.String(); pace != "" {
		fmt.Fprintf(&b, "- Speed: %s.\n", markdown(pace))
	}
	if s.Table != nil && s.Table.FirstRun != "" {
		fmt.Fprintf(&b, "- The first run, without faults: %s\n", markdown(s.Table.FirstRun))
	}
	if s.Examining > 0 {
		fmt.Fprintf(&b, "- %s\n", s.examiningText())
	}

	for _, u := range s.Undecided {
		reason := strings.TrimSuffix(humanize.Shorten(u.Reason, 2*LineMax), ".")
		if u.Dir != "" {
			reason += "; see " + u.Dir
		}
		fmt.Fprintf(&b, "- %s, %s: %s\n", u.Outcome, humanize.Count(u.Runs, "run"), markdown(reason))
	}
	return b.String()
}

// commands returns the lines of code below a finding.
func (f *Finding) commands() []string {
	var send []string
	if f.Send != "" {
		send = []string{"# the folder for a bug report", f.Send}
	}
	if f.ofLedger() {
		return append([]string{"# see whether a fix helps", f.fixCommand(f.Dir)}, send...)
	}

	code := []string{"# repeat it", f.Repeat}
	if f.Dir != "" {
		code = append(code, "# read the report", filepath.Join(f.Dir, report.FileName))
	}
	if !f.Confirmed() {
		return code
	}

	if f.Dir != "" {
		code = append(code, "# see whether a fix helps; --system names its folder, which may be the same one", f.fixCommand(f.Dir))
	}
	if f.Ordinary != nil && f.Ordinary.Dir != "" {
		code = append(code, "# read the report of the try in real time", filepath.Join(f.Ordinary.Dir, report.FileName))
	}
	if f.Ordinary != nil && !f.Ordinary.Appeared && f.Dir != "" {
		code = append(code, "# try it in real time",
			ownname.Command()+" replay "+humanize.Quoted(f.Dir)+" --ordinary --count 10 --until-fail"+f.ReplayFlags)
	}
	if f.FirstDir != f.Dir {
		code = append(code, "# try the fix with the run before shrinking too: it may have failed the same check because of another bug",
			f.fixCommand(f.FirstDir))
	}

	if f.isCrowded() { // the command that repeats it names the file
		return slices.Concat(code, send)
	}
	return slices.Concat(code, send, []string{"# the schedule"}, strings.Split(strings.TrimSpace(f.Schedule), "\n"))
}

// fixCommand returns the command that tries a fix with the faults of a run.
func (f *Finding) fixCommand(run string) string {
	return ownname.Command() + " replay " + humanize.Quoted(run) + " --system " + humanize.Quoted(cmp.Or(f.Folder, "FIXED")) + f.ReplayFlags
}

// faultCounts returns a text such as "kill 57, pause 4", which begins with the most frequent type.
func (s *Summary) faultCounts() string {
	kinds := s.kinds(func(n Injections) bool { return n.Proven > 0 })
	slices.SortStableFunc(kinds, func(a, b string) int { return s.Faults[b].Proven - s.Faults[a].Proven })

	var parts []string
	for _, kind := range kinds {
		parts = append(parts, humanize.Fault(kind)+" "+humanize.Thousands(s.Faults[kind].Proven))
	}
	text := cmp.Or(strings.Join(parts, ", "), "none")

	var all Injections
	for _, n := range s.Faults {
		all = all.Plus(n)
	}
	if all.Unproven > 0 {
		text += "; " + humanize.Thousands(all.Unproven) + " more had no verified effect"
	}
	return text
}

// runCounts returns a text such as "47 passed, 1 failed".
func (s *Summary) runCounts() string {
	var parts []string
	for _, o := range outcomes {
		if s.Runs[o.word] > 0 {
			parts = append(parts, humanize.Thousands(s.Runs[o.word])+" "+o.onConsole)
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

func counted(counts map[string]int) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if counts[name] > 0 {
			parts = append(parts, fmt.Sprintf("%s %d", name, counts[name]))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

// notTried returns a sentence for each thing that a PASS of this hunt does not cover.
func (s *Summary) notTried() (lines []string) {
	list := func(title string, items []string, rest string) {
		if len(items) > 0 {
			lines = append(lines, title+": "+humanize.Faults(items)+rest)
		}
	}

	list("The system does not promise", s.NotPromised, "")
	list("Possible, but not verified in any judged run", s.Untried(), "; a longer hunt tries more")
	list("Only as the background of whole runs, and not as an aimed fault",
		s.kinds(func(n Injections) bool { return n.Proven == 0 && n.Background > 0 }), "")

	for _, gap := range s.Gaps {
		lines = append(lines, humanize.Fault(gap.What)+": "+gap.Why)
	}
	if s.Table == nil {
		lines = slices.Concat(lines, s.Scenarios.notTried(), s.roundsNotTried(), s.diskNotTried(), s.Extremes.notTried())
	}
	for _, check := range s.NotChecked {
		lines = append(lines, "Not checked: "+check)
	}
	for _, limit := range s.Limits {
		lines = append(lines, "In the runs, "+limit)
	}

	list("Assertions that no run has reached", s.Unreached, "")
	return append(lines, "A hunt tries a sample. It can miss bugs that need more time, more data, or requests that no client sends.")
}
