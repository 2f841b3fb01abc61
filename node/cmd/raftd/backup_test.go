package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/testca"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
)

func mustRun(t *testing.T, args ...string) string {
	t.Helper()
	out, err := command(t, args...)
	if err != nil {
		t.Fatalf("raftd %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func TestABackupUnderLoadContainsEveryAcknowledgedWrite(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	var acknowledged atomic.Int64
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for i := 1; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			if status, _ := nodes[0].request("PUT", fmt.Sprint("/k", i), "v"); status == 200 {
				acknowledged.Store(int64(i))
			}
		}
	}()
	file := filepath.Join(t.TempDir(), "backup")
	var before int64
	for round := range 6 {
		before = acknowledged.Load()
		mustRun(t, "backup", "--from", "http://"+nodes[1+round%2].address, "--out", file, "--overwrite")
	}
	close(stop)
	<-stopped
	address, data := freeAddress(t), filepath.Join(t.TempDir(), "new")
	if out := mustRun(t, "restore", "--in", file, "--data", data, "--advertise", address); !strings.Contains(out, "--join "+address+", plus its usual flags; --bootstrap is ignored for this data") {
		t.Errorf("raftd restore does not say that the node must start with only its own address in --join:\n%s", out)
	}
	if out, err := command(t, "--listen", address, "--data", data, "--join", nodes[0].address); err == nil || !strings.Contains(out, "To keep the data in "+data+", list only nodes of cluster") {
		t.Errorf("with a node of the old cluster in --join, raftd exited with %v and printed %s, want an error that says when to delete the directory", err, out)
	}
	restored := start(t, address, data, "--join", address, "--bootstrap")
	for i := int64(1); i <= before; i++ {
		restored.expect(fmt.Sprint("k", i), "v")
	}
	joined := start(t, "", t.TempDir(), "--join", address)
	joined.put("more", "v")
	restored.expect("more", "v")
	if before == 0 {
		t.Error("no write was acknowledged before the last backup, so the test has checked nothing")
	}
}

// A client may send a write to the old cluster and its retry to the new cluster. The retry must not take effect again.
func TestIdempotencyKeysSurviveRestoreAndRecover(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	old := start(t, "", t.TempDir())
	old.ask(200, "PUT", "/k", "first", "Idempotency-Key", "once")
	old.put("k", "second")
	file := filepath.Join(t.TempDir(), "backup")
	mustRun(t, "backup", "--from", old.address, "--out", file)
	old.kill()

	address, data := freeAddress(t), filepath.Join(t.TempDir(), "new")
	mustRun(t, "restore", "--in", file, "--data", data, "--advertise", address)
	mustRun(t, "recover", "--data", old.data, "--advertise", old.address)
	for _, m := range []*member{start(t, address, data), start(t, old.address, old.data)} {
		m.ask(200, "PUT", "/k", "first", "Idempotency-Key", "once")
		m.expect("k", "second")
	}
}

// The old cluster goes on after the backup, and its clients keep the ETags of these writes.
func TestNoETagOfTheOldClusterFitsAValueThatWasWrittenAfterARestore(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	old := start(t, "", t.TempDir())
	file := filepath.Join(t.TempDir(), "backup")
	mustRun(t, "backup", "--from", old.address, "--out", file)
	for i := range 100 {
		old.put(fmt.Sprint("k", i), "v")
	}
	old.kill()
	address, data := freeAddress(t), filepath.Join(t.TempDir(), "new")
	mustRun(t, "restore", "--in", file, "--data", data, "--advertise", address)
	restored := start(t, address, data)
	restored.put("x", "new")
	for i := 1; i <= 102; i++ {
		restored.ask(412, "PUT", "/x", "old", "If-Match", fmt.Sprintf("%q", fmt.Sprint(i)))
	}
}

// The node receives the host name alias.example, as if an operator had added this name to /etc/hosts.
func TestABackupWorksWithAHostNameThatTheNodeDoesNotKnow(t *testing.T) {
	node := start(t, "", t.TempDir())
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Host, r.Out.Host = node.address, "alias.example"
	}})
	defer proxy.Close()
	t.Setenv("HTTP_PROXY", proxy.URL)
	mustRun(t, "backup", "--from", "http://alias.example", "--out", "x")
}

func TestAnErrorNamesTheProxyThatTheEnvironmentSets(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer proxy.Close()
	t.Setenv("HTTP_PROXY", proxy.URL)
	if out, err := command(t, "health", "--url", "http://alias.example"); err == nil || !strings.Contains(out, "through the proxy "+proxy.URL) {
		t.Errorf("raftd health exited with %v and printed %s, want an error that names the proxy", err, out)
	}
}

