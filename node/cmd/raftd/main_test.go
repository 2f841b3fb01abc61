package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/testenv"
)

// compile builds raftd on its first call, and returns the path of the binary.
var compile func() (string, error)

// program returns the path of the raftd binary. It makes the test a long one.
func program(t *testing.T) string {
	t.Helper()
	testenv.Long(t)
	path, err := compile()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "raftd")
	if err == nil {
		err = os.Chmod(dir, 0o755) // one test runs the program as another user
	}
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)

	path := filepath.Join(dir, "raftd")
	build := testenv.Build(path, ".")
	build.Env = os.Environ() // tests change the environment and the working directory
	build.Dir, _ = os.Getwd()
	compile = sync.OnceValues(func() (string, error) {
		if out, err := build.CombinedOutput(); err != nil {
			return "", fmt.Errorf("go build: %w\n%s", err, out)
		}
		return path, nil
	})

	lastPort.Store(12000 + rand.Int32N(15000))
	m.Run()
}

// If raftd cannot start, it must print one line on stderr, return the correct exit code and create no files.
func TestBadInputGetsOneClearError(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	first := start(t, "", t.TempDir())
	other := start(t, "", t.TempDir())
	joined := start(t, "", t.TempDir(), "--join", first.address)
	joined.kill()
	foreign := t.TempDir()
	if err := os.WriteFile(filepath.Join(foreign, "letter.txt"), []byte("dear"), 0o644); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(foreign, "letter.txt")
	readOnly := t.TempDir()
	if err := os.Chmod(readOnly, 0o500); err != nil {
		t.Fatal(err)
	}
	fresh := func() string { return filepath.Join(t.TempDir(), "new") }
	free := freeAddress(t)
	notReady := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		io.WriteString(w, "[-]leader failed: none known\n[+]disk ok\nnot ready\n")
	}))
	defer notReady.Close()

	for name, c := range map[string]struct {
		args []string
		code int
		says string
		data string // if not empty, the test checks that raftd has not created the directory in --data
	}{
		"unknown flag":                 {[]string{"--colour", "red"}, 64, "unknown flag: --colour", ""},
		"unknown command":              {[]string{"dance"}, 64, `unknown command "dance"`, ""},
		"unexpected argument":          {[]string{"--port", "8000", "now"}, 64, `unexpected argument "now"`, ""},
		"port not a number":            {[]string{"--port", "http"}, 64, `invalid value "http" for --port`, ""},
		"port out of range":            {[]string{"--port", "70000"}, 64, "--port 70000 must be between 1 and 65535", ""},
		"address without a host":       {[]string{"--listen", "0.0.0.0:8000"}, 64, "--advertise", ""},
		"advertised port is a word":    {[]string{"--advertise", "n1:http"}, 64, "1 to 65535", ""},
		"advertised host is invalid":   {[]string{"--advertise", "n1/x:8000"}, 64, "is not allowed in a host name", ""},
		"duration without a unit":      {[]string{"--join-timeout", "5"}, 64, `invalid value "5" for --join-timeout: must be a duration such as 500ms or 2s`, ""},
		"bool with another value":      {[]string{"--bootstrap=maybe"}, 64, `invalid value "maybe" for --bootstrap: must be true or false`, ""},
		"negative snapshot size":       {[]string{"--snapshot-bytes", "-1"}, 64, "--snapshot-bytes -1", ""},
		"health, timeout zero":         {[]string{"health", "--timeout", "0s"}, 64, "must be positive", ""},
		"port for profiles is invalid": {[]string{"--listen", free, "--data", fresh(), "--pprof", "127.0.0.1:99999"}, 1, "--pprof", "data"},
		"join without port":            {[]string{"--join", "n1"}, 64, `--join "n1" must be host:port: missing port`, ""},
		"join only itself":             {[]string{"--listen", free, "--data", fresh(), "--join", free}, 1, "lists only this node, and", "data"},
		"heartbeat too slow":           {[]string{"--heartbeat", "400ms"}, 64, "must be at least three times --heartbeat", ""},
		"bootstrap without join":       {[]string{"--bootstrap"}, 64, "--bootstrap-expect require --join", ""},
		"profiles not on loopback":     {[]string{"--pprof", "0.0.0.0:6060"}, 64, "must be a loopback host:port", ""},
		"certificate without a key":    {[]string{"--tls-cert", "x.pem"}, 64, "both --tls-cert and --tls-key", ""},
		"two places for data":          {[]string{"--data", "a", "--snapshot", "b"}, 64, "--data and --snapshot are mutually exclusive", ""},
		"two tokens":                   {[]string{"--token", "a", "--token-file", "b"}, 64, "are mutually exclusive", ""},
		"an empty token":               {[]string{"--token", ""}, 64, "--token is empty: give it a value, or remove the flag", ""},
		"missing token file":           {[]string{"--token-file", "/nowhere/token"}, 1, "--token-file", ""},
		"invalid --not-leader":         {[]string{"--not-leader", "ignore"}, 64, "forward or redirect", ""},
		"version with an argument":     {[]string{"version", "x"}, 64, `unexpected argument "x"`, ""},
		"invalid log level":            {[]string{"--log-level", "loud"}, 64, `invalid value "loud" for --log-level: minimum log level: debug, info, warn or error`, ""},
		"negative join timeout":        {[]string{"--join", "n1:1", "--join-timeout", "-1s"}, 64, "must be positive", ""},
		"invalid log format":           {[]string{"--log", "xml"}, 64, "text or json", ""},
		"port in use":                  {[]string{"--listen", first.address, "--data", fresh()}, 1, "port in use", "data"},
		"no node at --join":            {[]string{"--listen", free, "--data", fresh(), "--join", "127.0.0.1:1", "--join-timeout", "300ms"}, 1, "no cluster member responded", "data"},
		"join another cluster":         {[]string{"--listen", joined.address, "--data", joined.data, "--join", other.address}, 1, "but the data directory", ""},
		"data in use":                  {[]string{"--listen", free, "--data", first.data}, 1, "in use by another process", ""},
		"data with foreign files":      {[]string{"--listen", free, "--data", foreign}, 1, "contains files that are not a log", ""},
		"data is a file":               {[]string{"--listen", free, "--data", file}, 1, "not a directory", ""},
		"data not writable":            {[]string{"--listen", free, "--data", filepath.Join(readOnly, "x")}, 1, "permission denied", "data"},
		"unknown wal command":          {[]string{"wal", "mend", foreign}, 64, "raftd wal dump DIR", ""},
		"wal without a log":            {[]string{"wal", "verify", foreign}, 1, "", ""},
		"health without a node":        {[]string{"health", "--url", "http://127.0.0.1:1"}, 1, "connection refused", ""},
		"health of an unready node":    {[]string{"health", "--ready", "--url", notReady.URL}, 1, "not ready: leader failed: none known", ""},
		"health, unknown flag":         {[]string{"health", "--deep"}, 64, "unknown flag: --deep", ""},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			cmd := exec.CommandContext(ctx, program(t), c.args...)
			cmd.Dir = t.TempDir()
			if name == "data not writable" && os.Getuid() == 0 {
				cmd.Dir = "/" // user 65534 cannot enter the temporary directory of the test
				cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
			}
			var stderr bytes.Buffer
			cmd.Stderr = &stderr
			err := cmd.Run()
			var exit *exec.ExitError
			if !errors.As(err, &exit) || exit.ExitCode() != c.code {
				t.Fatalf("raftd exited with %v, want exit code %d\n%s", err, c.code, stderr.String())
			}
			said := strings.TrimSpace(stderr.String())
			if strings.Count(said, "\n") > 0 || !strings.HasPrefix(said, "raftd: ") || !strings.Contains(said, c.says) {
				t.Errorf("raftd printed %q, want one line that starts with \"raftd: \" and contains %q", said, c.says)
			}
			if strings.Contains(said, "goroutine ") {
				t.Errorf("raftd printed a stack trace: %s", said)
			}
			if c.data != "" {
				for i, a := range c.args {
					if a == "--data" {
						if _, err := os.Stat(c.args[i+1]); err == nil {
							t.Errorf("raftd failed, but created the data directory %s", c.args[i+1])
						}
					}
				}
			}
		})
	}
	other.ask(404, "GET", "/k", "") // the running node must still answer
}

