package campaign

import (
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
		fmt.Fprintf(t.c.Progress, "a pod returned no result; restarted part %d\n", part)
	}
}

func (t *totals) lostPods(part int) int { return max(0, len(t.pods[part])-1) }

// enough reports whether the campaign can stop early, because UntilFail is set and a part has failed.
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
	for part := range t.c.parts() {
		r, ok := t.results[part]
		if !ok {
			continue
		}
		all.Runs += r.Runs
		all.Failed += r.Failed
		all.Unknown += r.Unknown
		all.LostPods += t.lostPods(part)
		all.CPU += r.CPU
		all.Marks = append(all.Marks, r.Marks...)
		all.Faults.Add(r.Faults)
		all.Findings = append(all.Findings, r.Findings...)
	}
	if all.Runs > 0 {
		fmt.Fprintln(stdout, humanize.Table([][]string{
			{"RUNS OF", "RUNS", "FAIL", "UNKNOWN"},
			{"the simulator", fmt.Sprint(all.Runs), fmt.Sprint(all.Failed), fmt.Sprint(all.Unknown)},
		}))
	}
	for _, f := range all.Findings {
		fmt.Fprintf(stdout, "%-11s %s\n", f.Verdict, f.Reason)
		fmt.Fprintf(stdout, "repeat      %s %s\n\n", t.c.Lab, f.Repeat)
	}
	if listed := len(all.Findings); listed < all.Failed+all.Unknown {
		fmt.Fprintf(stdout, "not listed  %s that did not pass\n", humanize.Count(all.Failed+all.Unknown-listed, "run"))
	}
	fmt.Fprintf(stdout, "seeds       from %d\n", t.c.First)
	if all.Runs > 0 {
		printCoverage(stdout, all)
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
		fmt.Fprintf(stdout, "; not covered: %s", strings.Join(never, ", "))
	}
	fmt.Fprintf(stdout, "\nfaults      %v\n", all.Faults.Most(6))
}

func printSpeed(stdout io.Writer, all Result) {
	runs := float64(all.Runs)
	hours := all.CPU / runs * 1e6 / 3600
	cost := fmt.Sprintf("%.3g", hours)
	if hours >= 100 {
		cost = humanize.Thousands(int(hours))
	}
	fmt.Fprintf(stdout, "speed       %.3g seeds per second per core; one million seeds cost %s core hours\n", runs/all.CPU, cost)
}