func TestABackupOfAClusterWithTLSNeedsItsCAAndToken(t *testing.T) {
	t.Parallel()
	ca := testca.New(t, time.Hour)
	secure := append(issue(t, ca), "--token", "open-sesame")
	url := secureCluster(t, 1, ca.File("ca"), secure)[0].url()
	mustRun(t, "backup", "--from", url, "--out", "x", "--tls-ca", ca.File("ca"), "--token", "open-sesame")
	mustRun(t, append([]string{"backup", "--from", url, "--out", "x"}, secure...)...) // raftd backup accepts the same TLS flags as a node
	for says, args := range map[string][]string{
		"pass the cluster's CA with --tls-ca": {"--from", url},
		"use https://":                        {"--from", strings.Replace(url, "https", "http", 1)},
		"set --token-file":                    {"--from", url, "--tls-ca", ca.File("ca")},
	} {
		if out, err := command(t, append([]string{"backup", "--out", "x"}, args...)...); err == nil || !strings.Contains(out, says) {
			t.Errorf("raftd backup exited with %v and printed %s, want an error that contains %q", err, out, says)
		}
	}
}

// In this test two of three nodes are lost. After the recovery, one of the lost nodes starts again with its old data.
func TestRecoverTurnsASurvivingNodeIntoANewCluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	for i := range 20 {
		nodes[0].put(fmt.Sprint("k", i), "v")
	}
	survivor, lost := nodes[2], nodes[1]
	survivor.expect("k19", "v") // this read returns only after the survivor has applied all writes
	for _, n := range nodes {
		n.kill()
	}
	out := mustRun(t, "recover", "--data", survivor.data, "--advertise", survivor.address)
	for _, want := range []string{"20 keys", nodes[0].address, lost.address} {
		if !strings.Contains(out, want) {
			t.Errorf("the output of raftd recover lacks %q:\n%s", want, out)
		}
	}
	survivor = start(t, survivor.address, survivor.data)
	survivor.put("new", "v")
	survivor.expect("k19", "v")
	old := launch(t, lost.address, lost.data)
	old.awaitRefusal("no_leader", "empty its data directory and start it with --join")
	old.kill()
	if err := os.RemoveAll(lost.data); err != nil {
		t.Fatal(err)
	}
	start(t, lost.address, lost.data, "--join", survivor.address).expect("k19", "v")
}

func TestADirectoryOfTheFirstVersionIsRecovered(t *testing.T) {
	t.Parallel()
	data := unpack(t, golden)
	if out := mustRun(t, "recover", "--data", data, "--advertise", goldenAddress); !strings.Contains(out, "29 keys") || !strings.Contains(out, goldenCluster) {
		t.Errorf("the output of raftd recover lacks the 29 keys or the id of the old cluster:\n%s", out)
	}
	m := start(t, "", data, "--advertise", goldenAddress)
	m.expect("key30", "value 30")
	m.ask(200, "PUT", "/key30", "value 30", "Idempotency-Key", "golden-30")
}

