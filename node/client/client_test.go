package client_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/internal/backend/ports"
	"raftlab/internal/testenv"
	"raftlab/node/client"
)

// programDir holds the raftd binary, and the data of exampleNode.
var programDir string

func TestMain(m *testing.M) {
	flag.Parse()
	if skip := flag.Lookup("test.skip").Value; testing.Short() { // the examples need raftd, and cannot call testenv.Long
		_ = skip.Set(strings.TrimSuffix("^Example|"+skip.String(), "|"))
	}

	var err error
	programDir, err = os.MkdirTemp("", "raftlab-client")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(programDir) }()
	defer func() { stopExampleNode() }()
	m.Run()
}

// program builds raftd on its first call, and returns the path of the binary. Only long tests may call it.
var program = sync.OnceValue(func() string {
	path := filepath.Join(programDir, "raftd")
	if out, err := testenv.Build(path, "raftlab/node/cmd/raftd").CombinedOutput(); err != nil {
		panic(fmt.Sprintf("go build: %v\n%s", err, out))
	}
	return path
})

var stopExampleNode = func() {}

// exampleNode starts one node for all examples, and returns its address.
var exampleNode = sync.OnceValue(func() string {
	address, reserved, err := ports.Free()
	if err != nil {
		panic(err)
	}
	p := exec.Command(program(), "--listen", address, "--data", filepath.Join(programDir, "data"))
	if err := p.Start(); err != nil {
		panic(err)
	}
	stopExampleNode = func() {
		_ = p.Process.Kill()
		_ = p.Wait()
		_ = reserved.Close()
	}
	return address // the client repeats its requests until the node listens
})

// sharedNode is exampleNode for a test, which it makes a long one.
func sharedNode(t *testing.T) string {
	t.Helper()
	testenv.Long(t)
	return exampleNode()
}

// exampleClient is client.New for that node, and a context that ends after a minute.
func exampleClient() (*client.Client, context.Context, context.CancelFunc) {
	c, err := client.New(client.Config{Nodes: []string{exampleNode()}})
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	return c, ctx, func() { cancel(); c.Close() }
}

// cluster runs three raftd processes.
type cluster struct {
	dir       string
	addresses []string
	processes [3]*exec.Cmd
}

// prepare returns a cluster with addresses, but without running nodes.
func prepare(t *testing.T) *cluster {
	t.Helper()
	testenv.Long(t)
	program() // before the test sets a deadline

	c := &cluster{dir: t.TempDir()}
	for range c.processes {
		c.addresses = append(c.addresses, freeAddress(t))
	}
	return c
}

// freeAddress returns an address that no other test takes before this one has ended.
func freeAddress(t *testing.T) string {
	t.Helper()
	address, reserved, err := ports.Free()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reserved.Close() })
	return address
}

// run starts a node and waits until it is ready.
func (c *cluster) run(t *testing.T, i int) {
	t.Helper()
	args := []string{"--listen", c.addresses[i], "--data", filepath.Join(c.dir, strconv.Itoa(i))}
	if i > 0 {
		args = append(args, "--join", c.addresses[0])
	}
	p := exec.Command(program(), args...)
	var log bytes.Buffer
	p.Stderr = &log
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	c.processes[i] = p
	t.Cleanup(func() { c.kill(i) })
	ctx := within(t)
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for !isReady(c.addresses[i]) {
		select {
		case <-again.C:
		case <-ctx.Done():
			c.kill(i)
			t.Fatalf("%s is not ready:\n%s", c.addresses[i], log.String())
		}
	}
}

func isReady(address string) bool {
	once := http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	reply, err := once.Get("http://" + address + "/readyz")
	if err != nil {
		return false
	}
	defer reply.Body.Close()
	return reply.StatusCode == http.StatusOK
}

func (c *cluster) kill(i int) {
	_ = c.processes[i].Process.Kill()
	_ = c.processes[i].Wait()
}

func within(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func connect(t *testing.T, members ...string) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Nodes: members})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Four goroutines increment a counter with compare-and-set while the leader is killed and restarted. At the end, the counter is
// at least the number of acknowledged writes. Writes with an unknown outcome may have increased it further.
func TestAcknowledgedWritesTakeEffectOnceWhileTheLeaderDies(t *testing.T) {
	testenv.Long(t)
	nodes := prepare(t)
	for i := range nodes.processes {
		nodes.run(t, i)
	}
	ctx := within(t)
	c := connect(t, nodes.addresses...)
	if _, err := c.Put(ctx, "n", client.Value{Data: []byte("0")}, client.IfAbsent()); err != nil {
		t.Fatal(err)
	}
	var done, unknown atomic.Int64
	over := make(chan struct{})
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for {
				select {
				case <-over:
					return
				default:
				}
				v, err := c.Get(ctx, "n")
				if err != nil {
					t.Error(err)
					return
				}
				n, err := strconv.Atoi(string(v.Data))
				if err != nil {
					t.Error(err)
					return
				}
				_, err = c.Put(ctx, "n", client.Value{Data: strconv.AppendInt(nil, int64(n+1), 10)}, client.IfVersion(v.Version))
				switch client.OutcomeOf(err) {
				case client.OK:
					done.Add(1)
				case client.Unknown:
					unknown.Add(1)
				default:
					if !errors.Is(err, client.ErrCondition) {
						t.Errorf("a failed write returned %v, want ErrCondition", err)
						return
					}
				}
			}
		})
	}
	more := func(than int64) {
		t.Helper()
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for done.Load() < than+50 {
			select {
			case <-tick.C:
			case <-ctx.Done():
				t.Fatalf("only %d writes were acknowledged, want at least %d", done.Load(), than+50)
			}
		}
	}
	more(0)
	leader := leads(t, nodes)
	nodes.kill(leader)
	more(done.Load())
	nodes.run(t, leader)
	more(done.Load())
	close(over)
	writers.Wait()
	v, err := c.Get(ctx, "n")
	if err != nil {
		t.Fatal(err)
	}
	n, err := strconv.ParseInt(string(v.Data), 10, 64)
	if err != nil || n < done.Load() || n > done.Load()+unknown.Load() {
		t.Fatalf("the counter is %s (error %v); want at least the %d acknowledged writes, and at most %d more, because these have an unknown outcome", v.Data, err, done.Load(), unknown.Load())
	}
	t.Logf("%d writes were acknowledged, %d have an unknown outcome", done.Load(), unknown.Load())
}

