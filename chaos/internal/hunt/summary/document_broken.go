package summary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/host/ownname"
)

func (s *Summary) whatIsBroken() []document.Block {
	known := s.KnownLines()
	blocks := append([]document.Block{document.Section("What is broken")}, s.regressionBlocks()...)

	switch {
	case len(s.Findings) > 0 || slices.ContainsFunc(s.Regressions, Regression.IsFailed):
	case s.Verdict != verdict.Pass:
		blocks = append(blocks, document.Statement("The hunt was inconclusive; the verdict gives the reason."))
	case len(known) > 0:
		blocks = append(blocks, document.Statement("The hunt found nothing new."))
	default:
		blocks = append(blocks, document.Statement("The hunt found nothing."))
	}

	for i, f := range s.Findings {
		blocks = append(blocks, document.Heading{Level: document.OfFinding, Text: f.Heading(), Anchor: findingAnchor(i), Grave: f.Confirmed()})
		if s.Table != nil {
			blocks = append(blocks, s.applicationFinding(f)...)
		} else {
			blocks = append(blocks, clusterFinding(f, i == 0)...)
		}
		blocks = append(blocks, f.commands(s.findingLink(f, f.Dir))...)
		blocks = append(blocks, s.otherReports(f), furtherCommands(f), s.otherRuns(f))
	}

	blocks = append(blocks, s.suspicionBlocks()...)
	blocks = append(blocks, document.OnPages{document.Section("Known findings")}, document.List{Label: "known", Items: known})
	return append(blocks, s.warningBlocks()...)
}

func (s *Summary) applicationFinding(f *Finding) []document.Block {
	return []document.Block{
		s.Table.Picture(f.ownStep()),
		document.Say("", f.Reason),
		document.Say("", f.Evidence()),
		document.OnPages{document.List{Items: f.Facts}, report.Logs(f.Diagnosis)},
		document.Say("hint", f.hint()),
	}
}

// clusterFinding gives the console only the story of the first finding, so that the end fits one screen. Of the others, it gets the lines
// that tell most.
func clusterFinding(f *Finding, isFirst bool) []document.Block {
	d := f.Diagnosis
	told := []document.Block{report.Events(d), document.OnConsole{report.TellingLogs(d)}}
	told = append(told, report.Causes(d)...)
	if !isFirst {
		told = []document.Block{document.OnPages(told), gistOf(d)}
	}

	details := document.OnPages{
		document.Picture{Draw: d.Diagram.HTML},
		document.List{Items: f.Facts},
		report.Logs(d),
		document.Say("note", f.Evidence()),
	}
	note := document.OnConsole{document.Say("note", f.note())}
	reason := []document.Block{
		document.OnPages{document.Say("", f.Reason)},
		document.OnConsole{document.Say("", bothEnds(f.Reason))},
	}
	return slices.Concat(reason, told, []document.Block{details, note})
}

// bothEnds shortens the reason of a finding to four lines of the console. It keeps the end, where a wrapped error has its cause.
// A reason with a line to add stays whole, because the user must be able to paste that line.
func bothEnds(reason string) string {
	const head, tail = 260, 80

	text := []rune(reason)
	if len(text) <= head+tail || strings.Contains(reason, "add this to x-raftlab:") {
		return reason
	}
	return string(text[:head]) + " … " + string(text[len(text)-tail:])
}

// gistOf returns the likeliest cause, and the lines of the story that tell most.
func gistOf(d diagnosis.Diagnosis) (gist document.OnConsole) {
	if len(d.Causes) > 0 {
		gist = append(gist, document.Say("cause", d.Blame()))
	}
	return append(gist, document.Lines{Label: "where", Lines: d.Places})
}

// note returns what the user must know to weigh the finding. The pages have all of Evidence.
func (f *Finding) note() string {
	sentences := f.advice()
	if !f.Confirmed() {
		sentences = append(sentences, "It "+f.Repetitions()+".", f.standing())
	}
	if len(f.Variants) > 0 {
		sentences = append(sentences, "The page lists "+humanize.Count(len(f.Variants), "more variant")+".")
	}
	return strings.Join(sentences, " ")
}

// FirstLines returns what the hunt of a cluster prints as soon as it has the finding, before shrinking.
func (f *Finding) FirstLines() []string {
	commands := document.ConsoleLines(f.commands(document.Link{Path: f.Dir})...)
	return append(report.ConsoleLines(f.Title, f.Diagnosis), commands...)
}

