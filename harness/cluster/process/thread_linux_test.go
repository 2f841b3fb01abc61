package process

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/kvdtest"
)

const endMainThread = "RAFTLAB_TEST_END_MAIN_THREAD"

// Go runs init functions on the main thread. The other threads of the Go runtime continue after its end.
func init() {
	if os.Getenv(endMainThread) != "" {
		syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0)
	}
}

func TestAProcessRunsUntilItsLastThreadHasEnded(t *testing.T) {
	ctx := kvdtest.Deadline(t, 10*time.Second)
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p, err := startProcess(harness.Spec{Binary: program, Env: []string{endMainThread + "=1"}}, nil, filepath.Join(t.TempDir(), "log"), func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	if !eventually(func() bool { return zombie(p.pid) }) {
		t.Fatal("the main thread did not end")
	}
	for _, c := range []struct {
		signal syscall.Signal
		want   harness.ProcessState
	}{{syscall.SIGCONT, harness.Running}, {syscall.SIGSTOP, harness.Paused}, {syscall.SIGKILL, harness.Exited}} {
		if err := p.signal(c.signal); err != nil {
			t.Fatal(err)
		}
		var probe harness.Probe
		if !eventually(func() bool {
			probe, err = p.probe(ctx)
			return err == nil && probe.State == c.want
		}) {
			t.Errorf("after %s, the probe returned %+v and the error %v; want the state %s", c.signal, probe, err, c.want)
		}
	}
}
