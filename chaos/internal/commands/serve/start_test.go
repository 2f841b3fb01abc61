package serve

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func starter(t *testing.T, command ...string) *Starter {
	s := &Starter{Command: command, Options: []Option{{Name: "scenario", Values: []string{"default", "everything"}}, {Name: "system", Flag: "--system", Values: []string{"raftkv", "etcd"}}, {Name: "backend", Flag: "--backend", Values: []string{"auto", "docker"}}}}
	t.Cleanup(s.Close)
	return s
}

func form(r *http.Request) { r.Header.Set("Content-Type", "application/x-www-form-urlencoded") }

func TestOnlyPagesOfAServerOnLoopbackCanStartRuns(t *testing.T) {
	for name, c := range map[string]struct {
		loopback bool
		change   func(*http.Request)
		code     int
	}{
		"a page of this server":  {true, func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "same-origin") }, 303},
		"a page of another site": {true, func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }, 403},
		"a page of another site in an old Safari, which sends only Origin": {true, func(r *http.Request) { r.Header.Set("Origin", "http://evil.example") }, 403},
		"a page of another port of this machine":                           {true, func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "same-site") }, 403},
		"a foreign host name that resolves to this machine":                {true, func(r *http.Request) { r.Host = "evil.example:8090" }, 403},
		"a server that other machines can reach":                           {false, func(*http.Request) {}, 405},
	} {
		t.Run(name, func(t *testing.T) {
			s := New(Config{Runs: t.TempDir(), Loopback: c.loopback, Starter: starter(t, "true")})
			code, _ := post(t, s, "/run", "", func(r *http.Request) { form(r); c.change(r) })
			if code != c.code && !(c.code == 405 && code == 404) {
				t.Errorf("got status %d, want %d", code, c.code)
			}
		})
	}
}

func TestTheFormThatStartsRunsRefusesUnknownValues(t *testing.T) {
	s := New(Config{Runs: t.TempDir(), Loopback: true, Starter: starter(t, "true")})
	for body, want := range map[string]string{
		"scenario=--binary":        `scenario "--binary" is not available; use one of default, everything`,
		"system=etcd;reboot":       "invalid semicolon",
		"seed=-1":                  `seed "-1" is not a whole number`,
		"seed=7+--binary%3D/bin/x": "is not a whole number",
	} {
		if code, said := post(t, s, "/run", body, form); code != 400 || !strings.Contains(said, want) {
			t.Errorf("for the form %s, the server replied with the status %d and the text %q; want 400 and a text that contains %q", body, code, said, want)
		}
	}
}

// awaitPage returns the page of the run as soon as it contains the text `want`.
func awaitPage(t *testing.T, s *Server, want string) string {
	t.Helper()
	deadline := time.After(20 * time.Second)
	for {
		page := get(s, "/run").Body.String()
		if strings.Contains(page, want) {
			return page
		}
		select {
		case <-deadline:
			t.Fatalf("after 20 s, the page of the run does not contain %q: %s", want, page)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func get(s *Server, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost:8090"+path, nil))
	return w
}

func TestThePageShowsAndStopsTheCurrentRun(t *testing.T) {
	starter := starter(t, "sh", "-c", `trap 'echo healed; exit 0' TERM; echo "started $*"; while :; do sleep .05; done`, "run")
	s := New(Config{Runs: t.TempDir(), Loopback: true, Starter: starter})
	if code, said := post(t, s, "/run", "scenario=everything&system=etcd&backend=auto&seed=7", form); code != 303 {
		t.Fatalf("the request to start a run returned %d %q, want 303", code, said)
	}
	awaitPage(t, s, "started everything --system etcd --seed 7") // without --backend, which has its default value
	if code, said := post(t, s, "/run", "", form); code != 409 || !strings.Contains(said, "another run is in progress") {
		t.Errorf("a second run must be refused while the first one runs; got %d %q", code, said)
	}
	post(t, s, "/stop", "", form)
	awaitPage(t, s, "healed")
	awaitPage(t, s, "Run finished")
}

func TestARunGetsOnlyOneSignalWhenTheUserStopsItTwice(t *testing.T) {
	judged := filepath.Join(t.TempDir(), "judged")
	starter := starter(t, "sh", "-c", `trap 'echo signal' TERM; echo started; while [ ! -e "$0" ]; do sleep .05; done; echo ended`, judged)
	s := New(Config{Runs: t.TempDir(), Loopback: true, Starter: starter})
	post(t, s, "/run", "", form)
	awaitPage(t, s, "started")
	if group, err := syscall.Getpgid(starter.Job().command.Process.Pid); err != nil || group == syscall.Getpgrp() {
		t.Errorf("the run is in the process group %d of the server (%v), so Ctrl-C would send it another signal", group, err)
	}
	post(t, s, "/stop", "", form)
	if page := awaitPage(t, s, "signal"); strings.Contains(page, "Stop the run") || !strings.Contains(page, "Stopping") {
		t.Errorf("want a page that says Stopping and has no button to stop the run again, got %s", page)
	}
	post(t, s, "/stop", "", form)
	put(t, judged, "")
	awaitPage(t, s, "Run finished")
	if got := starter.Job().Output(); got != "started\nsignal\nended\n" {
		t.Errorf("the run printed %q, want exactly one signal", got)
	}
}

func TestThePageLinksOnlyToTheReportOfItsOwnRun(t *testing.T) {
	for said, want := range map[string]string{
		"report  runs/own/report.html\nrepeat  raftlab run": `href="/runs/own/report.html"`,
		"the test could not begin":                          "",
	} {
		runs := t.TempDir()
		// During the run, a run in a terminal updates the link runs/latest.
		s := New(Config{Runs: runs, Loopback: true, Starter: starter(t, "sh", "-c", `ln -s other "$0/latest"; echo "$1"`, runs, said)})
		post(t, s, "/run", "", form)
		page := awaitPage(t, s, "Run finished")
		if !strings.Contains(page, want) || strings.Contains(page, "Open the report") != (want != "") {
			t.Errorf("after the output %q, want the link %q, got %s", said, want, page)
		}
	}
}
