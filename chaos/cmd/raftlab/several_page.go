package main

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/summary"
	"raftlab/chaos/report"
	"raftlab/internal/outdir"
)

// The pages about several runs lie beside the directories of these runs.
const (
	matrixMarkdown = "table.md"
	matrixHTML     = "table.html"
)

//go:embed several_page.html
var matrixTemplate string

type matrixPage struct {
	Verdict chaos.Verdict
	Lead    string
	Runs    []linkedRun
	Figures []string // the heads of linkedRun.Figures
}

type linkedRun struct {
	Name, About, Title string
	Figures            []string
	Verdict            chaos.Verdict
	Seed               uint64
	Report             string // a relative URL; empty if the run has no report
}

// tested names the system. A page outlasts the command that has planted a bug, so it must not blame the system itself.
func (o outcome) tested() string {
	if o.Mutant() == "" {
		return o.system
	}
	return o.system + " with the planted bug " + o.Mutant()
}

func (o outcome) linked() linkedRun {
	run := linkedRun{Name: o.scenario + " on " + o.tested(), About: o.about, Verdict: o.Verdict, Seed: o.Seed}
	run.Title = cmp.Or(summary.StoryOfRun(o.Dir, failure.Of(o.Result)).Headline, o.Reason)

	_, missing := os.Stat(filepath.Join(o.Dir, report.FileName))
	if o.Dir != "" && missing == nil {
		run.Report = "./" + url.PathEscape(filepath.Base(o.Dir)) + "/" + report.FileName
	}
	if o.simulated != nil && o.Verdict == chaos.Fail {
		run.Report = "./" + simulatorHTML
	}
	return run
}

// removePages removes the pages of earlier runs, so that their verdict cannot stand for runs that end without one.
func removePages(out string) {
	for _, name := range []string{matrixHTML, matrixMarkdown, simulatorHTML, simulatorJSON} {
		_ = os.Remove(filepath.Join(out, name)) // if it stays, writing the new page reports the cause
	}
}

func (p matrixPage) write(out string) error {
	var html bytes.Buffer
	functions := template.FuncMap{"style": report.Style, "lower": report.Lower}
	err := template.Must(template.New("").Funcs(functions).Parse(matrixTemplate)).Execute(&html, p)
	if err != nil {
		return err
	}

	if err := outdir.Make(out); err != nil { // the directory does not exist if no run could start
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(out, matrixHTML), html.Bytes(), 0o644),
		os.WriteFile(filepath.Join(out, matrixMarkdown), p.markdown(), 0o644))
}

// markdown returns the same table as the HTML page has.
func (p matrixPage) markdown() []byte {
	head := slices.Concat([]string{"verdict", "run"}, p.Figures, []string{"seed", "reason"})
	var md bytes.Buffer
	fmt.Fprintf(&md, "| %s |\n|%s\n", strings.Join(head, " | "), strings.Repeat("---|", len(head)))

	for _, run := range p.Runs {
		name := humanize.Markdown(run.Name)
		if run.Report != "" {
			name = fmt.Sprintf("[%s](%s)", name, run.Report)
		}
		fmt.Fprintf(&md, "| %s | %s ", run.Verdict, name)
		for _, figure := range run.Figures {
			fmt.Fprintf(&md, "| %s ", humanize.Markdown(figure))
		}
		fmt.Fprintf(&md, "| %d | %s |\n", run.Seed, humanize.Markdown(run.Title))
	}
	return md.Bytes()
}
