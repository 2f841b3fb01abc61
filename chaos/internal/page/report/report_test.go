package report

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

func rendered(t *testing.T, r Run) string {
	t.Helper()
	var b bytes.Buffer
	if err := r.HTML(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func contains(t *testing.T, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("the report does not contain %q", want)
		}
	}
}

func TestTheReportNamesThePlantedBugAndTheChecksThatDidNotApply(t *testing.T) {
	r := passing(t)
	r.Options["mutant"] = "local-read"
	r.Checks = append(r.Checks, verdict.Check{Name: "log order", Verdict: verdict.Nothing, Reason: "the system reports no log positions"})
	contains(t, rendered(t, r), "planted bug: local-read", "<dt>skipped</dt><dd>1 check did not apply to this run: “log order”.", "the system reports no log positions")
}

func TestThePageShowsOperationsOfAnyWorkload(t *testing.T) {
	m := newMaker()
	m.honest(3, ms)
	m.add(linearizability.Operation{Client: 1, Node: "n1", Kind: "enqueue", Key: "jobs", Value: "job-7", Call: second, Return: second + ms})
	got := "job-7"
	m.add(linearizability.Operation{Client: 2, Node: "n2", Kind: "dequeue", Key: "jobs", Call: 2 * second, Return: 2*second + ms, Result: linearizability.Result{Got: &got}})
	r := passing(t)
	r.History.Operations = m.ops
	contains(t, rendered(t, r), "<code>enqueue job-7</code></td><td class=\"ok\">ok<", "<code>dequeue</code></td><td class=\"ok\">job-7<")
}

// testdata/run.json was written in December 2026, when the backend was called "world".
func TestOldRunDirectoriesAreReadable(t *testing.T) {
	s, err := record.ReadSummary("testdata")
	if err != nil || s.Backend != "process" || s.Mutant() != "local-read" || len(s.Nodes) != 5 || len(s.Faults) != 3 || s.Faults[1].Name() != "crash leader" {
		t.Errorf("an old run.json was not read correctly: error %v, summary %+v", err, s)
	}
}

