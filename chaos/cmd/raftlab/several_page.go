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
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/host/outdir"
)

// The pages about several runs lie beside the directories of these runs.
const (
	matrixMarkdown = "table.md"
	matrixHTML     = "table.html"
	matrixJUnit    = "junit.xml"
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

	id   string // of its test case: it has no seed, no time and no planted bug
	took time.Duration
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
	run.id = o.scenario + " on " + o.system
	run.took = o.Took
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
	for _, name := range []string{matrixHTML, matrixMarkdown, matrixJUnit, simulatorHTML, simulatorJSON} {
		_ = os.Remove(filepath.Join(out, name)) // if it stays, writing the new page reports the cause
	}
}

func (p matrixPage) write(out string) error {
	var html, junit bytes.Buffer
	functions := template.FuncMap{"style": document.Style, "lower": document.Lower}
	err := template.Must(template.New("").Funcs(functions).Parse(matrixTemplate)).Execute(&html, p)
	err = errors.Join(err, p.asRun().JUnit(&junit))
	if err != nil {
		return err
	}

	if err := outdir.Make(out); err != nil { // the directory does not exist if no run could start
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(out, matrixHTML), html.Bytes(), 0o644),
		os.WriteFile(filepath.Join(out, matrixJUnit), junit.Bytes(), 0o644),
		os.WriteFile(filepath.Join(out, matrixMarkdown), p.markdown(), 0o644))
}

// asRun returns the table as a run with a check for each row, for JUnit.
func (p matrixPage) asRun() (r report.Run) {
	r.Scenario = "table"
	r.Verdict = p.Verdict
	r.Seed = p.Runs[0].Seed

	seen := map[string]int{}
	for _, run := range p.Runs {
		row := chaos.Check{Name: run.id, Verdict: run.Verdict, Reason: run.Title}
		row.Looked = strings.TrimSpace(fmt.Sprintf("%s, seed %d\n%s", run.Name, run.Seed, run.Report))
		if row.Verdict == chaos.Environment { // JUnit would skip such a check beside a worse one
			row.Verdict = chaos.Unknown
			row.Reason = string(chaos.Environment) + ": " + row.Reason
		}

		seen[run.id]++
		if seen[run.id] > 1 { // GitLab shows only the first of equal cases
			row.Name += fmt.Sprintf(" (%d)", seen[run.id])
		}
		r.Checks = append(r.Checks, row)
		r.Took += run.took
	}
	return r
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