// commands has none that repeats the run of an application, because the hunt has guided that run.
func (f *Finding) commands(run document.Link) []document.Block {
	send := document.Command{Label: "send", Text: f.Send, Comment: "for a bug report"}
	var fix document.Command
	if f.Dir != "" && (f.Confirmed() || f.ofLedger()) {
		fix = document.Command{Label: "try fix", Text: f.fixCommand(f.Dir)}
	}

	page := pageLine(run, f.pageIn(f.Dir), "")
	if f.ofLedger() {
		return []document.Block{page, send, fix}
	}
	return []document.Block{page, document.Command{Label: "repeat", Text: f.Repeat}, fix, send}
}

// fixCommand returns the command that tries a fix with the faults of a run.
func (f *Finding) fixCommand(run string) string {
	return ownname.Command() + " replay " + humanize.Quoted(run) + " --system " + humanize.Quoted(cmp.Or(f.Folder, "FIXED")) + f.ReplayFlags
}

// furtherCommands ends with the schedule.
func furtherCommands(f *Finding) (blocks document.OnPages) {
	if f.ofLedger() || !f.Confirmed() {
		return nil
	}

	if f.FirstDir != "" && f.FirstDir != f.Dir {
		const why = "also try the unshrunk run: a different bug may have failed the same check there"
		blocks = append(blocks, document.Command{Label: "try fix", Text: f.fixCommand(f.FirstDir), Comment: why})
	}
	if f.Ordinary != nil && !f.Ordinary.Appeared && f.Dir != "" {
		replay := ownname.Command() + " replay " + humanize.Quoted(f.Dir) + " --ordinary --count 10 --until-fail" + f.ReplayFlags
		blocks = append(blocks, document.Command{Label: "repeat", Text: replay, Comment: "in real time"})
	}
	if f.Folder == "" && f.Dir != "" {
		blocks = append(blocks, document.Say("", "Replace FIXED with the directory that contains your fix (it can be the same one)."))
	}

	if f.Schedule != "" && !f.isCrowded() { // otherwise the command that repeats it names the file
		blocks = append(blocks, document.Lines{Label: "schedule", Lines: strings.Split(strings.TrimSpace(f.Schedule), "\n")})
	}
	return blocks
}

func (s *Summary) otherReports(f *Finding) (blocks document.OnPages) {
	if f.FirstDir != f.Dir {
		blocks = append(blocks, pageLine(s.findingLink(f, f.FirstDir), f.pageIn(f.FirstDir), "first occurrence"))
	}
	if f.Ordinary != nil {
		blocks = append(blocks, reportLine(s.runLink(f.Ordinary.Dir), "rerun in real time"))
	}
	return blocks
}

// otherRuns has the variants and the consequences.
func (s *Summary) otherRuns(f *Finding) (blocks document.OnPages) {
	for _, run := range f.Below {
		blocks = append(blocks, document.Say("other run", run.Reason).Seeing(s.findingLink(f, run.Dir)))
	}
	return blocks
}

func (s *Summary) suspicionBlocks() []document.Block {
	if s.Table == nil || len(s.Table.Suspicions) == 0 {
		return nil
	}

	blocks := []document.Block{document.OnPages{
		document.Section("Inconclusive observations"),
		document.Say("", "A correct service may also behave this way, so these don't affect the verdict."),
	}}
	for _, suspicion := range s.Table.Suspicions {
		diagram := document.OnPages{s.Table.Picture(suspicion.Step)}
		blocks = append(blocks, document.Say("note", "inconclusive: "+suspicion.String()), reportLine(s.runLink(suspicion.Dir), ""), diagram)
	}
	return blocks
}

// warningsShown keeps the verdict on the screen.
const warningsShown = 8

// warningBlocks begins with the rarest, because a deliberate exit repeats, and a bug may show once.
func (s *Summary) warningBlocks() []document.Block {
	sorted := slices.SortedStableFunc(slices.Values(s.Warnings), func(a, b Warning) int { return cmp.Compare(a.More, b.More) })

	blocks := []document.Block{document.OnPages{document.Section("Warnings")}}
	for i, w := range sorted {
		warning := document.Say("warning", w.String()).Seeing(s.runLink(w.Dir))
		if i < warningsShown {
			blocks = append(blocks, warning)
		} else {
			blocks = append(blocks, document.OnPages{warning})
		}
	}

	if more := len(sorted) - warningsShown; more > 0 {
		blocks = append(blocks, document.OnConsole{document.Say("warning", fmt.Sprintf("%s has %d more", PageFile, more))})
	}
	return blocks
}
