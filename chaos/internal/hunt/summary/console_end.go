package summary

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
)

// Indent begins a line that belongs to the line of a run.
const Indent = "        "

// Print prints the end of a hunt. It answers four questions, and then gives the verdict. All other counts are on the pages.
func (s *Summary) Print(stdout io.Writer, dir string) {
	fmt.Fprintln(stdout, "\n== What is broken")
	s.printBroken(stdout)

	fmt.Fprintln(stdout, "\n== What was tested")
	s.printTested(stdout)

	fmt.Fprintln(stdout, "\n== What was not covered")
	s.printUncovered(stdout)

	fmt.Fprintln(stdout, "\n== What to do next")
	s.printNext(stdout, dir)
	fmt.Fprintf(stdout, "%-7s %s\n", s.Verdict, humanize.Printable(s.Reason)) // one line, because CI may show only the last
}

func paragraph(stdout io.Writer, label, text string) {
	lines := humanize.Wrap(humanize.Printable(text), textWidth)
	fmt.Fprintf(stdout, "%-8s%s\n", label, strings.Join(lines, "\n"+Indent))
}

func (s *Summary) printBroken(stdout io.Writer) {
	known := s.KnownLines()
	switch {
	case len(s.Findings) > 0:
	case s.Verdict != verdict.Pass:
		fmt.Fprintln(stdout, "The hunt cannot tell. Its last line says why.")
	case len(known) > 0:
		fmt.Fprintln(stdout, "The hunt found nothing new.")
	default:
		fmt.Fprintln(stdout, "The hunt found nothing.")
	}

	if s.Table != nil {
		s.printApplicationFindings(stdout)
	} else {
		s.printClusterFindings(stdout)
	}
	for _, line := range known {
		paragraph(stdout, "known", line)
	}
	s.printWarnings(stdout)
}

// printClusterFindings tells only the story of the first finding, so that the end fits one screen. The hunt has printed the others' when
// it met them.
func (s *Summary) printClusterFindings(stdout io.Writer) {
	for i, f := range s.Findings {
		if i == 0 {
			fmt.Fprintln(stdout, strings.Join(f.consoleLines(), "\n"))
		} else {
			fmt.Fprintf(stdout, "\n%s\n", strings.Join(f.briefLines(), "\n"))
		}
	}
}

func (s *Summary) printTested(stdout io.Writer) {
	if s.Table != nil {
		fmt.Fprint(stdout, s.Table.Text())
		paragraph(stdout, "list", s.Table.testedText())
	} else {
		s.printScenarios(stdout)
		paragraph(stdout, "runs", s.runCounts())
	}

	paragraph(stdout, "faults", s.faultCounts())
	if s.Table != nil && s.Table.dataText() != "" {
		paragraph(stdout, "note", s.Table.dataText())
	}
	if s.Code != nil {
		paragraph(stdout, "code", "reached "+s.Code.counts())
	}
}

// printUncovered leaves the scenarios to the pages after a FAIL, where they would push the findings off the screen.
func (s *Summary) printUncovered(stdout io.Writer) {
	var lines []string
	if s.Table != nil {
		lines = s.Table.uncoveredLines()
	} else if s.Verdict != verdict.Fail {
		lines = s.Scenarios.uncoveredLines()
	}
	if len(s.NotPromised) > 0 {
		lines = append(lines, "what the system does not promise: "+strings.Join(s.NotPromised, ", "))
	}

	for _, line := range slices.Concat(lines, s.Caveats(), s.Limits) {
		paragraph(stdout, "note", line)
	}
	if len(s.Excuses) > 0 {
		paragraph(stdout, "excused", humanize.Count(len(s.Excuses), "kind")+" of waits or errors that a correct system can have too; see the page")
	}
	paragraph(stdout, "note", "the page lists all that this hunt has left out")
}

func (s *Summary) printNext(stdout io.Writer, dir string) {
	fmt.Fprintf(stdout, "page    %s\nsummary %s\n", filepath.Join(dir, IndexFile), filepath.Join(dir, PageFile))
	s.printAccept(stdout, dir)
	s.printKnownChanges(stdout)
	if next := s.next(); next != "" {
		fmt.Fprintf(stdout, "next    %s\n", next)
	}
}

// next returns the command that tries a fix or searches further, or an empty string.
func (s *Summary) next() string {
	canTryFix := len(s.Findings) > 0 && s.Findings[0].Confirmed() && s.Findings[0].Dir != ""
	switch {
	case canTryFix:
		first := s.Findings[0]
		return fmt.Sprintf("%s    # when you have fixed finding %d", first.fixCommand(first.Dir), first.Number)
	case s.Again == "" || s.list() == nil || s.Verdict == verdict.Fail || s.Verdict == verdict.Environment:
		return ""
	case len(s.list().rest()) > 0:
		return s.Again + " " + wholeList + "    # finishes the list"
	case len(WithStatus(s.list().Listed(), ledger.Untried)) > 0:
		return s.Again + " --until list    # runs the rest of the list"
	case s.Verdict == verdict.Pass:
		return s.Again + " --for 1h    # searches further"
	}
	return ""
}
