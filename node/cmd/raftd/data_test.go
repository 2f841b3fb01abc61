package main

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
)

// asClient returns a command of raftd that finds the nodes in a variable.
func asClient(t *testing.T, nodes []*member, args ...string) *exec.Cmd {
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.address)
	}
	cmd := exec.CommandContext(t.Context(), program(t), args...)
	cmd.Env = append(os.Environ(), "RAFTD_NODES="+strings.Join(addresses, ","))
	return cmd
}

func TestTheCommandsForKeysPrintTheirResultsAndExitCodes(t *testing.T) {
	testenv.Long(t)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "read"), []byte("only-reads"), 0o600); err != nil {
		t.Fatal(err)
	}
	nodes := []*member{start(t, "", t.TempDir(), "--token", "open-sesame", "--read-token-file", filepath.Join(dir, "read"))}
	for _, c := range []struct {
		line, stdin    string
		code           int
		stdout, stderr string // patterns
	}{
		{line: "put a/1 -5 --timeout 1m"},
		{line: "get a/1", stdout: "-5"},
		{line: "put --ttl 1h a/2 - --json", stdin: "\xff\n", stdout: `\{"key":"a/2","version":\d+\}\n`},
		{line: "get --json a/2", stdout: `.*"base64":"/wo=","ttl_ms":3600000,"expires_in_ms":\d+\}\n`},
		{line: "put -- a/\x1b --json"},
		{line: "list a/", stdout: `"a/\\x1b"\na/1\na/2\n`},
		{line: "list a/1 --json", stdout: `\{"key":"a/1","version":\d+,"content_type":"text/plain","value":"-5"\}\n`},
		{line: "delete a/1"},
		{line: "get a/1", code: exitNoKey, stderr: "does not exist"},
		{line: "put a/1", code: exitUsage, stderr: "requires a VALUE"},
		{line: "put a/1 -", stdin: strings.Repeat("x", 1<<20+1), code: exitFailure, stderr: "value size limit"},
		{line: "put a/1 x --ttl 0s", code: exitUsage, stderr: "between 100ms and 8760h"},
		{line: "put a/1 -h", code: exitUsage, stderr: "put -- before"},
		{line: "put --help x", code: exitUsage, stderr: "put -- before"},
		{line: "put a/1 -rf", code: exitUsage, stderr: "put -- before"},
		{line: "lock -h -- true", code: exitUsage, stderr: "put -- before"},
		{line: "put -h", stdout: "(?s)Example:.*raftd put KEY VALUE.*"},
		{line: "get a b", code: exitUsage, stderr: "usage: raftd get KEY"},
		{line: "get a --token open-barley", code: exitFailure, stderr: "rejected this token"},
		{line: "put a b --token only-reads", code: exitFailure, stderr: "permission"},
		{line: "backup --out - --token only-reads --from " + nodes[0].address, code: exitFailure, stderr: "permission"},
		{line: "lock job true", code: exitUsage, stderr: "NAME -- COMMAND"},
		{line: "lock job -- no-such-program", code: 127, stderr: "no-such-program"},
		{line: "lock job -- cat", stdin: "text", stdout: "text"},
		{line: "lock job -- false", code: 1},
		{line: "lock job -- printenv RAFTD_LOCK_TOKEN", stdout: `[1-9]\d*\n`},
		{line: "lock job -- " + program(t) + " lock job --no-wait -- true", code: exitLocked, stderr: "is held"},
		{line: "list job/"},
		{line: "put a/0/x v"},
		{line: "put b v"},
		{line: "list a/ --delimiter /", stdout: `"a/\\x1b"\na/0/\na/2\n`},
		{line: "list --delimiter / --json", stdout: `\{"prefix":"a/"\}\n\{"key":"b",.*"value":"v"\}\n`},
		{line: "list --count --delimiter /", code: exitUsage, stderr: "combined with --delimiter"},
		{line: "delete", code: exitUsage, stderr: "usage: raftd delete KEY"},
		{line: "delete --prefix", code: exitUsage, stderr: "use --all"},
		{line: "delete --prefix ", code: exitUsage, stderr: "use --all"},
		{line: "delete --all a/", code: exitUsage, stderr: "no key or prefix"},
		{line: "delete --prefix=a/", code: exitUsage, stderr: "as in --prefix app/"},
		{line: "delete --prefix a/ --token only-reads", code: exitFailure, stderr: "permission"},
		{line: "list a/ --count", stdout: `3\n`},
		{line: "delete a/", code: exitFailure, stderr: "use --prefix a/"},
		{line: "delete a --json", code: exitFailure, stderr: "use --prefix a/"},
		{line: "delete a/*", code: exitFailure, stderr: "use --prefix a/"},
		{line: "delete --prefix a/*", code: exitFailure, stderr: "use --prefix a/"},
		{line: "put -- ab -", stdin: "other data"},
		{line: "get ab", stdout: "-"},
		{line: "put ab --", stdin: "other data", code: exitUsage, stderr: "missing VALUE after --"},
		{line: "delete ab --json", stdout: `\{"deleted":true,"key":"ab"\}\n`},
		{line: "put abc v"},
		{line: "delete ab --json", stdout: `\{"deleted":false,"key":"ab"\}\n`},
		{line: "lock abc -- " + program(t) + " delete --prefix abc", stdout: `1\n`, stderr: "lock keys were kept"},
		{line: "lock abc -- " + program(t) + " delete --prefix abc --json", stdout: `\{"deleted":0,"kept":1,"prefix":"abc"\}\n`, stderr: "lock keys were kept"},
		{line: "delete --prefix a/", stdout: `3\n`},
		{line: "delete --all --json", stdout: `\{"deleted":1,"prefix":""\}\n`},
	} {
		cmd := asClient(t, nodes, strings.Split(c.line, " ")...)
		var stdout, stderr bytes.Buffer
		cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = append(cmd.Env, "RAFTD_TOKEN=open-sesame"), strings.NewReader(c.stdin), &stdout, &stderr
		_ = cmd.Run()
		printed := regexp.MustCompile("^" + c.stdout + "$").Match(stdout.Bytes())
		said := strings.Contains(stderr.String(), c.stderr) && (c.stderr != "" || stderr.Len() == 0)
		if code := cmd.ProcessState.ExitCode(); code != c.code || !printed || !said {
			t.Errorf("raftd %s: got the code %d, %q and %q; want %d, %q and %q", c.line, code, &stdout, &stderr, c.code, c.stdout, c.stderr)
		}
	}
}

