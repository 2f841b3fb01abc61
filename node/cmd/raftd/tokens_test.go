package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/client"
)

func writeTokens(t *testing.T, file, text string) string {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// withTokenFile returns the options of a node whose token file has the token "former".
func withTokenFile(t *testing.T, args ...string) options {
	t.Helper()
	file := writeTokens(t, filepath.Join(t.TempDir(), "token"), "former\n")
	o, err := parseOptions(append(args, "--token-file", file), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestAReloadTakesEachLineOfAValidFileAndNothingOfAnother(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a\nb\n":                    "a b",
		"\ufeffa\r\n\r\n\ufeffb \t": "a b",
		"\xff\xfea\x00\n\x00b\x00":  "a b",
		"":                          "former",
		"\n \n":                     "former",
		"a\nnot one\n":              "former",
		"a\nform":                   "former",
		"a\nform\n":                 "a form",
		"a\nreader\n":               "former",
		"#former\na\n":              "former",
		"a\n#\n":                    "former",
		"#alone\n":                  "#alone",
	} {
		synctest.Test(t, func(t *testing.T) {
			o := withTokenFile(t, "--read-token-file", writeTokens(t, filepath.Join(t.TempDir(), "read"), "reader"))
			writeTokens(t, o.tokenFile, text)

			o.tokenSources.reload(t.Context(), o.tokens, slog.New(slog.DiscardHandler))
			if got := strings.Join(o.tokens.Own(), " "); got != want {
				t.Errorf("after the file %q, the node has the tokens %q, want %q", text, got, want)
			}
		})
	}
}

func TestAReloadWaitsForTheRestOfAToken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := withTokenFile(t)
		writeTokens(t, o.tokenFile, "ne")
		time.AfterFunc(settleTime/2, func() { writeTokens(t, o.tokenFile, "next") })

		o.tokenSources.reload(t.Context(), o.tokens, slog.New(slog.DiscardHandler))
		if got := o.tokens.Own(); len(got) != 1 || got[0] != "next" {
			t.Errorf("the node has the tokens %q, want next", got)
		}
	})
}

func TestTheVariableHasOneTokenInEachLineButAtLeastOne(t *testing.T) {
	for text, want := range map[string]int{"old\nnew\n": 2, " \n": 0} {
		t.Setenv(tokenVariable, text)
		if source, err := mainTokens("", ""); len(source.tokens) != want || (err != nil) != (want == 0) {
			t.Errorf("%q gives the tokens %q and the error %v", text, source.tokens, err)
		}
	}
}

func TestTokensFromAPipeAreReadOnlyOnce(t *testing.T) {
	t.Parallel()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	fmt.Fprintln(write, "piped")
	write.Close()

	source, opening := mainTokens("", fmt.Sprint("/dev/fd/", read.Fd()))
	if tokens, err := source.read(); opening != nil || err != nil || len(tokens) != 1 {
		t.Errorf("the second read gives %q, with the errors %v and %v", tokens, opening, err)
	}
}

// The joining node tries the unknown token first, for its requests and for its streams.
func TestNodesWorkTogetherIfTheyShareOneToken(t *testing.T) {
	t.Parallel()
	file := func(text string) string { return writeTokens(t, filepath.Join(t.TempDir(), "token"), text) }
	first := start(t, "", t.TempDir(), "--token-file", file("old\nshared\n"))
	second := start(t, "", t.TempDir(), "--token-file", file("new\nshared\n"), "--join", first.address)

	second.ask(200, "PUT", "/k", "v", "Authorization", "Bearer new")
	out, err := command(t, "backup", "--from", first.address, "--out", "backup", "--token-file", file("new\nshared\n"))
	if err != nil {
		t.Errorf("the backup has failed with %v: %s", err, out)
	}
}

// The test follows OPERATIONS.md. After each restart, the nodes of the majority serve a client that has the token.
func TestTokensAreSwitchedOnNodeByNode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	file := writeTokens(t, filepath.Join(t.TempDir(), "token"), "open-sesame\n")
	nodes := cluster(t, 3)

	for i, m := range nodes {
		m.stop()
		nodes[i] = launch(t, m.address, m.data, "--token-file", file)
		await(t, func() string {
			if run([]string{"health", "--nodes", m.url()}, io.Discard, io.Discard) != exitOK {
				return m.address + " does not run"
			}
			return ""
		})
		if i >= len(nodes)/2 {
			nodes[i].awaitReady()
		}

		out, err := asClient(t, nodes, "put", "k", "v", "--token-file", file, "--timeout", "1m").CombinedOutput()
		if err != nil {
			t.Fatalf("with the token at %d nodes, a write ends with %v: %s", i+1, err, out)
		}
	}

	for _, m := range nodes {
		m.awaitReady()
		m.ask(401, "GET", "/k", "")
	}
}

