package serve

import (
	"crypto/sha256"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"raftlab/internal/host/scratch"
)

// made creates a run directory with only a run.json.
func made(t *testing.T, runs, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(runs, name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(runs, name, "run.json"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// whole creates a run directory with all files that a PASS needs.
func whole(t *testing.T, runs, name, text string) {
	t.Helper()
	const history = `{"type":"history","version":1}
{"type":"invoke","id":1,"process":1,"client":1,"node":"n1","kind":"get","key":"k","call_ns":5}
{"type":"return","id":1,"process":1,"return_ns":9,"outcome":"ok"}
`
	made(t, runs, name, strings.Replace(text, "{", fmt.Sprintf(`{"history_sha256":"%x",`, sha256.Sum256([]byte(history))), 1))
	put(t, filepath.Join(runs, name, "history.jsonl"), history)
	put(t, filepath.Join(runs, name, "check.json"), `{"verdict":"PASS","checks":[{"name":"linearizable","verdict":"PASS"}]}`)
}

func put(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestHuntsAreListedWithTheirVerdictsAndOpenWithTheirRuns(t *testing.T) {
	t.Parallel()
	runs := t.TempDir()
	whole(t, runs, "old/runs/0003/run-9", `{"verdict":"PASS","reason":"20 keys linearizable"}`)
	put(t, filepath.Join(runs, "old", "hunt.json"), `{"verdict":"FAIL","reason":"1 finding in <b>",
		"findings":[{"checks":["no panic"],"safety":true,"run":"moved/old/runs/0003/run-9"}],"application":{"cells":[{"target":"db"}]}}`)
	for name, data := range map[string]string{"new": `{"verdict":"PASS"}`, "damaged": `{"verdict":"PASS","findings":[null]}`} {
		if err := os.Mkdir(filepath.Join(runs, name), 0o755); err != nil {
			t.Fatal(err)
		}
		put(t, filepath.Join(runs, name, "hunt.json"), data)
	}
	put(t, filepath.Join(runs, "new", "index.html"), "its own page")
	made(t, runs, "run", `{"verdict":"PASS"}`)
	put(t, filepath.Join(runs, "run", "summary.md"), "# PASS")

	s := New(Config{Runs: runs, Loopback: true})
	for _, c := range []struct{ path, has string }{
		{"/", `FAIL</td><th scope="row"><a href="/runs/old/">`},
		{"/", `PASS</td><th scope="row"><a href="/runs/new/">`},
		{"/", `UNKNOWN</td><th scope="row"><a href="/runs/damaged/">`},
		{"/", "1 finding in &lt;b&gt;"},
		{"/runs/new/", "its own page"},
		{"/runs/old/", `href="runs/0003/run-9/report.html"`},
		{"/runs/old/runs/0003/run-9/report.html", "20 keys linearizable"},
		{"/runs/damaged/", "hunt.json cannot be read"},
	} {
		if page := get(s, c.path).Body.String(); !strings.Contains(page, c.has) {
			t.Errorf("%s lacks %s", c.path, c.has)
		}
	}
	if strings.Contains(get(s, "/").Body.String(), `"/runs/run/"`) {
		t.Error("a run is listed as a hunt")
	}
}

func TestTheListOfRunsNamesPlantedBugsAndShowsVerdictsOverTime(t *testing.T) {
	runs := t.TempDir()
	for i, verdict := range []string{"PASS", "FAIL", "PASS"} {
		made(t, runs, fmt.Sprintf("20260101-00000%d-default-7", i), fmt.Sprintf(`{"verdict":%q,"scenario":"default","system":"etcd","world":"docker","options":{"mutant":"local-read"}}`, verdict))
	}
	w := httptest.NewRecorder()
	New(Config{Runs: runs, Loopback: true}).ServeHTTP(w, httptest.NewRequest("GET", "http://localhost:8090/", nil))
	_, trend, _ := strings.Cut(w.Body.String(), "default · etcd · docker · planted bug local-read")
	trend, table, _ := strings.Cut(trend, "</dl>")
	var marks []string
	for link := range strings.SplitSeq(trend, "</a>") {
		marks = append(marks, link[strings.LastIndex(link, ">")+1:])
	}
	if got := strings.Join(marks[:min(len(marks), 3)], ""); got != "✓✕✓" {
		t.Errorf("above the list, the trend of the runs shows the verdicts %q, want ✓✕✓", got)
	}
	if !strings.Contains(table, "planted bug: local-read") {
		t.Error("the table does not name the planted bug")
	}
}

func TestRunsAreListedFilteredAndCompared(t *testing.T) {
	runs := t.TempDir()
	whole(t, runs, "20260101-000001-default-7", `{"verdict":"PASS","scenario":"default","seed":7,"reason":"20 keys linearizable","options":{"nodes":5}}`)
	made(t, runs, "20260101-000002-default-8", `{"verdict":"FAIL","scenario":"default","seed":8,"reason":"linearizable: <k7>","options":{"nodes":3}}`)
	if err := os.WriteFile(filepath.Join(filepath.Dir(runs), "secret"), []byte("secret"), 0o644); err != nil {
		t.Fatal(err)
	}
	made(t, runs, "20260101-000003-default-9", `{"verdict":"PASS","scenario":"nine","seed":9}`)
	if err := syscall.Mkfifo(filepath.Join(runs, "20260101-000003-default-9", "log"), 0o600); err != nil {
		t.Fatal(err)
	}
	for link, to := range map[string]string{"latest": "20260101-000001-default-7", "out": filepath.Dir(runs)} {
		if err := os.Symlink(to, filepath.Join(runs, link)); err != nil {
			t.Fatal(err)
		}
	}
	handler := New(Config{Runs: runs, Loopback: true})
	for _, c := range []struct {
		path        string
		code        int
		has, hasNot string
	}{
		{"/", 200, "20260101-000001-default-7/report.html", "<k7>"},
		{"/?verdict=FAIL", 200, "20260101-000002-default-8/report.html", "000001-default-7/report"},
		{"/?q=seven", 200, "No run matches", "report.html"},
		{"/?q=default+8", 200, "000002-default-8/report", "000001-default-7/report"},
		{"/compare?run=20260101-000001-default-7&run=20260101-000002-default-8", 200, `class="differs"><th scope="row">nodes`, `class="differs"><th scope="row">scenario`},
		{"/compare?run=20260101-000001-default-7", 400, "select two runs", ""},
		{"/runs/20260101-000001-default-7/report.html", 200, "20 keys linearizable", ""},
		{"/runs/20260101-000001-default-7/run.json", 200, `"seed":7`, ""},
		{"/runs/20260101-000001-default-7/%2e%2e%2f%2e%2e%2fsecret", 404, "", "secret\n"},
		{"/runs/..%2f/secret", 404, "", "secret\n"},
		{"/runs/20260101-000003-default-9/report.html", 200, "says PASS, but the evidence is missing", "No violation"},
		{"/runs/20260101-000003-default-9/log", 404, "", ""},
		{"/runs/latest/run.json", 200, `"seed":7`, ""},
		{"/runs/out/secret", 404, "there is no run out", "secret\n"},
		{"/compare?run=out&run=20260101-000001-default-7", 404, "there is no run out", ""},
		{"/live", 404, "", ""},
	} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost:8090"+c.path, nil))
		body := w.Body.String()
		if w.Code != c.code || !strings.Contains(body, c.has) || c.hasNot != "" && strings.Contains(body, c.hasNot) {
			t.Errorf("%s: got status %d, want %d and a page with %q and without %q", c.path, w.Code, c.code, c.has, c.hasNot)
		}
	}
}

func TestARunInProgressIsListedWithoutAnErrorAndGetsNoStoredReport(t *testing.T) {
	runs := t.TempDir()
	dir := filepath.Join(runs, "20260101-000001-default-7")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	put(t, filepath.Join(dir, "history.jsonl"), `{"type":"history","version":1,"seed":7531}`+"\n")
	lab, err := scratch.Hold(dir)
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Runs: runs, Loopback: true})
	if page := get(s, "/").Body.String(); !strings.Contains(page, "RUNNING") || strings.Contains(page, "no such file") {
		t.Errorf("want a list with the verdict RUNNING and without an error, got %s", page)
	}
	report := get(s, "/runs/20260101-000001-default-7/report.html")
	if report.Code != 200 || !strings.Contains(report.Body.String(), "he run is not finished") {
		t.Errorf("got the status %d, want 200 and a report that says that the run is not finished: %s", report.Code, report.Body)
	}
	if got := report.Header().Get("Content-Security-Policy"); !strings.HasPrefix(got, "sandbox ") {
		t.Errorf("the report has the policy %q, want a sandbox", got)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("after the request, the run directory contains %v (%v), want only the history", files, err)
	}
	if err := lab.Release(); err != nil {
		t.Fatal(err)
	}
	if page := get(s, "/").Body.String(); strings.Contains(page, "RUNNING") || !strings.Contains(page, "the lab was killed") || !strings.Contains(page, "7531") {
		t.Errorf("after the end of the lab, want a list with the seed 7531 that says that the lab was killed, got %s", page)
	}
}
