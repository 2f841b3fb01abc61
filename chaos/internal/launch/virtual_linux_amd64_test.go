package launch

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"raftlab/internal/overlay"
)

func goFolder(t *testing.T, lab, services string) string {
	dir := t.TempDir()
	for name, text := range map[string]string{"docker-compose.yml": "x-raftlab: {client: sh, " + lab + "}\nservices:\n" + services, "db.conf": "fast"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

const inGo = "go: ./cmd/mydb, go-client: ./cmd/client"

func TestTheServicesOfAFolderBecomeMachinesInVirtualTime(t *testing.T) {
	dir := goFolder(t, inGo+", environment: {SIZE: large}", `
  db1:
    image: mydb
    command: --name "db 1"
    environment: {SIZE: "${SIZE}"}
    expose: ["80"]
    volumes: [/data, "./db.conf:/etc/db.conf:ro"]
  db2: {image: mydb, command: [/bin/mydb, -v], ports: ["8081:81"], hostname: second, container_name: two, working_dir: /work}
`)
	want := []overlay.Machine{
		{Name: "db1", Aliases: []string{""}, Port: 80, Args: []string{"mydb", "--name", "db 1"}, Env: []string{"SIZE=large"}, Dirs: []string{"/data"}, Files: map[string][]byte{"/etc/db.conf": []byte("fast")}},
		{Name: "db2", Hostname: "second", Aliases: []string{"two"}, Port: 81, Args: []string{"/bin/mydb", "-v"}, WorkDir: "/work", Files: map[string][]byte{}},
	}
	p := planned(t, "no-faults --backend virtual --system "+dir)
	if diff := cmp.Diff(want, p.lab.Machines); diff != "" {
		t.Error(diff)
	}
	if again := p.Command(); !strings.HasSuffix(again, " --backend virtual") {
		t.Errorf("the command repeats what the folder says: %s", again)
	}
}

func TestAHuntKnowsTheNodesOfAFolderInVirtualTimeBeforeItsFirstRun(t *testing.T) {
	dir := goFolder(t, inGo+", port: 80", "  db1: {image: mydb}\n")
	if _, err := planned(t, "no-faults --backend virtual --system "+dir).Space(nil, "partition"); err == nil || !strings.Contains(err.Error(), "only 1 node") {
		t.Errorf("got %v", err)
	}
}

func TestVirtualTimeRefusesAFolderThatItCannotRun(t *testing.T) {
	for _, c := range []struct{ lab, service, want string }{
		{"port: 80", "", "name their main package"},
		{"go: .", "", "needs a client program in Go"},
		{inGo, "", "name the one for clients with --port"},
		{inGo + ", port: 80", "command: sh -c mydb", "no shell"},
		{inGo + ", port: 80", "tmpfs: /data", "does not have tmpfs"},
		{inGo + ", port: 80", "volumes: ['a:/data']", "a name of two letters"},
		{inGo + ", port: 80", "scale: 3", "no replicas"},
		{inGo + ", port: 80", "working_dir: ../data", "must be an absolute path"},
		{inGo + ", port: 80, date: tomorrow", "", "is not a day"},
		{inGo + ", port: 80, nodes: db1", "", "service db2 is not a node"},
	} {
		dir := goFolder(t, c.lab, "  db1: {image: mydb, "+c.service+"}\n  db2: {image: mydb}\n")
		if got := dryRun(t, "no-faults --backend virtual --system "+dir); !strings.Contains(got, c.want) {
			t.Errorf("with %s and %q, want %q, got: %s", c.lab, c.service, c.want, got)
		}
	}
}

func TestARunWithoutFsyncIsNotRepeatedWithFsync(t *testing.T) {
	p := planned(t, "no-faults --backend virtual --ignore-fsync")
	if again := p.Command(); !strings.Contains(again, " --ignore-fsync") {
		t.Errorf("the command is %s", again)
	}
	if _, err := p.Ordinary(); err == nil {
		t.Error("ordinary builds are offered")
	}
}

func TestAFolderForVirtualTimeStillRunsInContainers(t *testing.T) {
	dir := goFolder(t, inGo+", port: 80", "  db1: {image: mydb}\n")
	ordinary, err := planned(t, "no-faults --backend virtual --system "+dir).Ordinary()
	if err != nil || ordinary.Backend != "compose" || ordinary.Go != "" || ordinary.Compose != filepath.Join(dir, "docker-compose.yml") {
		t.Errorf("got %+v, %v", ordinary, err)
	}
	f := NewFlags()
	values := map[string]string{"compose": "x", "go": "."}
	if f.forBackend(values); values["compose"] == "" || values["go"] != "" {
		t.Errorf("without --backend, the folder sets %v", values)
	}
}

func TestAHuntInVirtualTimeLeavesARunningProjectAlone(t *testing.T) {
	p := planned(t, "no-faults --backend virtual --system "+goFolder(t, inGo+", port: 80", "  db1: {image: mydb}\n"))
	programs := t.TempDir()
	if err := os.WriteFile(filepath.Join(programs, "docker"), []byte("#!/bin/sh\necho db1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", programs)
	for _, runs := range []bool{false, true} {
		engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"State": {"Running": %v}, "Config": {"Labels": {"com.docker.compose.project": "mine"}}}`, runs)
		}))
		defer engine.Close()
		t.Setenv("DOCKER_HOST", "tcp://"+engine.Listener.Addr().String())
		if err := p.OrdinaryCopy(t.Context()); (err != nil) != runs || runs && !strings.Contains(err.Error(), "the project mine runs") {
			t.Errorf("the project runs: %v; got %v", runs, err)
		}
	}
}

func TestAHuntInVirtualTimeSaysThatOrdinaryBuildsLackAnEngine(t *testing.T) {
	p := planned(t, "no-faults --backend virtual --system "+goFolder(t, inGo+", port: 80", "  db1: {image: mydb}\n"))
	programs := t.TempDir()
	if err := os.WriteFile(filepath.Join(programs, "docker"), []byte("#!/bin/sh\n[ \"$2\" = version ] || { echo Traceback >&2; exit 1; }\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", programs)
	t.Setenv("DOCKER_HOST", "unix://"+filepath.Join(programs, "missing.sock"))
	if err := p.OrdinaryCopy(t.Context()); err == nil || strings.Contains(err.Error(), "Traceback") || !strings.Contains(err.Error(), "missing.sock") {
		t.Errorf("got %v", err)
	}
}
