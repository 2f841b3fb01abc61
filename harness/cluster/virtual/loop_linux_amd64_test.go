package virtual_test

import (
	"context"
	"errors"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/bubble/enter"
	"raftlab/internal/virtual/machine"
)

// busyStore is the system of testdata/busy.
type busyStore struct {
	guest
	client http.Client
}

func (s *busyStore) ConnectWith(dial harness.DialFunc) {
	s.client.Transport = &http.Transport{DialContext: dial, DisableKeepAlives: true}
}

func (s *busyStore) Ready(_ context.Context, endpoint string) error {
	return s.get(endpoint, "/nothing")
}

func (s *busyStore) get(endpoint, path string) error {
	reply, err := s.client.Get("http://" + endpoint + path)
	if err != nil {
		return err
	}
	return reply.Body.Close()
}

// askBusyImage runs testdata/busy as the image of a node, and requests a path. It returns the error of the backend or of the request.
func askBusyImage(t *testing.T, atStart, path string) (err error) {
	t.Helper()
	testenv.Long(t)
	testenv.Require(t, machine.CheckSupervisor())
	program := filepath.Join(t.TempDir(), "busy")
	if said, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "./testdata/busy").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	dir, err := harness.CreateRunDir(t.TempDir(), "busy", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	node := machine.Machine{Name: "n1", Service: "n1", Port: 8000, Args: []string{program, atStart}, Container: &machine.Container{Root: "/"}}
	lab := &machine.Setup{Machines: []machine.Machine{node}}
	enter.Bubble(t.Context(), func(ctx context.Context) {
		ctx, lab.Abort = context.WithTimeout(ctx, time.Hour)
		store := new(busyStore)
		var c harness.Cluster
		if c, err = (virtual.Programs{Seed: 1, Lab: lab}).Start(ctx, store, 1, dir); err != nil {
			return
		}

		endpoint, failed := c.Endpoint(ctx, "n1")
		failed = errors.Join(failed, store.get(endpoint, path))
		err = errors.Join(c.(control.Exact).Broken(), failed, c.Close(ctx))
	})
	return err
}

func expectLoop(t *testing.T, err error, want ...string) {
	t.Helper()
	halt, _ := errors.AsType[machine.Halt](err)
	for _, part := range want {
		if !halt.Endless || !strings.Contains(halt.Loop, part) {
			t.Errorf("seed 1: want an endless loop with %q, got %v", part, err)
		}
	}
}

func TestALoopInAnImageIsNamedWithItsLogLineAndItsRequest(t *testing.T) {
	err := askBusyImage(t, "nothing", "/retry")
	expectLoop(t, err, "n1 has computed for", "cannot apply the entry", `the pending request was "GET /retry"`)
}

func TestALoopWithoutSystemCallsInAnImageIsNamedWithItsRequest(t *testing.T) {
	err := askBusyImage(t, "nothing", "/count")
	expectLoop(t, err, "n1 has computed for", `the pending request was "GET /count"`)
}

func TestAnImageMayRecoverForLongAtItsStartAndInARequest(t *testing.T) {
	if err := askBusyImage(t, "recover", "/recover"); err != nil {
		t.Errorf("seed 1: %v", err)
	}
}
