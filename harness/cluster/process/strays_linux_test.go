package process

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"raftlab/harness"
	"raftlab/internal/testenv"
)

// If a node starts a daemon, the daemon survives the kill of the node. Probe must then not return the state exited, and
// Leftovers must name the daemon.
func TestANodeWithARunningDaemonHasNotEnded(t *testing.T) {
	testenv.Long(t)
	dir := t.TempDir()
	log, ready := filepath.Join(dir, "log"), filepath.Join(dir, "ready")
	p, err := startProcess(harness.Spec{Binary: "/bin/sh", Args: []string{"-c", "setsid sh -c 'echo > " + ready + "; sleep 100' & wait"}}, nil, log, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	defer outlivers(p.mark)
	if !eventually(func() bool { _, err = os.Stat(ready); return err == nil }) {
		t.Fatal(err)
	}
	if probe, err := p.probe(t.Context()); err != nil || probe.State != harness.Running {
		t.Errorf("the probe of a running node returned %+v and the error %v, want the state running", probe, err)
	}
	if err := p.signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-p.done
	if _, err := p.probe(t.Context()); err == nil || !strings.Contains(err.Error(), "the state of the node is exited, but process ") {
		t.Errorf("probe returned the error %v, want an error about the daemon, which still runs", err)
	}
	if left := outlivers(p.mark); len(left) == 0 {
		t.Error("outlivers did not find the daemon")
	}
	if left := outlivers(p.mark); len(left) != 0 {
		t.Errorf("processes %v still run after SIGKILL", left)
	}
	if probe, err := p.probe(t.Context()); err != nil || probe.State != harness.Exited {
		t.Errorf("after the end of all processes, the probe returned %+v and the error %v, want the state exited", probe, err)
	}
}
