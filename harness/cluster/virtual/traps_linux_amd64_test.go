package virtual_test

import (
	"context"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/backend/containers"
)

func failCall(node string, nth int) func(context.Context, harness.Cluster) error {
	return func(_ context.Context, c harness.Cluster) error {
		_, err := c.(containers.Simulated).Arm(node, containers.Trap{Fault: containers.ReturnError, Nth: nth, AnyCall: true, Seed: 1})
		return err
	}
}

func TestEachDiskCallOfAGoProgramCanFailOnce(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest"), Seed: 1}

	for n, call := range []string{"mkdir", "create", "write", "truncate", "fallocate", "fsync", "link", "rename", "unlink"} {
		log, _ := guests(t, b, failCall("n1", n+1), "retries")
		failedOnce := strings.Count(log, "failed") == 1 && strings.Contains(log, call+": failed")
		if !failedOnce || !strings.Contains(log, "size: 1048576") || !strings.Contains(log, "done") {
			t.Errorf("seed 1: only %s should fail:\n%s", call, log)
		}
	}
}

func TestEachDiskCallOfAnImageCanFailOnce(t *testing.T) {
	calls := []string{"mkdir d", "touch a", "dd if=/dev/zero of=a bs=1M count=1 conv=notrunc", "truncate -s 1 a", "sync a", "ln a b", "mv b c", "rm c"}
	text := `retry() { "$@" 2>/dev/null || { echo "$@"; "$@" 2>/dev/null || echo again; }; }; cd /mnt; sleep 15; retry ` +
		strings.Join(calls, "; retry ") + "; ls; sleep 99"

	for n, call := range calls {
		expectLog(t, onDisk(text), failCall("db", n+1), call+"\na\nd\n")
	}
}
