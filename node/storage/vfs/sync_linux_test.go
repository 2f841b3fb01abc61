package vfs

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// After a restart, a node goes on with the last file of its log. Linux refuses to sync /dev/null, which shows that it was asked.
func TestTheSyncOfAReopenedFileReachesTheKernel(t *testing.T) {
	f, err := OS{}.OpenWrite(os.DevNull)
	must(t, err)
	defer f.Close()

	if err := f.Sync(); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("the sync of %s returned %v, want EINVAL", os.DevNull, err)
	}
}
