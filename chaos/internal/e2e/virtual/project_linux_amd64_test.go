package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// joiningStore has its data in one node, which needs 5 s to start. Any other node joins it once, or else stays a store of its own.
const joiningStore = `package main

import (
	"flag"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"time"
)

func main() {
	join := flag.String("join", "", "")
	flag.Parse()
	if *join == "" {
		time.Sleep(5 * time.Second)
	} else if _, err := http.Get("http://" + *join); err == nil {
		panic(http.ListenAndServe(":80", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: *join})))
	}
	var data sync.Map
	panic(http.ListenAndServe(":80", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if value, found := data.Load(r.URL.Path); r.Method == "PUT" {
			data.Store(r.URL.Path, body)
		} else if found {
			w.Write(value.([]byte))
		} else {
			w.WriteHeader(404)
		}
	})))
}
`

// joiningProject returns a folder that init has prepared, and what init has said. The service `copy` gets the further fields.
func joiningProject(t *testing.T, fields string) (dir, said string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module example.com/store\n\ngo 1.27.0\n", "main.go": joiningStore, "quiet.txt": "end 1s\n",
		"Dockerfile": "FROM alpine\nEXPOSE 80\nCMD ./store -join $FIRST\n",
		"compose.yaml": "services:\n  first: {build: ., command: [./store], healthcheck: {test: 'true', interval: 1s}}\n" +
			"  copy: {build: ., scale: 2, environment: {FIRST: first}, " + fields + "}\n  grafana: {image: grafana/grafana}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got := e2e.Invoke(t, "init", dir, "--write-only", "--language", "go", "--nodes", "first, copy")
	if got.Code != verdict.ExitPass {
		t.Fatalf("init has the exit code %d: %s%s", got.Code, got.Stdout, got.Stderr)
	}
	return dir, got.Stdout
}

func TestInitListsAllObstaclesToVirtualTime(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	_, said := joiningProject(t, "tmpfs: /data, external_links: [a]")
	for _, want := range []string{"copy: a service in `go` does not have tmpfs", "copy: virtual time does not have external_links",
		"aren't nodes: grafana"} {
		if !strings.Contains(said, want) {
			t.Errorf("init did not say %q:\n%s", want, said)
		}
	}
}

func TestReplicasInVirtualTimeWaitOnlyIfTheyDependOnAHealthyNode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for fields, c := range map[string]struct {
		code int
		want string
	}{
		"depends_on: {first: {condition: service_healthy}}": {verdict.ExitPass, "aren't nodes: grafana"},
		"":                        {verdict.ExitFail, "copy-2 runs: ./store -join first"},
		"command: [./store, -no]": {verdict.ExitEnvironment, "copy-2 runs: ./store -no"},
	} {
		dir, _ := joiningProject(t, fields)
		got := e2e.Invoke(t, "run", "--system", dir, "--backend", "virtual", "--seed", "1", "--functions", "get,put", "--rate", "30",
			"--schedule", filepath.Join(dir, "quiet.txt"), "--out", t.TempDir())
		if said := strings.Join(strings.Fields(got.Stdout+got.Stderr), " "); got.Code != c.code || !strings.Contains(said, c.want) {
			t.Errorf("seed 1 with %q: exit code %d, want %d and %q:\n%s%s", fields, got.Code, c.code, c.want, got.Stdout, got.Stderr)
		}
	}
}
