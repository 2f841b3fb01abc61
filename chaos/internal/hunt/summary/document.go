package summary

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/document"
)

// This file makes the one document of a hunt, which the console, summary.md and index.html show. It answers four questions, of which the
// first three have the files document_*.go.

// Print prints the end of the hunt in a directory.
func (s *Summary) Print(stdout io.Writer, dir string) {
	fmt.Fprint(stdout, document.Console(s.document(dir).Blocks...))
	if search := s.overruled; search != nil {
		fmt.Fprintf(stdout, "%-7s the search alone: %s\n", search.Verdict, humanize.Printable(search.Reason))
	}
	fmt.Fprintf(stdout, "%-7s %s\n", s.Verdict, humanize.Printable(s.Reason)) // one line, because CI may show only the last
}

// Page returns the content of PageFile.
func (s *Summary) Page() string { return s.document("").Markdown() }

// HTML returns the content of IndexFile. It needs only what hunt.json has.
func (s *Summary) HTML() ([]byte, error) {
	page, err := s.document("").HTML(PageFile, DataFile, junitFile)
	if err != nil {
		return nil, fmt.Errorf("hunt: %s: %w", IndexFile, err)
	}
	return page, nil
}

// document names the files of the hunt within `dir`.
func (s *Summary) document(dir string) document.Document {
	return document.Document{
		Verdict: s.Verdict,
		Title:   "hunt in " + s.System,
		Lead:    s.Reason + ".",
		Blocks:  slices.Concat(s.besideVerdict(), s.whatIsBroken(), s.whatWasTested(), s.whatWasNotCovered(), s.whatToDoNext(dir)),
	}
}

// besideVerdict has what a reader needs to weigh the verdict, which is the beginning of a page. The console has it near its end.
func (s *Summary) besideVerdict() []document.Block {
	took := fmt.Sprintf("The hunt took %v (%s backend, %s at a time, seed %d).",
		s.Took.Round(time.Second), s.Backend, humanize.Count(s.Parallel, "run"), s.Seed)
	if s.Interrupted {
		took += " It was interrupted, or is still running."
	}

	blocks := append(document.OnPages{document.Say("", took)}, s.doubtBlocks()...)
	for _, caveat := range s.Caveats() {
		blocks = append(blocks, document.Say("not covered", caveat))
	}
	return []document.Block{blocks}
}

func (s *Summary) whatToDoNext(dir string) []document.Block {
	blocks := []document.Block{
		document.Section("What to do next"),
		document.OnConsole{
			document.Command{Label: "page", Text: filepath.Join(dir, IndexFile)},
			document.Command{Label: "summary", Text: filepath.Join(dir, PageFile)},
		},
		document.OnConsole(s.doubtBlocks()),
	}
	return slices.Concat(blocks, s.acceptBlocks(dir), s.knownChangeBlocks(), []document.Block{document.OnConsole{s.next()}})
}

// next returns the command that tries a fix or searches further. It may be empty.
func (s *Summary) next() document.Command {
	next := func(command, comment string) document.Command {
		return document.Command{Label: "next", Text: command, Comment: comment}
	}

	canTryFix := len(s.Findings) > 0 && s.Findings[0].Confirmed() && s.Findings[0].Dir != ""
	switch {
	case canTryFix:
		first := s.Findings[0]
		return next(first.fixCommand(first.Dir), fmt.Sprintf("after fixing finding %d", first.Number))
	case s.Again == "" || s.list() == nil || s.Verdict == verdict.Fail || s.Verdict == verdict.Environment:
		return document.Command{}
	case len(s.list().Rest()) > 0:
		return next(s.Again+" "+huntlist.WholeList, "finishes the list")
	case len(huntlist.WithStatus(s.list().Listed(), ledger.Pending)) > 0:
		return next(s.Again+" --until list", "runs the rest of the list")
	case s.Verdict == verdict.Pass:
		return next(s.Again+" --for 1h", "keeps searching")
	}
	return document.Command{}
}
