// Package kvdtest tests the backends, such as process and docker, with kvd, a small key-value store in
// harness/testdata/kvd. The adapter for kvd is harness/systems/kvd.
package kvdtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/systems/kvd"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// Build compiles a package of this module into dir, as a static binary. With the build tag `lab`, raftd contains code that
// lets raftlab change the clock of the node and read all writes.
func Build(dir, pkg string) (string, error) {
	binary := filepath.Join(dir, filepath.Base(pkg))
	cmd := testenv.Build(binary, pkg, "-tags", "lab")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w: %s", pkg, err, out)
	}
	return binary, nil
}

// Package is the import path of kvd.
const Package = "raftlab/harness/testdata/kvd"

// System is the adapter for kvd.
type System = kvd.System

// New returns the adapter for kvd in an image or a binary.
func New(image, binary string) *System { return kvd.New(image, binary) }

// Deadline returns the context of the test with a timeout.
func Deadline(t *testing.T, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

// Call sends an HTTP request to a node, and returns the status and the body. If there is no complete answer within the
// timeout, Call returns -1 and the text of the error.
func Call(t *testing.T, c harness.Cluster, node, method, path, body string, timeout time.Duration) (int, string) {
	t.Helper()
	endpoint, err := c.Endpoint(t.Context(), node)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+endpoint+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Close = true
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		return -1, err.Error()
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		return -1, err.Error()
	}
	return resp.StatusCode, string(answer)
}

const (
	answerTimeout = 5 * time.Second        // a node that can answer does so within this time
	silence       = 500 * time.Millisecond // a node that has not answered within this time counts as silent
)

// Cluster is a cluster that supports every fault of processes and links.
type Cluster interface {
	harness.Cluster
	control.Declarer
	control.Killer
	control.Pauser
	control.Networker
	control.ResizableCluster
	control.Shaper
}

// fixture is a running cluster of kvd. The methods of fixture fail the test if the cluster does not behave as expected.
type fixture[C Cluster] struct {
	*testing.T
	c      C
	system *System
}

// row is a test that runs on a new cluster.
type row[C Cluster] struct {
	claim string
	nodes int
	test  func(f fixture[C])
}

func runAll[C Cluster](t *testing.T, start func(t *testing.T, nodes int) (C, *System), rows []row[C]) {
	for _, r := range rows {
		t.Run(r.claim, func(t *testing.T) {
			c, system := start(t, r.nodes)
			r.test(fixture[C]{t, c, system})
		})
	}
}

func (f fixture[C]) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f fixture[C]) put(node, value string) {
	f.Helper()
	if code, body := Call(f.T, f.c, node, "PUT", "/k", value, answerTimeout); code != 200 {
		f.Fatalf("a put of %.20q through %s returned status %d, want 200: %s", value, node, code, body)
	}
}

func (f fixture[C]) get(node, want string) {
	f.Helper()
	if code, body := Call(f.T, f.c, node, "GET", "/k", "", answerTimeout); code != 200 || body != want {
		f.Fatalf("a get through %s returned status %d and %.80q, want status 200 and %q", node, code, body, want)
	}
}

// silent sends a read to a node, and fails the test if the node answers.
func (f fixture[C]) silent(node string) {
	f.Helper()
	if code, body := Call(f.T, f.c, node, "GET", "/k", "", silence); code != -1 {
		f.Fatalf("node %s must not answer, but returned status %d: %s", node, code, body)
	}
}

func (f fixture[C]) probe(node string) harness.Probe {
	f.Helper()
	p, err := f.c.Probe(f.Context(), node)
	f.must(err)
	return p
}

func (f fixture[C]) start(node string) {
	f.Helper()
	f.must(f.c.Start(f.Context(), node))
	f.must(polling.AwaitReady(Deadline(f.T, 10*time.Second), f.c, f.system, node))
}

func (f fixture[C]) eventually(done func() error) {
	f.Helper()
	err := errors.New("the condition was never checked")
	for deadline := time.Now().Add(answerTimeout); time.Now().Before(deadline); <-time.After(5 * time.Millisecond) {
		if err = done(); err == nil {
			return
		}
	}
	f.Fatal(err)
}

func (f fixture[C]) ends(node string) int {
	f.Helper()
	f.eventually(func() error {
		if p := f.probe(node); p.State != harness.Exited {
			return fmt.Errorf("%s has not ended: %+v", node, p)
		}
		return nil
	})
	return f.probe(node).Exit
}

func (f fixture[C]) log(node string) string {
	f.Helper()
	var log strings.Builder
	f.must(f.c.Log(f.Context(), node, &log))
	return log.String()
}

// AskEverything executes each function of the system on a node without faults, and returns the history. The test fails if a
// result differs from that of a correct register.
func AskEverything(t *testing.T, s harness.System, client harness.Client) []linearizability.Operation {
	t.Helper()
	kinds := harness.Kinds(s)
	get, put, del, cas := linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS
	var ops []linearizability.Operation
	began := time.Now()
	for i, step := range []struct {
		op      linearizability.Operation
		got     string // expected value; empty if the result must have no value
		swapped bool
	}{
		{op: linearizability.Operation{Kind: get}},
		{op: linearizability.Operation{Kind: del}},
		{op: linearizability.Operation{Kind: put, Value: "v 1/ü"}},
		{op: linearizability.Operation{Kind: get}, got: "v 1/ü"},
		{op: linearizability.Operation{Kind: cas, Expect: "v 1/ü", Value: "v2"}, swapped: true},
		{op: linearizability.Operation{Kind: cas, Expect: "v 1/ü", Value: "v3"}},
		{op: linearizability.Operation{Kind: put, Value: "v4"}},
		{op: linearizability.Operation{Kind: get}, got: "v4"},
		{op: linearizability.Operation{Kind: del}},
		{op: linearizability.Operation{Kind: get}},
		{op: linearizability.Operation{Kind: cas, Expect: "v4", Value: "v5"}},
	} {
		if !slices.Contains(kinds, step.op.Kind) {
			continue
		}
		op := step.op
		op.ID, op.Process, op.Key, op.Node, op.Call = int64(i+1), 1, "a key", "n", time.Since(began)+1
		op.Result = client.Do(Deadline(t, 5*time.Second), op)
		op.Return = time.Since(began) + 1
		ops = append(ops, op)
		if op.Outcome != linearizability.OK || op.Swapped != step.swapped || (op.Got != nil) != (step.got != "") || op.Got != nil && *op.Got != step.got {
			t.Errorf("a %s with the value %q and the expected value %q returned %+v, want the value %q and Swapped=%v",
				op.Kind, op.Value, op.Expect, op.Result, step.got, step.swapped)
		}
	}
	return ops
}