func TestAcknowledgedWritesSurviveSIGKILL(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 3)
	for round := range 3 {
		for i, m := range nodes {
			m.put(fmt.Sprint("k", i), fmt.Sprint(i, round))
		}
		for _, m := range nodes {
			m.kill()
		}
		for i, m := range nodes {
			nodes[i] = launch(t, m.address, m.data)
		}
		for i, m := range nodes {
			m.awaitReady()
			next := (i + 1) % 3
			m.expect(fmt.Sprint("k", next), fmt.Sprint(next, round))
		}
	}
	for _, m := range nodes {
		m.stop()
	}
}

// The node that started the cluster loses its data directory. The restarted node must not start a second cluster at its old
// address, and the other nodes must still be able to restart.
func TestTheClusterSurvivesTheLostDiskOfItsFirstNode(t *testing.T) {
	t.Parallel()
	a, b, c := freeAddress(t), freeAddress(t), freeAddress(t)
	founder := launch(t, a, t.TempDir(), "--join", b+","+c, "--bootstrap")
	second := launch(t, b, t.TempDir(), "--join", a)
	third := launch(t, c, t.TempDir(), "--join", a)
	for _, m := range []*member{founder, second, third} {
		m.awaitReady()
	}
	founder.put("k", "v")
	founder.kill()
	out, err := command(t, "--listen", a, "--data", "new", "--join", b+","+c, "--bootstrap")
	if err == nil || !strings.Contains(out, "remove the old member first") {
		t.Fatalf("after the loss of its data, the first node must not join again, but raftd exited with %v and printed\n%s", err, out)
	}
	third.kill()
	third = start(t, c, third.data, "--join", a)
	await(t, func() string { // the second node may step down first, because it was alone for a moment
		if status, reply := third.request("PUT", "/k2", "v2"); status != 200 {
			return reply
		}
		return ""
	})
	second.expect("k", "v")
}

