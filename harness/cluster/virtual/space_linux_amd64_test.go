package virtual_test

import (
	"context"
	"os/exec"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
)

func TestAnImageCanWriteToTheSpaceThatItHasReservedOnAFullDisk(t *testing.T) {
	_, err := exec.LookPath("fallocate")
	testenv.Require(t, err)

	const text = `cd /mnt; touch a; fallocate -xl 8K a; fallocate -no 8K -l 4K a; fallocate -po 4K -l 4K a; sleep 15
for block in 0 1 2 3; do echo x | dd of=a bs=4K seek=$block conv=notrunc 2>/dev/null; echo $?; done; sleep 99`
	expectLog(t, onDisk(text), func(ctx context.Context, c harness.Cluster) error {
		return c.(control.Disker).SetDisk(ctx, "db", control.Disk{Full: true})
	}, "0\n1\n0\n1\n")
}