func TestAPassNeedsTheHistoryThatWasJudged(t *testing.T) {
	for name, c := range map[string]struct{ file, text, want string }{
		"an unchanged directory": {"", "", ""},
		"a changed history":      {"history.jsonl", `{"type":"history","version":1}`, "it was changed after the run"},
		"a deleted history":      {"history.jsonl", "", "history.jsonl: no such file"},
		"no checks":              {"check.json", "", "check.json: no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			r := passing(t)
			dir := writeRun(t, r)
			r.Digest, _ = record.Digest(dir)
			summary, err := json.Marshal(r.Summary)
			if err != nil {
				t.Fatal(err)
			}
			files := map[string]string{"run.json": string(summary)}
			if c.file != "" {
				files[c.file] = c.text
			}
			for name, text := range files {
				path := filepath.Join(dir, name)
				err := os.Remove(path)
				if text != "" {
					err = os.WriteFile(path, []byte(text), 0o644)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			r, err = Read(dir)
			if err != nil || (r.Verdict == verdict.Pass) != (c.want == "") || !strings.Contains(r.Reason, c.want) {
				t.Errorf("Read returned the error %v, the verdict %s and the reason %q; want a reason that contains %q (if empty: want PASS)", err, r.Verdict, r.Reason, c.want)
			}
		})
	}
}

func TestTheReportContainsAllItsSections(t *testing.T) {
	page := rendered(t, violating(t))
	contains(t, page, "✕ FAIL", "<span>raftlab</span> <span>run</span> <span>made</span> <span>--seed</span> <span>7</span>", `id="keys"`, `id="key-kx"`, `id="timeline"`, `id="checks"`, `id="faults"`, `id="availability"`, `id="options"`, `id="operations"`, `id="files"`,
		"#1 partition leader → n1", "214 packets dropped by 8 rules", "leader, term 2", "leader, term 3", "no leader for 1.00 s", "no response", "at 2s partition leader for 4s", "The first 200 of 304 operations")
	if strings.Contains(rendered(t, passing(t)), `id="keys"`) {
		t.Error("the report of a PASS has drawings of keys, want none")
	}
}

func TestTheReportLoadsNoFilesAndRunsOnlyItsOwnScript(t *testing.T) {
	r := violating(t)
	evil := `</script><img src=x onerror=alert(1)>&`
	for i := range r.History.Operations {
		op := &r.History.Operations[i]
		op.Error, op.Phase = evil, evil
		if op.Key == "kx" {
			op.Key = evil
		}
	}
	r.Linearizable = linearizability.Check(t.Context(), r.History.Operations, linearizability.Options{})
	r.Reason, r.Scenario, r.Again, r.Schedule = evil, evil, evil, []string{evil}
	r.Faults[0].Text, r.Faults[0].Evidence.Says, r.Checks[0].Reason, r.Missing = evil, evil, evil, []string{evil}
	page := rendered(t, r)
	if strings.Contains(page, "<img") || strings.Count(page, "</script>") != 2 {
		t.Error("text from the run was not escaped in the HTML page")
	}
	for _, found := range regexp.MustCompile(`(?:src|href|url)\s*[=(]\s*["']?(?:https?:)?//[^"' ]*`).FindAllString(page, -1) {
		t.Errorf("the page loads %s", found)
	}
	if strings.Contains(page, " style=") || strings.Contains(page, " onclick=") {
		t.Error("the page has attributes with styles or scripts, which its Content-Security-Policy forbids")
	}
	policy := regexp.MustCompile(`default-src 'none'; style-src 'sha256-[A-Za-z0-9+/=]+'; script-src 'sha256-[A-Za-z0-9+/=]+'`)
	if got := strings.ReplaceAll(page, "&#43;", "+"); !policy.MatchString(strings.ReplaceAll(got, "&#39;", "'")) {
		t.Error("the page has no Content-Security-Policy")
	}
}

func TestAReportOf20000OperationsIsBelowTwoMegabytes(t *testing.T) {
	testenv.Long(t)
	m := newMaker()
	m.honest(20_000, 3*time.Millisecond)
	page := rendered(t, m.run(t))
	if len(page) > 2_000_000 {
		t.Errorf("the report of 20,000 operations has %d bytes, want at most 2,000,000", len(page))
	}
	m.honest(20_000, 3*time.Millisecond) // now the run has more operations than the page may contain
	for i := range m.ops {
		m.ops[i].ID, m.ops[i].Key = int64(i+1), m.ops[i].Key+map[bool]string{true: "b"}[i >= 20_000]
	}
	r := m.run(t)
	if more := rendered(t, r); len(more) > 2_100_000 || !strings.Contains(more, `"operations":40000`) {
		t.Errorf("the report of 40,000 operations has %d bytes; want at most 2,100,000 bytes, and the text \"operations\":40000", len(more))
	}
}

func writeRun(t *testing.T, r Run) string {
	t.Helper()
	root := t.TempDir()
	dir, err := harness.CreateRunDir(root, r.Scenario, int64(r.Seed), r.Started)
	if err != nil {
		t.Fatal(err)
	}
	checks := map[string]any{"checks": r.Checks, "linearizable": r.Linearizable, "observed": r.Observed}
	if err := dir.WriteJSON("run.json", r.Summary); err != nil {
		t.Fatal(err)
	}
	if err := dir.WriteJSON("check.json", checks); err != nil {
		t.Fatal(err)
	}
	samples := monitoring.NewSamples(dir)
	for _, of := range r.Samples {
		for _, s := range of {
			samples.Write(s)
		}
	}
	if err := samples.Close(); err != nil {
		t.Fatal(err)
	}
	file, err := os.Create(dir.Path("history.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	writeHistory(t, file, r)
	return dir.Dir()
}

// writeHistory writes the history in the format of the recorder, sorted by time.
func writeHistory(t *testing.T, file *os.File, r Run) {
	t.Helper()
	type line struct {
		at   time.Duration
		text []byte
	}
	lines := []line{}
	for _, op := range r.History.Operations {
		call := map[string]any{"type": "invoke", "id": op.ID, "process": op.Process, "client": op.Client, "node": op.Node, "phase": op.Phase, "kind": op.Kind, "key": op.Key, "call_ns": op.Call}
		if op.Value != "" {
			call["value"] = op.Value
		}
		if op.Expect != "" {
			call["expect"] = op.Expect
		}
		text, err := json.Marshal(call)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, line{op.Call, text})
		if op.Return == 0 {
			continue
		}
		var result map[string]any
		raw, _ := json.Marshal(op.Result)
		if err := json.Unmarshal(raw, &result); err != nil {
			t.Fatal(err)
		}
		result["type"], result["id"], result["process"], result["return_ns"] = "return", op.ID, op.Process, op.Return
		text, _ = json.Marshal(result)
		lines = append(lines, line{op.Return, text})
	}
	slices.SortStableFunc(lines, func(a, b line) int { return int(a.at - b.at) })
	header := `{"type":"history","version":1,"started":"2026-01-02T03:04:05Z","seed":7,"meta":{"scenario":"made","system":"raftkv","world":"process"}}`
	if _, err := file.WriteString(header + "\n"); err != nil {
		t.Fatal(err)
	}
	for _, l := range lines {
		if _, err := file.Write(append(l.text, '\n')); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAReportNeedsOnlyTheRunDirectory(t *testing.T) {
	want := violating(t)
	dir := writeRun(t, want)
	if err := os.WriteFile(filepath.Join(dir, linearizability.DrawingName("kx")), []byte("porcupine"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(filepath.Base(dir), filepath.Join(filepath.Dir(dir), "latest")); err != nil {
		t.Fatal(err)
	}
	latest := filepath.Join(filepath.Dir(dir), "latest")
	if err := Write(latest); err != nil {
		t.Fatal(err)
	}
	got, err := Read(latest)
	if err != nil || len(got.Missing) > 0 {
		t.Fatalf("Read returned the error %v and the missing files %q, want neither", err, got.Missing)
	}
	if got.Name != filepath.Base(dir) || !cmp.Equal(got.Story(), want.Story()) || !cmp.Equal(got.Samples, want.Samples) || len(got.History.Operations) != len(want.History.Operations) {
		t.Errorf("Read returned another run than the test has written; difference of the two stories: %s", cmp.Diff(want.Story(), got.Story()))
	}
	page, err := os.ReadFile(filepath.Join(dir, FileName))
	if err != nil {
		t.Fatal(err)
	}
	contains(t, string(page), `href="linear-kx.html"`, "history.jsonl", "nodes/n1/status.jsonl", "Put new on kx by client 2")
	if again := rendered(t, got); again != string(page) {
		t.Error("the same run was rendered twice, and gave two different pages")
	}
}

func TestTheReportNamesMissingFiles(t *testing.T) {
	if _, err := Read(t.TempDir()); err == nil || !strings.Contains(err.Error(), "neither run.json nor history.jsonl") {
		t.Errorf("want an error for a directory without a run, got %v", err)
	}
	for name, c := range map[string]struct {
		file, text, want string
	}{
		"damaged checks":     {"check.json", "{", "check.json: unexpected end"},
		"no history":         {"history.jsonl", "", "history.jsonl: no such file"},
		"a damaged history":  {"history.jsonl", "garbage\n", "history.jsonl: "},
		"a damaged run.json": {"run.json", "{", "run.json: unexpected end"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := writeRun(t, violating(t))
			path := filepath.Join(dir, c.file)
			if err := os.RemoveAll(path); err != nil {
				t.Fatal(err)
			}
			if c.text != "" {
				if err := os.WriteFile(path, []byte(c.text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			r, err := Read(dir)
			if err != nil || !strings.Contains(strings.Join(r.Missing, "\n"), c.want) {
				t.Fatalf("Read returned the error %v and the missing files %q; want no error, and a missing file %q", err, r.Missing, c.want)
			}
			contains(t, rendered(t, r), "This report is incomplete.")
		})
	}
}

func TestARunOfAKilledLabHasAReport(t *testing.T) {
	dir := writeRun(t, violating(t))
	for _, name := range []string{"run.json", "check.json"} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	journal := `{"step":"intent","fault":1,"at_ns":4000000000,"what":{"kind":"partition","target":"leader"},"nodes":["n1"]}
{"step":"applied","fault":1,"at_ns":4100000000}
{"step":"healed","fault":1,"at_ns":8000000000}
{"step":"evidence","fault":1,"at_ns":8000000000,"evidence":{"outcome":"installed","says":"214 packets"}}
{"step":"evidence","fault":1,"at_ns":8000000001}
{"step":"intent","fault":2,"at_ns":9000000000,"what":{"kind":"pause","target":"n2"},"nodes":["n2"]}
{"step":"app
{"step":"healed","fault":2,"at_ns":9000000000,"what":{"kind":"pause","target":"n2"},"nodes":["n2"]}
` // the last line is from "raftlab clean", which copies the time of the intent
	if err := os.WriteFile(filepath.Join(dir, "faults.jsonl"), []byte(journal), 0o644); err != nil {
		t.Fatal(err)
	}
	r, err := Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	if r.Verdict != verdict.Unknown || r.Scenario != "made" || r.Seed != 7 || len(r.Faults) != 2 || r.Faults[0].Evidence.Outcome != "installed" ||
		r.Faults[0].InForce != 4100*time.Millisecond || r.Faults[1].Name() != "pause n2" || !r.Faults[1].Done() {
		t.Errorf("the summary does not match the files of the killed run: %+v", r.Summary)
	}
	page := rendered(t, r)
	contains(t, page, "he lab was killed during the run", "pause n2", "run.json: no such file", "<dt>median latency</dt><dd>36.0 ms</dd>")
	for _, unknown := range []string{">0 µs<", "without a leader", "0 elections", ">no leader<"} {
		if strings.Contains(page, unknown) {
			t.Errorf("the report of a killed run contains %q, although the lab has not measured this value", unknown)
		}
	}
}

func TestJUnitSeparatesFailuresErrorsAndSkippedChecks(t *testing.T) {
	r := violating(t)
	r.Checks = append(r.Checks, verdict.Check{Name: "not vacuous", Verdict: verdict.Unknown, Reason: "no ok of get"}, verdict.Check{Name: "disk", Verdict: verdict.Environment, Reason: "no /dev/fuse"})
	for verdict, want := range map[verdict.Verdict][4]int{verdict.Fail: {4, 1, 1, 1}, verdict.Environment: {4, 1, 2, 0}} {
		r.Verdict = verdict
		var b bytes.Buffer
		if err := r.JUnit(&b); err != nil {
			t.Fatal(err)
		}
		var s suite
		if err := xml.Unmarshal(b.Bytes(), &s); err != nil {
			t.Fatal(err)
		}
		if got := [4]int{s.Tests, s.Failures, s.Errors, s.Skipped}; got != want || s.Name != "made" || s.Cases[0].Failure == nil || !strings.Contains(s.Cases[0].Failure.Message, "returned old") {
			t.Errorf("for the verdict %s, the numbers of tests, failures, errors and skipped checks are %v, want %v:\n%s", verdict, got, want, b.String())
		}
	}
}

func TestTheRunsOfAScenarioHaveTheSameIDsInJUnit(t *testing.T) {
	idsOf := func(r Run) (ids string) {
		var b bytes.Buffer
		var s suite
		err := errors.Join(r.JUnit(&b), xml.Unmarshal(b.Bytes(), &s))
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range s.Cases {
			ids += c.Class + " " + c.Name + "\n"
		}
		return ids
	}

	first := passing(t)
	later := first
	later.Name += ".2"
	later.Seed++
	other := first
	other.Scenario = "other"
	if idsOf(first) != idsOf(later) || idsOf(first) == idsOf(other) {
		t.Errorf("a run has the ids\n%sa later one\n%sand another scenario\n%s", idsOf(first), idsOf(later), idsOf(other))
	}
}

func TestCIShowsWhyAnInterruptedRunDidNotPass(t *testing.T) {
	r := passing(t)
	r.Verdict, r.Reason = verdict.Unknown, "interrupted"
	for _, skipped := range []verdict.Verdict{verdict.Nothing, verdict.Environment} { // no check has the verdict UNKNOWN
		r.Checks = append(r.Checks, verdict.Check{Name: "environment", Verdict: skipped, Reason: "the container engine timed out"})
		var b bytes.Buffer
		if err := r.JUnit(&b); err != nil {
			t.Fatal(err)
		}
		contains(t, b.String(), `errors="1"`, `message="interrupted"`)
		contains(t, strings.Join(r.Annotations(), "\n"), "::run: interrupted")
	}
}

func TestEachGitHubAnnotationIsOneLine(t *testing.T) {
	r := violating(t)
	r.Checks[0].Reason = "100% lost\nin two lines: a, b"
	want := []string{"::error title=FAIL%3A made seed 7::linearizable: 100%25 lost%0Ain two lines: a, b"}
	if got := r.Annotations(); !cmp.Equal(got, want) {
		t.Errorf("the GitHub annotations are %q, want %q", got, want)
	}
	if got := passing(t).Annotations(); got != nil {
		t.Errorf("for a run with the verdict PASS, Annotations returned %q, want none", got)
	}
}

func TestTheDrawingOfTheHeadlineComesBeforeAllFacts(t *testing.T) {
	page := rendered(t, violating(t))
	drawing := strings.Index(page, `id="key-kx"`)
	if drawing < 0 || drawing > strings.Index(page, `<dl class="facts">`) {
		t.Errorf("the drawing is at byte %d, and the first facts at byte %d", drawing, strings.Index(page, `<dl class="facts">`))
	}
}
