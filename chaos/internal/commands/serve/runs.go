package serve

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/flat"
	"raftlab/internal/host/ownname"
	"raftlab/linearizability"
)

var (
	//go:embed runs.html
	runsHTML string
	//go:embed serve.css
	serveCSS string

	pages = template.Must(template.New("pages").Funcs(template.FuncMap{
		"mark": document.Mark, "lower": document.Lower, "short": report.Short, "raftlab": ownname.Command,
		"date": func(t time.Time) string {
			if t.IsZero() {
				return "–"
			}
			return t.Local().Format("2 Jan, 15:04")
		},
	}).Parse(runsHTML))

	// style is the style sheet of the reports, followed by the CSS of the list of runs.
	style  = document.Style() + template.CSS(serveCSS)
	policy = "default-src 'none'; style-src 'sha256-" + document.Digest(string(style)) +
		"'; img-src data:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
)

type listed struct {
	Name string // name of the run directory
	record.Summary
}

// list reads the run.json of every run, and returns the newest run first.
func (s *Server) list() ([]listed, error) {
	entries, err := os.ReadDir(s.config.Runs)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	var all []listed
	for _, e := range entries {
		if !e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			continue // not a run directory; an example is the link runs/latest
		}
		dir := filepath.Join(s.config.Runs, e.Name())
		summary, unread := record.ReadSummary(dir)
		run := listed{Name: e.Name(), Summary: summary}
		switch {
		case errors.Is(unread, fs.ErrNotExist):
			begun, running, err := report.Begun(dir)
			if err != nil {
				continue // not a run
			}
			run.Summary = begun
			if running {
				run.Verdict = "RUNNING"
			}
		case unread != nil:
			run.Verdict = verdict.Unknown
			run.Reason = fmt.Sprintf("run.json cannot be read: %v", unread)
		}
		run.Scenario = cmp.Or(run.Scenario, run.Name)
		all = append(all, run)
	}

	slices.SortFunc(all, func(a, b listed) int { return cmp.Compare(b.Name, a.Name) }) // names start with the time
	return all, err
}

// trend contains the latest runs with the same scenario, system, backend and planted bug, the oldest first.
type trend struct {
	Title string
	Runs  []listed
}

const trendMax = 30

// trends returns a trend for each group of at least two runs.
func trends(runs []listed) []trend {
	var all []trend
	for _, run := range runs {
		title := strings.Join([]string{run.Scenario, run.System, run.Backend}, " · ")
		if run.Mutant() != "" {
			title += " · planted bug " + run.Mutant()
		}
		i := slices.IndexFunc(all, func(t trend) bool { return t.Title == title })
		if i < 0 {
			i = len(all)
			all = append(all, trend{Title: title})
		}
		if len(all[i].Runs) < trendMax {
			all[i].Runs = slices.Insert(all[i].Runs, 0, run)
		}
	}
	return slices.DeleteFunc(all, func(t trend) bool { return len(t.Runs) < 2 })
}

// index shows the list of runs. In the URL, ?verdict= selects a verdict, and ?q= lists words that a run must contain.
func (s *Server) index(w http.ResponseWriter, r *http.Request) {
	all, err := s.list()
	wanted := verdict.Verdict(r.URL.Query().Get("verdict"))
	words := r.URL.Query().Get("q")
	counts := map[verdict.Verdict]int{}
	for _, run := range all {
		counts[run.Verdict]++
	}

	shown := slices.DeleteFunc(slices.Clone(all), func(run listed) bool {
		text := strings.ToLower(fmt.Sprint(run.Name, " ", run.Scenario, " ", run.Seed, " ", run.Reason, " ",
			run.Backend, " ", run.System, " ", run.Mutant()))
		return wanted != "" && run.Verdict != wanted ||
			slices.ContainsFunc(strings.Fields(strings.ToLower(words)), func(word string) bool { return !strings.Contains(text, word) })
	})

	respond(w, "runs", map[string]any{
		"Runs": shown, "All": len(all), "Counts": counts, "Verdict": wanted, "Words": words,
		"Directory": s.config.Runs, "Live": s.config.Live != nil,
		"Hunts": s.hunts(), "Error": err, "Trends": trends(shown), "Starter": s.config.Starter, "CSS": style,
	})
}

func respond(w http.ResponseWriter, page string, values any) {
	var b bytes.Buffer
	if err := pages.ExecuteTemplate(&b, page, values); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", policy)
	w.Write(b.Bytes())
}

