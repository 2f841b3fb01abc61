package batch

import (
	"bytes"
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
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/host/outdir"
)

// The files of a table lie beside the directories of its runs.
const (
	MarkdownFile = "table.md"
	HTMLFile     = "table.html"
	JUnitFile    = "junit.xml"
)

//go:embed page.html
var pageTemplate string

type page struct {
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

// RemoveFiles removes the files of an earlier table, so that their verdict cannot stand for runs that end without one.
func RemoveFiles(out string) {
	for _, name := range []string{HTMLFile, MarkdownFile, JUnitFile, SimulatorPage, simulatorFile} {
		_ = os.Remove(filepath.Join(out, name)) // if it stays, writing the new file reports the cause
	}
}

// Write writes the table as HTML, Markdown and JUnit, each with a line for each run.
func (t Table) Write(out string) error {
	p := t.page()
	var html, junit bytes.Buffer
	functions := template.FuncMap{"style": document.Style, "lower": document.Lower}
	err := template.Must(template.New("").Funcs(functions).Parse(pageTemplate)).Execute(&html, p)
	err = errors.Join(err, t.junit(&junit, out))
	if err != nil {
		return err
	}

	if err := outdir.Make(out); err != nil { // the directory does not exist if no run could start
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(out, HTMLFile), html.Bytes(), 0o644),
		os.WriteFile(filepath.Join(out, JUnitFile), junit.Bytes(), 0o644),
		os.WriteFile(filepath.Join(out, MarkdownFile), p.markdown(), 0o644),
		t.saveSimulation(out))
}

func (t Table) page() page {
	p := page{Verdict: t.Verdict(), Lead: t.Shown()}
	if t.isOfOneCluster() {
		for _, head := range figureHeads {
			p.Figures = append(p.Figures, strings.ToLower(head))
		}
	}

	for _, row := range t {
		run := linkedRun{Name: row.heading(), About: row.Does, Title: row.title(), Verdict: row.Verdict, Seed: row.Seed}
		if p.Figures != nil {
			run.Figures = Table{row}.figures()
		}
		if path := row.page(); path != "" {
			run.Report = "./" + (&url.URL{Path: path}).EscapedPath()
		}
		p.Runs = append(p.Runs, run)
	}
	return p
}

// page returns the path of the run's report from the folder of the table, or an empty string.
func (r Row) page() string {
	if r.SimulatorSeeds > 0 && r.Verdict == chaos.Fail {
		return SimulatorPage
	}
	if _, missing := os.Stat(filepath.Join(r.Dir, report.FileName)); r.Dir == "" || missing != nil {
		return ""
	}
	return filepath.Base(r.Dir) + "/" + report.FileName
}

// markdown returns the same table as the HTML page has.
func (p page) markdown() []byte {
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