// A node stops while it joins a cluster. The cluster may already have added the node, so the node must not start a cluster
// of its own.
func TestANodeThatStoppedWhileJoiningDoesNotStartACluster(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 2)
	nodes[1].kill() // without a majority, the cluster cannot add the third node
	joiner := launch(t, "", t.TempDir(), "--join", nodes[0].address)
	await(t, func() string {
		if logs, err := filepath.Glob(filepath.Join(joiner.data, "*.wal")); err != nil || len(logs) == 0 {
			return "the joining node created no data directory"
		}
		return ""
	})
	joiner.kill()
	out, err := command(t, "--listen", joiner.address, "--data", joiner.data)
	if err == nil || !strings.Contains(out, "about to join a cluster") {
		t.Fatalf("a node that stopped while joining must not start without --join, but raftd exited with %v and printed\n%s", err, out)
	}
}

// The routes for other nodes must answer an invalid request with a JSON error.
func TestRefusedStreamsGetAJSONError(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())
	for _, c := range []struct {
		status             int
		method, path, says string
	}{
		{http.StatusUpgradeRequired, "GET", "/__pyraft/stream", "this node supports the protocol raftlab-peer/1"},
		{http.StatusBadRequest, "POST", "/__pyraft/snapshot/stream", "header Raftlab-From must be a hexadecimal id"},
	} {
		var body struct {
			Error, Message string
			Definite       bool
			RequestID      string `json:"request_id"`
		}
		text := m.ask(c.status, c.method, c.path, "x")
		if err := json.Unmarshal([]byte(text), &body); err != nil || body.Error != "stream_refused" || !body.Definite || body.RequestID == "" || !strings.Contains(body.Message, c.says) {
			t.Errorf("%s %s: got the reply %s (JSON error %v), want the error stream_refused with a message that contains %q", c.method, c.path, text, err, c.says)
		}
	}
}

func TestThePageOfEachNodeMarksOnlyTheDeadMember(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 3)
	nodes[2].kill()

	for _, n := range nodes[:2] {
		await(t, func() string {
			_, page := n.request("GET", "/", "")
			_, rest, _ := strings.Cut(page, " at "+nodes[2].address)
			state, _, _ := strings.Cut(rest, "\n")
			if !strings.Contains(state, "unreachable") || strings.Count(page, "unreachable") != 1 {
				return "only " + nodes[2].address + " must be unreachable:\n" + page
			}
			return ""
		})
	}
}
