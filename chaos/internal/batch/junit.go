package batch

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/sets"
)

// junit writes a test case for each row. A CI server often shows only this file, so each case has the full result of its run.
func (t Table) junit(w io.Writer, out string) error {
	suite := report.Suite{Name: "table", Started: t[0].Started}
	seen := map[string]int{}
	var places, versions []string
	for _, row := range t {
		c := row.testCase(out)
		seen[c.Name]++
		if seen[c.Name] > 1 { // GitLab shows only the first of equal cases
			c.Name += fmt.Sprintf(" (%d)", seen[c.Name])
		}
		suite.Cases = append(suite.Cases, c)
		suite.Took += row.Elapsed

		places = sets.With(places, row.Where)
		if version := row.Versions["raftlab"]; version != "" {
			versions = sets.With(versions, version)
		}
	}

	properties := []report.Property{
		{Name: "seed", Value: fmt.Sprint(t[0].Seed)},
		{Name: "verdict", Value: string(t.Verdict())},
		{Name: "where", Value: strings.Join(places, ", ")},
		{Name: "system", Value: strings.Join(t.systems(), ", ")},
		{Name: "raftlab", Value: strings.Join(versions, ", ")},
	}
	suite.Properties = sets.Filter(properties, func(p report.Property) bool { return p.Value != "" })
	return suite.Write(w)
}

// testCase has a name without a seed, a time or a planted bug, because a CI server follows a test by its name.
func (r Row) testCase(out string) report.Case {
	c := report.Case{Name: r.Name + " on " + r.Subject, Verdict: r.Verdict, Message: r.title(), Took: &r.Elapsed}
	if r.Verdict == chaos.Environment {
		c.Message = string(chaos.Environment) + ": " + c.Message
	}

	about := []string{fmt.Sprintf("%s, seed %d, where: %s", r.heading(), r.Seed, r.Where)}
	if len(r.Checks) > 0 && r.SimulatorSeeds == 0 {
		about = append(about, r.Lines()...)
	}
	about = append(about, r.Remarks()...)
	if page := r.page(); page != "" {
		about = append(about, "report: "+filepath.Join(out, page))
	}
	if r.Again != "" {
		about = append(about, "repeat: "+r.Again)
	}

	c.Out = printable(about)
	c.Details = printable(slices.Concat(r.facts(), about))
	return c
}

// facts returns why the run did not pass: its story, the operations that violate a check, and the checks that did not pass.
func (r Row) facts() []string {
	lines := append([]string{r.Reason}, r.storyLines()...)
	for _, fact := range r.story.Facts {
		lines = append(lines, fact.Label+": "+fact.Text)
	}
	for line := range strings.Lines(r.Output) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}

	for _, c := range r.Checks {
		if c.Verdict != chaos.Pass && c.Verdict != chaos.Nothing && c.Reason != "" {
			lines = append(lines, fmt.Sprintf("check %s: %s: %s", c.Name, c.Verdict, c.Reason))
		}
	}
	return lines
}

func printable(lines []string) string {
	var b strings.Builder
	for _, line := range lines {
		b.WriteString(humanize.Printable(line) + "\n")
	}
	return b.String()
}