func TestAValueOutOfRangeIsRefusedAtOnceAndOnlyItsFlagIsNamed(t *testing.T) {
	const port, stays = ": the port must be a number from 1 to 65535", "; omit it for a permanent key"
	for line, want := range map[string]string{
		"get n --nodes 127.0.0.1:99999":        `--nodes "127.0.0.1:99999"` + port,
		"get n --nodes http://127.0.0.1:99999": `--nodes "127.0.0.1:99999"` + port,
		"list --nodes 127.0.0.1:0":             `--nodes "127.0.0.1:0"` + port,
		"put k v --ttl 1ms":                    "--ttl 1ms must be between 100ms and 8760h" + stays,
		"put k v --ttl 9000h":                  "--ttl 9000h0m0s must be between 100ms and 8760h" + stays,
		"lock j --ttl 1ms -- true":             "--ttl 1ms must be between 1s and 8760h",
		"lock j --ttl 9000h --no-wait -- true": "--ttl 9000h0m0s must be between 1s and 8760h",
		"lock j --timeout -1s -- true":         "--timeout -1s must not be negative",
		"lock j --grace -1s -- true":           "--grace -1s must not be negative",
	} {
		cmd := asClient(t, nil, strings.Fields(line)...)
		cmd.Env = append(cmd.Env, "RAFTD_NODES=127.0.0.1:1")
		said, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code != exitUsage || !strings.HasPrefix(string(said), "raftd: "+want+"; see ") {
			t.Errorf("raftd %s: got the code %d and %q; want %d and %q", line, code, said, exitUsage, want)
		}
	}
}

// output starts a command, and returns a function that reads its next line. The result is empty when all its processes have ended.
func output(t *testing.T, cmd *exec.Cmd) (next func() string) {
	t.Helper()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer write.Close()
	cmd.Stdout, cmd.Stderr = write, write
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Wait(), read.Close() })
	lines := bufio.NewScanner(read)
	return func() string {
		t.Helper()
		_ = read.SetReadDeadline(time.Now().Add(time.Minute))
		if !lines.Scan() && lines.Err() != nil {
			t.Fatalf("%v neither prints a line nor ends: %v", cmd.Args, lines.Err())
		}
		return lines.Text()
	}
}

func TestWatchPrintsTheStateEachChangeAndThatItIsDown(t *testing.T) {
	nodes := cluster(t, 1)
	nodes[0].put("w1", "one")
	next := output(t, asClient(t, nodes, "watch", "w"))
	lines := []string{next(), next()}
	nodes[0].put("w2", "two\ndelete w1")
	nodes[0].ask(200, "DELETE", "/w2", "")
	lines = append(lines, next(), next())
	nodes[0].kill()
	want := `reset|put w1 one|put w2 "two\ndelete w1"|delete w2|raftd: warning: client: watch interrupted`
	if got := strings.Join(append(lines, next()), "|"); !strings.HasPrefix(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestGetShowsTheStoredTypeWithoutACharset(t *testing.T) {
	m := start(t, "", t.TempDir())
	mustRun(t, "put", "k", "你好", "--nodes", m.address)

	got := mustRun(t, "get", "k", "--json", "--nodes", m.address)
	if !strings.Contains(got, `"content_type":"text/plain"`) {
		t.Errorf("raftd get prints %s, want the type text/plain", got)
	}
}
