package campaign

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/node/sim"
)

const progressInterval = 5 * time.Second

// totals adds up the results of the parts. A part that ran twice, because Kubernetes had replaced its pod, counts once.
type totals struct {
	c       *Campaign
	mutex   sync.Mutex
	results map[int]Result
	pods    map[int][]string // names of the pods that have begun each part
	failed  error            // the last error of a part without a result
	said    time.Time        // time of the last progress message
}

// began notes that a pod has begun a part.
func (t *totals) began(part int, pod string) {
	if slices.Contains(t.pods[part], pod) {
		return
	}
	if t.pods[part] = append(t.pods[part], pod); t.lostPods(part) > 0 {
		fmt.Fprintf(t.c.Progress, "a pod has left no result; part %d began again\n", part)
	}
}

func (t *totals) lostPods(part int) int { return max(0, len(t.pods[part])-1) }

// enough reports whether the parts without a result need not run.
func (t *totals) enough() bool {
	return t.c.UntilFail && slices.ContainsFunc(slices.Collect(maps.Values(t.results)), func(r Result) bool { return r.Failed > 0 })
}

func (t *totals) add(part int, text string, err error) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if _, known := t.results[part]; known {
		return
	}
	var r Result
	if err == nil {
		err = json.Unmarshal([]byte(text), &r)
	}
	if err != nil {
		t.failed = fmt.Errorf("part %d: %w", part, err)
		return
	}
	t.results[part] = r
	if now := time.Now(); now.Sub(t.said) >= progressInterval {
		t.said = now
		fmt.Fprintf(t.c.Progress, "%d of %s\n", len(t.results), humanize.Count(t.c.parts(), "part"))
	}
}

func (t *totals) missing() (parts []int) {
	for part := range t.c.parts() {
		if _, known := t.results[part]; !known {
			parts = append(parts, part)
		}
	}
	return parts
}

func (t *totals) report(stdout io.Writer) chaos.Verdict {
	var all Result
	scenarios := []Result{}
	for part := range t.c.parts() {
		r, ok := t.results[part]
		if !ok {
			continue
		}
		r.Scenario = cmp.Or(r.Scenario, "the simulator")
		at := slices.IndexFunc(scenarios, func(s Result) bool { return s.Scenario == r.Scenario })
		if at < 0 {
			at, scenarios = len(scenarios), append(scenarios, Result{Scenario: r.Scenario})
		}
		for _, sum := range []*Result{&all, &scenarios[at]} {
			sum.Runs += r.Runs
			sum.Failed += r.Failed
			sum.Unknown += r.Unknown
		}
		all.LostPods += t.lostPods(part)
		all.CPU += r.CPU
		all.Seconds += r.Seconds
		all.Uncounted = cmp.Or(all.Uncounted, r.Uncounted)
		all.Marks = append(all.Marks, r.Marks...)
		all.Faults.Add(r.Faults)
		all.Findings = append(all.Findings, r.Findings...)
	}
	rows := [][]string{{"RUNS OF", "RUNS", "FAIL", "UNKNOWN"}}
	for _, s := range scenarios {
		rows = append(rows, []string{s.Scenario, fmt.Sprint(s.Runs), fmt.Sprint(s.Failed), fmt.Sprint(s.Unknown)})
	}
	if len(rows) > 1 {
		fmt.Fprintln(stdout, humanize.Table(rows))
	}
	for _, f := range all.Findings {
		fmt.Fprintf(stdout, "%-11s %s\n", f.Verdict, f.Reason)
		if f.Report != "" && t.c.Image == "" { // the files of a pod are gone
			fmt.Fprintf(stdout, "report      %s\n", f.Report)
		}
		fmt.Fprintf(stdout, "repeat      %s %s\n\n", t.c.Lab, f.Repeat)
	}
	if listed := len(all.Findings); listed < all.Failed+all.Unknown {
		fmt.Fprintf(stdout, "not listed  %s that did not pass\n", humanize.Count(all.Failed+all.Unknown-listed, "run"))
	}
	fmt.Fprintf(stdout, "seeds       from %d\n", t.c.First)
	if len(t.c.Scenarios) == 0 && all.Runs > 0 {
		printCoverage(stdout, all)
	}
	if all.Runs > 0 {
		printSpeed(stdout, all)
	}
	if all.LostPods > 0 {
		fmt.Fprintf(stdout, "repeated    the seeds of %s\n", humanize.Count(all.LostPods, "lost pod"))
	}
	missing := len(t.missing())
	if missing > 0 {
		fmt.Fprintf(stdout, "missing     %s without a result", humanize.Count(missing, "part"))
		if t.failed != nil {
			fmt.Fprintf(stdout, "; last error: %s", humanize.Error(t.failed))
		}
		fmt.Fprintln(stdout)
	}
	verdict := chaos.Pass
	switch {
	case all.Failed > 0:
		verdict = chaos.Fail
	case missing > 0 || all.Unknown > 0:
		verdict = chaos.Unknown
	}
	fmt.Fprintln(stdout, verdict)
	return verdict
}

// printCoverage prints which rare events of the simulator occurred, and the most frequent faults.
func printCoverage(stdout io.Writer, all Result) {
	var never []string
	for i, mark := range sim.AllMarks {
		if !slices.Contains(all.Marks, i) {
			never = append(never, mark)
		}
	}
	fmt.Fprintf(stdout, "coverage    %d of %d rare events (marks)", len(sim.AllMarks)-len(never), len(sim.AllMarks))
	if len(never) > 0 {
		fmt.Fprintf(stdout, "; never seen: %s", strings.Join(never, ", "))
	}
	fmt.Fprintf(stdout, "\nfaults      %v\n", all.Faults.Most(6))
}

// printSpeed prints what a run costs. Only the simulator is fast enough for a million seeds.
func printSpeed(stdout io.Writer, all Result) {
	runs := float64(all.Runs)
	switch {
	case all.Seconds == 0:
		hours := all.CPU / runs * 1e6 / 3600
		cost := fmt.Sprintf("%.3g", hours)
		if hours >= 100 {
			cost = humanize.Thousands(int(hours))
		}
		fmt.Fprintf(stdout, "speed       %.3g seeds per second and core; one million seeds cost %s core hours\n", runs/all.CPU, cost)
	case all.Uncounted == "":
		fmt.Fprintf(stdout, "duration    %.1f s per run, with %.1f s of CPU time\n", all.Seconds/runs, all.CPU/runs)
	default:
		fmt.Fprintf(stdout, "duration    %.1f s per run\n", all.Seconds/runs)
	}
}