func TestBackupCommandsExplainBadInput(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	running := start(t, "", t.TempDir(), "--token", "open-sesame")
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	mustRun(t, "backup", "--from", running.address, "--token", "open-sesame", "--out", file("good"))
	good, err := os.ReadFile(file("good"))
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{"short": good[:len(good)-5], "letter": []byte("dear reader, this is no backup at all, whatever it is"), "empty": nil} {
		if err := os.WriteFile(file(name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	damaged := unpack(t, golden)
	if segments, err := filepath.Glob(filepath.Join(damaged, "*.wal")); err != nil || os.Truncate(segments[0], 300) != nil {
		t.Fatal(err)
	}
	excluded := unpack(t, golden)
	if starts, err := lineage.Open(vfs.OS{}, filepath.Join(excluded, wal.SnapshotDir), 1, 0, lineage.LogEnd{}); err != nil || starts.Refuse("it lacks entry 99") != nil {
		t.Fatal(err)
	}
	another := httptest.NewServer(http.NotFoundHandler())
	defer another.Close()
	data := file("new")
	to := []string{"--data", data, "--advertise", "127.0.0.1:8000"}
	with := func(args ...string) []string { return append(args, to...) }
	for name, c := range map[string]struct {
		args []string
		code int
		says string
	}{
		"no --from":                         {[]string{"backup", "--out", "x"}, 64, "raftd backup requires --nodes"},
		"no --out":                          {[]string{"backup", "--from", "n1:8000"}, 64, "raftd backup requires --out"},
		"unknown flag":                      {[]string{"backup", "--to", "x"}, 64, "unknown flag: --to"},
		"a URL that is not HTTP":            {[]string{"backup", "--from", "ftp://n1:8000", "--out", "x"}, 64, "must look like http://n1:8000"},
		"a URL of a key":                    {[]string{"backup", "--from", running.address + "/k", "--out", "x"}, 64, "must look like http://n1:8000"},
		"no node at --from":                 {[]string{"backup", "--from", "127.0.0.1:1", "--out", "x"}, 1, "connection refused"},
		"another program":                   {[]string{"backup", "--from", another.URL, "--out", "x"}, 1, "is not raftd"},
		"no token":                          {[]string{"backup", "--from", running.address, "--out", "x"}, 1, "set --token-file"},
		"a wrong token":                     {[]string{"backup", "--from", running.address, "--token", "open-barley", "--out", "x"}, 1, "the node rejected this token"},
		"no TLS":                            {[]string{"backup", "--from", "https://" + running.address, "--out", "x"}, 1, "use http://"},
		"backup to a directory":             {[]string{"backup", "--from", running.address, "--token", "open-sesame", "--out", dir, "--overwrite"}, 1, "is a directory; add a file name"},
		"the file exists":                   {[]string{"backup", "--from", running.address, "--token", "open-sesame", "--out", file("good")}, 1, "or pass --overwrite"},
		"no directory for --out":            {[]string{"backup", "--from", running.address, "--token", "open-sesame", "--out", file("no/x")}, 1, "no such file or directory"},
		"no --in":                           {with("restore"), 64, "raftd restore requires --in"},
		"no such backup":                    {with("restore", "--in", file("nothing")), 1, "no such file or directory"},
		"a truncated backup":                {with("restore", "--in", file("short")), 1, "is not a complete backup"},
		"a file that is no backup":          {with("restore", "--in", file("letter")), 1, "not a snapshot; use another backup"},
		"an empty file":                     {with("restore", "--in", file("empty")), 1, "is not a complete backup"},
		"restore into a used directory":     {[]string{"restore", "--in", file("good"), "--data", running.data, "--advertise", "n1:8000"}, 1, "restore into a new directory"},
		"address without a host":            {[]string{"restore", "--in", file("good"), "--data", data, "--advertise", "0.0.0.0:8000"}, 64, "--advertise"},
		"no --advertise":                    {[]string{"recover", "--data", data}, 64, "raftd recover requires --advertise"},
		"recover a missing directory":       {with("recover"), 1, "no log in this directory"},
		"recover a running node":            {[]string{"recover", "--data", running.data, "--advertise", "n1:8000"}, 1, "in use by another process; stop it"},
		"recover a directory without a log": {[]string{"recover", "--data", dir, "--advertise", "n1:8000"}, 1, "contains files that are not a log"},
		"recover a damaged log":             {[]string{"recover", "--data", damaged, "--advertise", "n1:8000"}, 1, "is damaged; recover from another node's directory"},
		"recover an older copy":             {[]string{"recover", "--data", excluded, "--advertise", "n1:8000"}, 1, "it lacks entry 99; use another member's directory"},
		"recover without --data":            {[]string{"recover", "--advertise", "n1:8000"}, 64, "raftd recover requires --data"},
		"recover with an argument":          {with("recover", "now"), 64, `unexpected argument "now"`},
	} {
		t.Run(name, func(t *testing.T) {
			out, err := command(t, c.args...)
			var exit *exec.ExitError
			if !errors.As(err, &exit) || exit.ExitCode() != c.code {
				t.Fatalf("raftd exited with %v, want exit code %d\n%s", err, c.code, out)
			}
			if said := strings.TrimSpace(out); strings.Contains(said, "\n") || !strings.HasPrefix(said, "raftd: ") || !strings.Contains(said, c.says) {
				t.Errorf("raftd printed %q, want one line that starts with \"raftd: \" and contains %q", said, c.says)
			}
			if _, err := os.Stat(data); err == nil {
				t.Error("the command failed but created a data directory")
			}
		})
	}
}

// The lost nodes had later entries, whose versions clients still use as fencing tokens.
func TestNoETagOfTheOldClusterFitsAValueThatWasWrittenAfterARecover(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	old := start(t, "", t.TempDir())
	old.stop()
	mustRun(t, "recover", "--data", old.data, "--advertise", old.address)
	recovered := start(t, old.address, old.data)
	recovered.put("x", "new")
	for i := 1; i <= 20; i++ {
		recovered.ask(412, "DELETE", "/x", "", "If-Match", fmt.Sprintf(`"%d"`, i))
	}
}