// The test follows OPERATIONS.md: add the new tokens on all nodes, give them to the clients, and remove the old ones.
func TestAllTokensAreReplacedUnderLoadWhileALockIsHeld(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	kinds := map[string]string{"all": "--token-file", "app": "--app-token-file", "read": "--read-token-file"}
	install := func(dir string, generations ...string) (flags []string) {
		for kind, flag := range kinds {
			var text string
			for _, generation := range generations {
				text += kind + "-" + generation + "\n"
			}
			flags = append(flags, flag, writeTokens(t, filepath.Join(dir, kind), text))
		}
		return flags
	}

	var nodes []*member
	var addresses []string
	secrets := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	for i, dir := range secrets {
		flags := install(dir, "old")
		if i > 0 {
			flags = append(flags, "--join", addresses[0])
		}
		nodes = append(nodes, start(t, "", t.TempDir(), flags...))
		addresses = append(addresses, nodes[i].address)
	}
	clients := t.TempDir()
	install(clients, "old")

	holder := asClient(t, nodes, "lock", "job", "--token-file", filepath.Join(clients, "app"), "--", "sh", "-c", "echo held; read end")
	job, err := holder.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	held := output(t, holder)
	watched := output(t, asClient(t, nodes, "watch", "mark", "--token-file", filepath.Join(clients, "read")))
	if got := held() + " " + watched(); got != "held reset" {
		t.Fatalf("the commands have printed %q", got)
	}

	load := startLoad(t, addresses, clients)
	reloadAll := func(probe string, accepted bool, generations ...string) {
		for i, m := range nodes {
			install(secrets[i], generations...)
			if err := m.cmd.Process.Signal(syscall.SIGHUP); err != nil {
				t.Fatal(err)
			}
			for kind := range kinds {
				await(t, func() string {
					status, _ := m.request("GET", "/metrics", "", "Authorization", "Bearer "+kind+"-"+probe)
					if (status == 200) != accepted {
						return fmt.Sprintf("%s replies %d to the token %s-%s", m.address, status, kind, probe)
					}
					return ""
				})
			}
			load.awaitProgress()
		}
	}
	reloadAll("new", true, "old", "new")
	install(clients, "new")
	reloadAll("old", false, "new")
	load.stop()

	nodes[0].ask(200, "PUT", "/mark", "done", "Authorization", "Bearer app-new")
	if got := watched(); got != "put mark done" {
		t.Errorf("raftd watch has printed %q", got)
	}

	nodes[2].stop()
	start(t, nodes[2].address, nodes[2].data, install(secrets[2], "new")...)

	fmt.Fprintln(job)
	if said := held(); said != "" || holder.Wait() != nil {
		t.Errorf("raftd lock has ended with %v, and has printed %q", holder.ProcessState, said)
	}
}

// load uses each kind of token, and fails the test at each error.
type load struct {
	t      *testing.T
	rounds [3]atomic.Int64
	stop   func()
}

func startLoad(t *testing.T, addresses []string, tokenDir string) *load {
	l := &load{t: t}
	running, cancel := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	l.stop = func() {
		cancel()
		callers.Wait()
	}
	t.Cleanup(l.stop)

	for i, kind := range []string{"all", "app", "read"} {
		source, err := mainTokens("", filepath.Join(tokenDir, kind))
		if err != nil {
			t.Fatal(err)
		}
		c, err := client.New(client.Config{Nodes: addresses, Tokens: source.read})
		if err != nil {
			t.Fatal(err)
		}

		callers.Go(func() {
			defer c.Close()
			for running.Err() == nil {
				err := useOnce(running, c, kind, l.rounds[i].Add(1))
				if err != nil && running.Err() == nil {
					t.Errorf("with the token for %s: %v", kind, err)
					return
				}
			}
		})
	}
	return l
}

// useOnce counts the keys, or adds and checks that each addition has taken effect once.
func useOnce(ctx context.Context, c *client.Client, kind string, round int64) error {
	if kind == "read" {
		_, err := c.Count(ctx, "")
		return err
	}

	sum, err := c.Add(ctx, kind, 1)
	if err == nil && sum != round {
		return fmt.Errorf("after %d additions, the sum is %d", round, sum)
	}
	return err
}

func (l *load) awaitProgress() {
	for i := range l.rounds {
		want := l.rounds[i].Load() + 5
		await(l.t, func() string {
			if l.rounds[i].Load() < want && !l.t.Failed() {
				return "the load stands still"
			}
			return ""
		})
	}
}