type row struct {
	Label string
	A, B  string
	Group string // heading above the row; may be empty
}

func (r row) Differs() bool { return r.A != r.B }

// compare shows two runs side by side: ?run=A&run=B.
func (s *Server) compare(w http.ResponseWriter, r *http.Request) {
	names := r.URL.Query()["run"]
	if len(names) != 2 || names[0] == names[1] {
		http.Error(w, fmt.Sprintf("select two runs to compare, not %d", len(slices.Compact(names))), http.StatusBadRequest)
		return
	}

	var runs [2]report.Run
	for i, name := range names {
		root, err := s.open(name)
		if err != nil {
			http.Error(w, "there is no run "+name, http.StatusNotFound)
			return
		}
		root.Close()
		run, err := report.Read(filepath.Join(s.config.Runs, name))
		if err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
		runs[i] = run
	}
	respond(w, "compare", map[string]any{"A": runs[0], "B": runs[1], "Rows": rows(runs[0], runs[1]), "CSS": style})
}

func rows(a, b report.Run) []row {
	var all []row
	group := ""
	add := func(label, x, y string) {
		if x == "" && y == "" {
			return
		}
		all = append(all, row{Label: label, A: x, B: y, Group: group})
		group = ""
	}
	both := func(label string, of func(report.Run) string) { add(label, of(a), of(b)) }
	group = "Test"
	both("scenario", func(r report.Run) string { return r.Scenario })
	both("seed", func(r report.Run) string { return fmt.Sprint(r.Seed) })
	both("system", func(r report.Run) string { return r.System })
	both("backend", func(r report.Run) string { return r.Backend })
	both("nodes", func(r report.Run) string { return strings.Join(r.Nodes, " ") })
	merged(a.Options, b.Options, func(name string, x, y any) { add(strings.ReplaceAll(name, "_", " "), text(x), text(y)) })
	both("schedule", func(r report.Run) string { return strings.Join(r.Schedule, "\n") })

	group = "Result"
	both("took", func(r report.Run) string { return report.Short(r.Took) })
	both("operations", func(r report.Run) string {
		c := linearizability.Count(r.History.Operations)
		return fmt.Sprintf("%d: %d ok, %d failed, %d unknown", c.Operations, c.OK, c.Failed, c.Unknown)
	})
	both("median latency", func(r report.Run) string { return report.Measured(r.Served.Median) })
	both("99th percentile", func(r report.Run) string { return report.Measured(r.Served.P99) })
	both("longest outage", func(r report.Run) string { return report.Measured(r.Served.LongestGap) })
	leader := func(of func(report.Run) string) func(report.Run) string {
		return func(r report.Run) string {
			if !r.LeaderKnown() {
				return "–"
			}
			return of(r)
		}
	}
	both("without a leader", leader(func(r report.Run) string { return report.Short(r.Leaderless) }))
	both("elections", leader(func(r report.Run) string { return fmt.Sprint(r.Elections) }))

	group = "Checks"
	merged(checks(a), checks(b), add)
	group = "Faults"
	merged(faults(a), faults(b), add)
	return all
}

func checks(r report.Run) map[string]string {
	all := map[string]string{}
	for _, c := range r.Checks {
		all[c.Name] = string(c.Verdict)
		if c.Reason != "" {
			all[c.Name] += ": " + c.Reason
		}
	}
	return all
}

func faults(r report.Run) map[string]string {
	all := map[string]string{}
	for _, f := range r.Faults {
		where := ""
		if len(f.Nodes) > 0 { // a skipped fault has no nodes
			where = " at " + strings.Join(f.Nodes, " ")
		}
		all[fmt.Sprintf("#%d", f.Number)] = fmt.Sprintf("%s%s: %s", flat.Name(f), where, f.Evidence.Outcome.Word())
	}
	return all
}

// merged calls `each` for all keys of the maps a and b, in sorted order. A value is zero if its map lacks the key.
func merged[V any](a, b map[string]V, each func(name string, x, y V)) {
	all := map[string]V{}
	maps.Copy(all, a)
	maps.Copy(all, b)
	names := slices.Collect(maps.Keys(all))
	slices.SortFunc(names, func(a, b string) int {
		if len(a) != len(b) && strings.HasPrefix(a, "#") {
			return len(a) - len(b) // #2 before #10
		}
		return strings.Compare(a, b)
	})
	for _, name := range names {
		each(name, a[name], b[name])
	}
}

func text(v any) string {
	if v == nil {
		return ""
	}
	return fmt.Sprint(v)
}