func leads(t *testing.T, nodes *cluster) int {
	t.Helper()
	ctx := within(t)
	for i := 0; ctx.Err() == nil; i = (i + 1) % len(nodes.addresses) { // an election may be in progress
		reply, err := http.Get("http://" + nodes.addresses[i] + "/readyz/leader")
		if err != nil {
			t.Fatal(err)
		}
		_ = reply.Body.Close()
		if reply.StatusCode == http.StatusOK {
			return i
		}
	}
	t.Fatal("no node replies that it is the leader")
	return 0
}

// The client first sends the write to a proxy. The proxy forwards it to the node, but loses the reply. The client then sends
// the write directly to the node. The node must not apply it again, and must return the result of the first write.
func TestARetryAfterALostReplyHasNoSecondEffect(t *testing.T) {
	nodes := prepare(t)
	nodes.run(t, 0)
	first := make(chan string, 10)
	proxy := httptest.NewServer(onlyCalls(func(w http.ResponseWriter, r *http.Request) {
		there, err := http.NewRequestWithContext(r.Context(), r.Method, "http://"+nodes.addresses[0]+r.URL.RequestURI(), r.Body)
		if err != nil {
			panic(err)
		}
		there.Header = r.Header.Clone()
		reply, err := http.DefaultClient.Do(there)
		if err != nil {
			panic(err)
		}
		_ = reply.Body.Close()
		if r.Method == http.MethodGet { // the client asks for an index before its first write
			w.Header().Set("Raft-Index", reply.Header.Get("Raft-Index"))
			return
		}
		first <- reply.Header.Get("Etag")
		panic(http.ErrAbortHandler)
	}))
	defer proxy.Close()
	c := connect(t, strings.TrimPrefix(proxy.URL, "http://"), nodes.addresses[0])
	version, err := c.Put(within(t), "k", client.Value{Data: []byte("v"), ContentType: "text/plain"})
	if lost := <-first; err != nil || lost != strconv.Quote(fmt.Sprint(uint64(version))) {
		t.Fatalf("Put returned version %d (error %v), but the lost reply had the ETag %s; want the same version", version, err, lost)
	}
	v, err := c.Get(within(t), "k")
	if err != nil || string(v.Data) != "v" || v.Version != version || v.ContentType != "text/plain" {
		t.Fatalf("Get returned %+v (error %v), want the written value with version %d", v, err, version)
	}
	keys, err := collect(c.List(within(t), ""))
	if err != nil || len(keys) != 1 || keys[0].Key != "k" || keys[0].Value.Version != version {
		t.Fatalf("List returned the keys %+v (error %v), want only the key k", keys, err)
	}
	if _, err := c.Delete(within(t), "k", client.IfVersion(version+1)); !errors.Is(err, client.ErrCondition) || client.OutcomeOf(err) != client.Failed {
		t.Fatalf("Delete with the wrong version returned %v, want ErrCondition", err)
	}
	if deleted, err := c.Delete(within(t), "k", client.IfVersion(version)); err != nil || !deleted {
		t.Fatal(err)
	}
	if _, err := c.Get(within(t), "k"); !errors.Is(err, client.ErrNotFound) {
		t.Fatalf("Get of a deleted key returned %v, want ErrNotFound", err)
	}
}

func TestNewExplainsABadConfig(t *testing.T) {
	for says, members := range map[string][]string{"at least one": nil, "want host:port": {"http://n1:8000"}, "invalid": {"n 1:8000"}} {
		if _, err := client.New(client.Config{Nodes: members}); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("New with the nodes %v returned %v, want an error that contains %q", members, err, says)
		}
	}
	if _, err := client.New(client.Config{Nodes: []string{"n1:8000"}, Token: "secret\n"}); err == nil || !strings.Contains(err.Error(), "token") || strings.Contains(err.Error(), "secret") {
		t.Errorf("New with a line end in the token returned %v, want an error about the token, but without the token itself", err)
	}
	// This context never ends. If Put sent the request again after the error, the test would hang.
	if _, err := connect(t, "127.0.0.1:1").Put(context.Background(), "k", client.Value{ContentType: "text/plain\n"}); client.OutcomeOf(err) != client.Failed {
		t.Errorf("Put with an invalid content type returned %v; want an error with the outcome Failed", err)
	}
	for _, attempt := range []time.Duration{-1, time.Hour} {
		if _, err := client.New(client.Config{Nodes: []string{"n1:8000"}, Attempt: attempt}); err == nil || !strings.Contains(err.Error(), "Attempt") {
			t.Errorf("New with Attempt %v returned %v, want an error that names Attempt", attempt, err)
		}
	}
}
