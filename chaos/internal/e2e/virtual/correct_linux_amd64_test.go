package virtual

// This file hunts in correct systems, because finding every planted bug can't reveal a false FAIL. Each hunt must end with PASS.

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// ofExampleStore begins the x-raftlab section of a copy of the example store.
const ofExampleStore = `x-raftlab:
  go: ./server
  nodes: n1,n2,n3
  not-promised: damaged-files
  exits: input/output error|no space left on device
`

// httpField is the description in the tutorial, without its status.
const httpField = `  http:
    get: GET /kv/{key}
    put: PUT /kv/{key} {value}
    delete: DELETE /kv/{key}
    missing: 404
    not-executed: 503
`

const httpStatus = `    status: GET /status
    role: role
    term: term
`

const grpcField = `  grpc:
    proto: [server/kv.proto]
    get: 'KV/Get {"key":"{key}"}'
    put: 'KV/Put {"key":"{key}","value":"{value64}"}'
    delete: 'KV/Delete {"key":"{key}"}'
    cas: 'KV/CompareAndSwap {"key":"{key}","expected":"{expect64}","value":"{value64}"}'
    encoding: base64
    value: value
    confirmed: 'OK "result":"OK"'
    missing: NOT_FOUND
    mismatch: OK NO_MATCH
    follower: OK NOT_LEADER
    not-executed: [OK NOT_LEADER, OK NOT_EXECUTED]
    status: 'Admin/Status {}'
    role: role
    term: term
    applied: applied
`

// described replaces the x-raftlab section of a copy of the example store, and returns the copy's directory.
func described(t *testing.T, dir, field string) string {
	services, _, _ := strings.Cut(contentOf(t, filepath.Join(dir, "docker-compose.yml")), "x-raftlab:")
	e2e.WriteFiles(t, dir, map[string]string{"docker-compose.yml": services + ofExampleStore + field})
	return dir
}

// exampleStores has the correct example store, by the way in which the lab reaches it.
var exampleStores = map[string]func(*testing.T) string{
	"client": func(*testing.T) string { return storeWithClassicBugs },
	"http":   func(t *testing.T) string { return described(t, copiedStore(t), httpField+httpStatus) },
	"grpc":   func(t *testing.T) string { return described(t, storeWithGRPC(t), grpcField) },
}

// requireListToPass hunts through the list of scenarios, of which the system must pass at least this share.
func requireListToPass(t *testing.T, system string, shareMin float64) {
	code, said := withSeedOne(t, "hunt", "--system", system, "--until", "list", "--for", "1h", "--parallel", "1")
	counts := regexp.MustCompile(`finished the list: (\d+) of (\d+) scenarios passed`).FindStringSubmatch(said)
	if code != verdict.ExitPass || counts == nil {
		t.Fatalf("seed 1: got the exit code %d, want PASS and the list: %s", code, said)
	}

	passed, _ := strconv.ParseFloat(counts[1], 64)
	fit, _ := strconv.ParseFloat(counts[2], 64)
	if fit < 20 || passed < shareMin*fit {
		t.Errorf("seed 1: %s: %s", counts[0], said)
	}
}

// .ci/run executes this test by its name.
func TestTheCorrectExampleStorePassesItsWholeList(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for name, store := range exampleStores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requireListToPass(t, store(t), 0.8)
		})
	}
}

func TestRaftdPassesItsWholeList(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	requireListToPass(t, "raftd", 0.8)
}

func TestTheCorrectExampleStorePassesRandomFaults(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for name, store := range exampleStores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const faults = "partition,one-way,crash,pause,power-cut" // without chain, the hunt has no scenarios
			code, said := withSeedOne(t, "hunt", "--system", store(t), "--faults", faults, "--count", "15", "--for", "1h", "--parallel", "1")
			if code != verdict.ExitPass {
				t.Errorf("seed 1: got the exit code %d: %s", code, said)
			}
		})
	}
}

// These texts change the design of the example store. The first of each paragraph is the text that the others replace.
const (
	beforeHandler = "		defer cancel()\n\n		text, err := handle(ctx, r)"
	findsLeader   = `		defer cancel()
		n.mu.Lock()
		leaderID := n.leaderID
		n.mu.Unlock()
		belongsToLeader := leaderID != "" && leaderID != n.id && r.URL.Path != "/status"
`
	redirects = `		if belongsToLeader {
			http.Redirect(w, r, "http://"+leaderID+":8000"+r.URL.RequestURI(), http.StatusTemporaryRedirect)
			return
		}
		text, err := handle(ctx, r)`
	forwards = `		if belongsToLeader && r.Header.Get("Forwarded") == "" {
			forwarded, _ := http.NewRequestWithContext(ctx, r.Method, "http://"+leaderID+":8000"+r.URL.RequestURI(), r.Body)
			forwarded.Header.Set("Forwarded", "by="+n.id)
			reply, err := http.DefaultClient.Do(forwarded)
			var body []byte
			if err == nil {
				defer reply.Body.Close()
				body, err = io.ReadAll(reply.Body)
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusGatewayTimeout)
				return
			}
			w.WriteHeader(reply.StatusCode)
			w.Write(body)
			return
		}
		text, err := handle(ctx, r)`

	beforeRead      = "look func() error) error {\n"
	readsThroughLog = beforeRead + `	if err := n.write(ctx, Entry{Op: "noop"}); err != nil {
		return err
	}
`
)

func TestStoresWithUnusualButCorrectDesignsPassTheirLists(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	withRedirects := strings.Replace(httpField, "not-executed: 503", "not-executed: [503, 307]", 1)
	for name, design := range map[string]struct{ old, changed, field string }{
		"followers forward":        {beforeHandler, findsLeader + forwards, httpField + httpStatus},
		"followers redirect":       {beforeHandler, findsLeader + redirects, withRedirects + httpStatus},
		"reads go through the log": {beforeRead, readsThroughLog, httpField + httpStatus},
		"there is no status":       {`	n.route("GET /status", n.onStatus)`, "", httpField},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requireListToPass(t, described(t, changedStore(t, design.old, design.changed), design.field), 0.5)
		})
	}
}

func TestTheCorrectExampleApplicationPassesItsWholeList(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	hunt := []string{"hunt", e2e.ExampleProject(t, "", true), "--until", "list", "--for", "1h", "--parallel", "1", "--out", t.TempDir()}
	got := e2e.Invoke(t, append(hunt, inVirtualTime...)...)
	if got.Code != verdict.ExitPass {
		t.Errorf("seed 1: got the exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
}
