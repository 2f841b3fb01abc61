package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness"
	"raftlab/internal/host/scratch"
	"raftlab/internal/testenv"
)

// fakeDocker returns the environment for a Docker engine that sends fixed replies. The keys of the map are the ends of request
// paths, or paths with a part of the query. All other lists are empty, and all other objects are missing.
func fakeDocker(t *testing.T, replies map[string]string) []string {
	t.Helper()
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Api-Version", "1.41")
		w.Header().Set("Content-Type", "application/json")
		for request, reply := range replies {
			path, query, _ := strings.Cut(request, "?")
			if strings.HasSuffix(r.URL.Path, path) && strings.Contains(r.URL.Query().Get("filters"), query) {
				fmt.Fprint(w, reply)
				return
			}
		}
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/_ping"):
		case strings.HasSuffix(path, "/volumes"):
			fmt.Fprint(w, "{}")
		case strings.HasSuffix(path, "/containers/json"), strings.HasSuffix(path, "/networks"), strings.HasSuffix(path, "/images/json"):
			fmt.Fprint(w, "[]")
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"message": "not found"}`)
		}
	}))
	t.Cleanup(engine.Close)
	return []string{"DOCKER_HOST=tcp://" + engine.Listener.Addr().String(), "TMPDIR=" + t.TempDir()}
}

// noteFault creates a journal with one open fault.
func noteFault(t *testing.T, backend string, kind fault.Kind, node string, path ...string) (journal string) {
	t.Helper()
	journal = filepath.Join(path...)
	if err := os.MkdirAll(filepath.Dir(journal), 0o700); err != nil {
		t.Fatal(err)
	}
	record := fault.Record{Fault: fault.Fault{Kind: kind, Target: fault.Target(node)}, Nodes: []string{node}}
	if err := fault.NoteIntent(journal, fault.JournalEntry{Record: record, Backend: backend}); err != nil {
		t.Fatal(err)
	}
	return journal
}

func wantOpen(t *testing.T, journal string, want int) {
	t.Helper()
	if open, err := fault.Unfinished(journal); err != nil || len(open) != want {
		t.Errorf("%s lists %d open faults (error %v), want %d", journal, len(open), err, want)
	}
}

func TestCleanContinuesAfterAManualFaultThatItCannotHeal(t *testing.T) {
	out := t.TempDir()
	removed := noteFault(t, "docker", fault.Crash, "n5", out, "by-hand", "demo.jsonl") // the project has no node n5
	paused := noteFault(t, "docker", fault.Pause, "n1", out, "by-hand", "busy.jsonl")  // the engine cannot resume n1
	process := noteFault(t, "process", fault.Pause, "n1", out, "20260101-000000-default-1", fault.JournalName)
	docker := fakeDocker(t, map[string]string{
		"/images/raftlab/node:lab/json":               `{"Id": "image"}`,
		"/containers/json?com.docker.compose.project": `[{"Id": "c1", "Labels": {"com.docker.compose.service": "n1"}}]`,
		"/containers/c1/json": `{"Id": "c1", "Config": {"ExposedPorts": {"8000/tcp": {}}}, "HostConfig": {},
			"State": {"Running": true, "Paused": true, "StartedAt": "2026-01-01T00:00:00Z"}}`,
	})
	got := invoke(t, docker, "clean", "--out", out)
	if got.code == verdict.ExitPass || !strings.Contains(got.stderr, "busy: docker: resume n1") || !strings.Contains(got.stdout, "demo: healed 1 fault") {
		t.Errorf("raftlab clean: exit code %d, want an error for the project busy, and the project demo healed:\n%s%s", got.code, got.stdout, got.stderr)
	}
	wantOpen(t, removed, 0)
	wantOpen(t, paused, 1)
	wantOpen(t, process, 0)
}

func TestCleanOfOneRunResumesNodesThatWerePausedByHand(t *testing.T) {
	out := t.TempDir()
	paused := noteFault(t, "docker", fault.Pause, "n1", out, "by-hand", "demo.jsonl")
	other := noteFault(t, "docker", fault.Pause, "n1", out, "by-hand", "other.jsonl")
	docker := fakeDocker(t, map[string]string{
		"/images/raftlab/node:lab/json":               `{"Id": "image"}`,
		"/containers/json?com.docker.compose.project": `[{"Id": "c1", "Labels": {"com.docker.compose.service": "n1"}}]`,
		"/containers/c1/json": `{"Id": "c1", "Config": {"ExposedPorts": {"8000/tcp": {}}}, "HostConfig": {},
			"State": {"Running": true, "Paused": true, "StartedAt": "2026-01-01T00:00:00Z"}}`,
		"/containers/c1/unpause": "",
	})
	clean := func(run string, open int) {
		t.Helper()
		if got := invoke(t, docker, "clean", "--out", out, "--run", run); got.code != verdict.ExitPass {
			t.Errorf("raftlab clean: exit code %d, want 0:\n%s%s", got.code, got.stdout, got.stderr)
		}
		wantOpen(t, paused, 0)
		wantOpen(t, other, open)
	}
	clean("by-hand-demo", 1)
	clean(filepath.Join(out, "by-hand"), 0)
}

func TestCleanRefusesARunThatDoesNotExist(t *testing.T) {
	testenv.Long(t)
	docker, out, name := fakeDocker(t, nil), t.TempDir(), "20260101-000000-default-1"
	dir, table := filepath.Join(out, name), filepath.Join(out, "table.md")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.Symlink(name, filepath.Join(out, "latest")), os.WriteFile(table, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for run, want := range map[string]int{
		dir: verdict.ExitPass, name: verdict.ExitPass, harness.RunID(dir): verdict.ExitPass, "latest": verdict.ExitPass,
		"nope": verdict.ExitUsage, table: verdict.ExitUsage, out: verdict.ExitUsage,
	} {
		got := invoke(t, docker, "clean", "--out", out, "--run", run)
		if got.code != want || strings.Contains(got.stderr, "--run "+run+": there is no such run") != (want == verdict.ExitUsage) {
			t.Errorf("raftlab clean --run %s: exit code %d, want %d:\n%s%s", run, got.code, want, got.stdout, got.stderr)
		}
	}
	for _, link := range []string{filepath.Join(out, "latest"), filepath.Join(out, "latest") + "/"} {
		if id, _ := saved.RunID(out, link); id != harness.RunID(dir) {
			t.Errorf("the link %s has the id %s, want the id of its run: %s", link, id, harness.RunID(dir))
		}
	}
}

// The containers of an active run must stay, because the run needs them to heal its faults.
func TestCleanOfAnActiveRunIsRefused(t *testing.T) {
	docker := fakeDocker(t, map[string]string{
		"/volumes?raftlab.run": fmt.Sprintf(`{"Volumes": [{"Name": "record", "Labels": {"raftlab.run": "busy", "raftlab.owner": %q}}]}`, scratch.Owner()),
		"/volumes/record":      "",
	})
	want := fmt.Sprintf("run busy is active (process %d); wait for it to finish\n", os.Getpid())
	got := invoke(t, docker, "clean", "--out", t.TempDir(), "--run", "busy")
	if got.code != verdict.ExitEnvironment || got.stderr != "raftlab: "+want || strings.Contains(got.stdout, "removed") {
		t.Errorf("raftlab clean --run busy: exit code %d, want %d, nothing removed and the error %q:\n%s%s", got.code, verdict.ExitEnvironment, want, got.stdout, got.stderr)
	}
	if got := invoke(t, docker, "clean", "--out", t.TempDir()); !strings.HasSuffix(got.stdout, want) {
		t.Errorf("raftlab clean: want the line %q:\n%s%s", want, got.stdout, got.stderr)
	}
}

func TestFaultHealFailsAndSaysHowIfARunMayStillTestTheProject(t *testing.T) {
	docker := fakeDocker(t, map[string]string{
		"/images/raftlab/node:lab/json": `{"Id": "image"}`,
		"/containers/json?compose.project=shop": `[{"Id": "c1", "State": "running",
			"Labels": {"com.docker.compose.project": "shop", "com.docker.compose.service": "n1"}}]`,
		"/containers/c1/json":           `{"Id": "c1", "HostConfig": {}, "Config": {}, "State": {"Running": true, "StartedAt": "2026-01-01T00:00:00Z"}}`,
		"/volumes?raftlab.project=shop": `{"Volumes": [{"Name": "record", "Labels": {"raftlab.run": "far", "raftlab.owner": "another machine"}}]}`,
	})
	got := invoke(t, docker, "fault", "heal", "--project", "shop", "--out", t.TempDir())
	if got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, "clean --run far") {
		t.Errorf("raftlab fault heal: exit code %d, want %d and the command that heals:\n%s%s", got.code, verdict.ExitEnvironment, got.stdout, got.stderr)
	}
}

func TestCleanFailsIfItCannotReachTheProjectOfAManualFault(t *testing.T) {
	out := t.TempDir()
	journal := noteFault(t, "docker", fault.Partition, "n1", out, "by-hand", "demo.jsonl")
	got := invoke(t, []string{"DOCKER_HOST=unix:///nonexistent/docker.sock"}, "clean", "--out", out)
	if got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, "demo: 1 fault not healed: docker: no Docker daemon responded") {
		t.Errorf("raftlab clean without Docker: exit code %d, want %d and an error that names the project:\n%s%s", got.code, verdict.ExitEnvironment, got.stdout, got.stderr)
	}
	wantOpen(t, journal, 1)
	image := map[string]string{"/images/raftlab/node:lab/json": `{"Id": "image"}`}
	if got = invoke(t, fakeDocker(t, image), "clean", "--out", out); got.code != verdict.ExitPass || !strings.Contains(got.stdout, "demo: the project no longer exists") {
		t.Errorf("raftlab clean after the removal of the project: exit code %d, want 0:\n%s%s", got.code, got.stdout, got.stderr)
	}
	wantOpen(t, journal, 0)
}

func TestCleanLeavesFaultsOpenIfTheAgentImageIsMissing(t *testing.T) {
	out := t.TempDir()
	dir := filepath.Join(out, "20260101-000000-default-1")
	journal := noteFault(t, "compose", fault.Partition, "db1", dir, fault.JournalName)
	ended := exec.Command("true")
	if err := ended.Run(); err != nil {
		t.Fatal(err)
	}
	owner := strings.TrimSuffix(scratch.Owner(), fmt.Sprint(os.Getpid())) + fmt.Sprint(ended.Process.Pid)
	record := fmt.Sprintf(`{"Name": "record", "Labels": {"raftlab.run": %q, "raftlab.owner": %q, "raftlab.project": "shop", "raftlab.agent-image": "missing"}}`,
		harness.RunID(dir), owner)
	docker := fakeDocker(t, map[string]string{
		"/volumes?raftlab.run":                                `{"Volumes": [` + record + `]}`,
		"/volumes/raftlab-" + harness.RunID(dir) + "-project": record,
	})
	got := invoke(t, docker, "clean", "--out", out)
	if got.code == verdict.ExitPass || !strings.Contains(got.stderr, "missing") || strings.Contains(got.stdout, "no longer exist") {
		t.Errorf("raftlab clean: exit code %d, want an error that names the missing image:\n%s%s", got.code, got.stdout, got.stderr)
	}
	wantOpen(t, journal, 1)
}

// The compose project shop has the nodes db1 and db2, and the service web, which has no port.
func TestARunWithAWrongProjectIsRefusedAndLeavesNoDirectory(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	node := `"State": {"Running": true, "StartedAt": "2026-01-01T00:00:00Z"}, "HostConfig": {"PortBindings": {%s}}, "Config": {}}`
	const port = `"7000/tcp": [{"HostPort": "7000"}]`
	docker := fakeDocker(t, map[string]string{
		"/images/raftlab/node:lab/json": `{"Id": "image"}`,
		"/images/agent/json":            `{"Id": "image"}`,
		"/containers/json?com.docker.compose.project=shop": `[{"Id": "c1", "Labels": {"com.docker.compose.service": "db1"}},
			{"Id": "c2", "Labels": {"com.docker.compose.service": "db2"}}, {"Id": "c3", "Labels": {"com.docker.compose.service": "web"}}]`,
		"/containers/json?com.docker.compose.project=busy": `[{"Id": "c1", "Labels": {"com.docker.compose.service": "db1"}}]`,
		"/containers/json?com.docker.compose.project=cut":  `[{"Id": "c1", "Labels": {"com.docker.compose.service": "db1"}}]`,
		"/containers/json?\"raftlab.run\":true":            `[{"Id": "a1", "Labels": {"raftlab.run": "by-hand-cut", "raftlab.role": "agent"}}]`,
		"/containers/c1/json":                              `{"Id": "c1", ` + fmt.Sprintf(node, port),
		"/containers/c2/json":                              `{"Id": "c2", ` + fmt.Sprintf(node, port),
		"/containers/c3/json":                              `{"Id": "c3", ` + fmt.Sprintf(node, ""),
		"/volumes?raftlab.project=busy":                    fmt.Sprintf(`{"Volumes": [{"Name": "record", "Labels": {"raftlab.run": "other-run", "raftlab.owner": %q}}]}`, scratch.Owner()),
	})
	docker = append(docker, "RAFTLAB_IMAGE=agent") // or the lab would build its own

	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"--project shop", "it neither publishes nor exposes a port; select the client port with --port; if web is not a node, list the nodes with --nodes", verdict.ExitUsage},
		{"--project shop --nodes db1,db1,db2", "--nodes db1,db1,db2 names db1 twice", verdict.ExitUsage},
		{"--project shop --nodes db1,db2 --port 9999", "db1: invalid option: --port 9999 is not one of its ports [7000]", verdict.ExitUsage},
		{"--project shop --nodes db1,db9", `service "db9" is not in the compose project shop`, verdict.ExitUsage},
		{"--project shp", `the compose project "shp" has no containers`, verdict.ExitUsage},
		{"--project busy", fmt.Sprintf("another run is using these nodes: run other-run is active (process %d); wait for it to finish\n", os.Getpid()), verdict.ExitEnvironment},
		{"--project cut", "manually injected faults are still active in the project cut; heal them first: raftlab fault heal --project cut", verdict.ExitEnvironment},
	} {
		out := t.TempDir()
		got := invoke(t, docker, append([]string{"run", "kill-leader", "--client", "cat", "--out", out}, strings.Fields(c.args)...)...)
		if got.code != c.code || !strings.Contains(got.stderr, c.want) || strings.Count(got.stderr, "\n") != 1 {
			t.Errorf("%s: exit code %d, want %d and one line with %q:\n%s%s", c.args, got.code, c.code, c.want, got.stdout, got.stderr)
		}
		if left, err := os.ReadDir(out); len(left) > 0 || err != nil {
			t.Errorf("%s: the refused run has left %v (error %v), want an empty directory", c.args, left, err)
		}
	}
	got := invoke(t, docker, "run", "kill-leader", "kill-all", "--project", "busy", "--client", "cat")
	if !strings.Contains(got.stdout, "ENVIRONMENT kill-leader, kill-all: the test could not start: docker: compose project busy") {
		t.Errorf("the table of the results does not contain the project busy:\n%s%s", got.stdout, got.stderr)
	}
	if got := invoke(t, docker, "fault", "pause", "db1", "--project", "busy"); got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, "other-run") {
		t.Errorf("raftlab fault pause: exit code %d, want %d and an error that names the run of this project:\n%s%s", got.code, verdict.ExitEnvironment, got.stdout, got.stderr)
	}
	if got := invoke(t, docker, "fault", "status", "--project", "shop"); got.code != verdict.ExitPass || !strings.Contains(got.stdout, "web   running") {
		t.Errorf("raftlab fault status: exit code %d, want %d and a row for web, although web has no port:\n%s%s", got.code, verdict.ExitPass, got.stdout, got.stderr)
	}
}
