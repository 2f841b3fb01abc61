package process

import (
	"path/filepath"
	"syscall"
	"testing"

	"raftlab/harness"
)

// Another program may resume a paused process for a moment. The number of context switches shows this, but the process state
// does not.
func TestTheCountOfContextSwitchesStaysWhileAProcessIsPaused(t *testing.T) {
	// The loop uses only shell builtins, because a shell that waits for a paused child is not reported as paused.
	p, err := startProcess(harness.Spec{Binary: "/bin/sh", Args: []string{"-c", "while :; do :; done"}}, nil, filepath.Join(t.TempDir(), "log"), func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = p.signal(syscall.SIGKILL)
		<-p.done
	}()
	until := func(what string, done func(harness.Probe) bool) (probe harness.Probe) {
		t.Helper()
		if !eventually(func() bool {
			probe, err = p.probe(t.Context())
			return err == nil && done(probe)
		}) {
			t.Fatalf("the process never %s: the last probe returned %+v and the error %v", what, probe, err)
		}
		return probe
	}
	stop := func() harness.Probe {
		t.Helper()
		if err := p.signal(syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		return until("stopped", func(now harness.Probe) bool { return now.State == harness.Paused })
	}
	still := stop()
	for range 20 { // this takes some milliseconds, in which a running process would get the CPU
		if now, err := p.probe(t.Context()); err != nil || now.Ran != still.Ran || now.Ran == 0 {
			t.Fatalf("the probes of a paused process returned %+v, then %+v and the error %v; want the same value of Ran, above 0", still, now, err)
		}
	}
	if err := p.signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	until("went on", func(now harness.Probe) bool { return now.Ran > still.Ran })
	if again := stop(); again.Ran <= still.Ran {
		t.Errorf("after the process was continued, it has %d context switches, want more than %d", again.Ran, still.Ran)
	}
}
