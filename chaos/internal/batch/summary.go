package batch

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// summaryPage is the content of HTMLFile: the totals, the problems, and then all runs.
type summaryPage struct {
	Verdict      chaos.Verdict
	Lead, Tested string
	Seed         string // empty unless all runs of real nodes share it
	Totals       []total
	Problems     []problem
	Groups       []runGroup
	Remarks      []remark
	UnsentRoutes []string
}

type total struct{ Name, Value, Note string }

// problem is a reason why runs did not pass, explained by the first of them.
type problem struct {
	Verdict      chaos.Verdict
	Title        string
	Runs         []link
	Story, Again string
}

type link struct{ Text, URL string }

// runGroup has the runs that share a backend, a workload and a checker, so that no column repeats these.
type runGroup struct {
	Heading, Checker string
	Runs             []pageRun
}

type pageRun struct {
	link
	Verdict                      chaos.Verdict
	About                        string // only for the first run of a scenario
	Deployment                   string // of raftd; empty for the default
	Faults, Operations, Recovery string
	Timeline                     *timeline
}

type remark struct {
	Text string
	Runs []link
}

func (t Table) summary() summaryPage {
	page := summaryPage{Verdict: t.Verdict(), Lead: t.Shown(), Tested: humanize.List(t.systems()), Totals: t.totals()}
	if len(t.systems()) == 1 {
		page.Tested = t[0].Tested()
	}
	if t.sharesSeed() {
		page.Seed = fmt.Sprint(t[0].Seed)
	}

	worstFirst := slices.Concat(t.With(chaos.Fail), t.With(chaos.Unknown), t.With(chaos.Environment), t.With(chaos.Nothing))
	for _, rows := range worstFirst.byReason() {
		first := rows[0]
		story := strings.Join(first.storyLines(), "\n")
		page.Problems = append(page.Problems, problem{first.Verdict, first.title(), t.links(rows), cmp.Or(story, first.Output), first.Again})
	}

	page.Groups = t.runGroups()
	page.UnsentRoutes = t.UnsentRoutes()
	for _, text := range t.remarks(Row.remarks) {
		page.Remarks = append(page.Remarks, remark{text, t.links(t.withRemark(text))})
	}
	return page
}

// sharesSeed reports whether the seed of the first row repeats all runs. The simulator and the suite derive further seeds from it.
func (t Table) sharesSeed() bool {
	return !slices.ContainsFunc(t, func(row Row) bool {
		isDerived := row.SimulatorSeeds > 0 || row.InSuite && row.Try == 0
		return !isDerived && row.Seed != t[0].Seed
	})
}

func (t Table) totals() []total {
	var others []string
	for _, v := range []chaos.Verdict{chaos.Fail, chaos.Unknown, chaos.Environment, chaos.Nothing} {
		rows := t.With(v)
		if len(rows) > 0 {
			others = append(others, fmt.Sprintf("%d %s", len(rows), verdictWord(v)))
		}
	}
	totals := []total{{"runs passed", fmt.Sprintf("%d of %d", len(t.With(chaos.Pass)), len(t)), humanize.List(others)}}

	real, simulated := t.apart()
	sum := real.figures()
	if sum.operations > 0 {
		totals = append(totals,
			total{"client operations", humanize.Thousands(sum.operations), ""},
			total{"verified faults", humanize.Thousands(sum.faults), "of " + humanize.Count(len(sum.faultKinds), "kind")})
	}
	if sum.recovery > 0 {
		slowest := slices.MaxFunc(real, func(a, b Row) int { return cmp.Compare(a.FirstWrite, b.FirstWrite) })
		totals = append(totals, total{"longest recovery time", sum.recoveryText(), "in " + t.nameOf(slowest)})
	}
	if real.ranPorcupine() {
		searched := sets.Filter(t.scenarios(), Table.porcupineSearchedAll)
		totals = append(totals, total{"checked by porcupine", fmt.Sprintf("%d of %d", len(searched), len(t.scenarios())), "scenarios, in all keys"})
	}
	for _, row := range simulated {
		if row.Simulated != nil && row.Simulated.Seeds > 0 {
			totals = append(totals, total{"simulator seeds", humanize.Thousands(row.Simulated.Seeds), fmt.Sprint("from seed ", row.Seed)})
		}
	}
	return totals
}

// links names some rows of the table, each with the URL of its report.
func (t Table) links(rows Table) (links []link) {
	for _, row := range rows {
		links = append(links, link{t.nameOf(row) + t.seedSuffix(row), row.link()})
	}
	return links
}

func (t Table) seedSuffix(row Row) string {
	if t.sharesSeed() && (row.Seed == t[0].Seed || row.SimulatorSeeds > 0) {
		return ""
	}
	return fmt.Sprint(", seed ", row.Seed)
}

// runGroups lists all runs by backend and workload.
func (t Table) runGroups() (groups []runGroup) {
	heading := func(row Row) string {
		parts := []string{row.Where, row.workload()}
		if len(t.systems()) > 1 {
			parts = append(parts, row.Subject)
		}
		return strings.Join(sets.Without(parts, none), " · ")
	}

	described := map[string]bool{}
	for _, rows := range t.groupedBy(func(row Row) string { return heading(row) + Table{row}.checker() }) {
		group := runGroup{Heading: heading(rows[0])}
		if rows.checker() != none {
			group.Checker = rows.checker()
		}

		for _, row := range rows {
			sum := Table{row}.figures()
			run := pageRun{
				link: link{row.scenario() + t.seedSuffix(row), row.link()}, Verdict: row.Verdict, Timeline: timelineOf(row.Result),
				Faults: sum.faultText(math.MaxInt), Operations: sum.operationText(), Recovery: sum.recoveryText(),
				Deployment: strings.ReplaceAll(row.Plan.Deployed(), ",", ", "),
			}
			if !described[row.Does] {
				run.About = row.Does
				described[row.Does] = true
			}
			group.Runs = append(group.Runs, run)
		}
		groups = append(groups, group)
	}
	return groups
}
