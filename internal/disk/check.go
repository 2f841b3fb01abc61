//go:build linux

package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// Check mounts a disk below dir, writes a file and removes the disk. If this machine does not support disk faults, the error
// wraps ErrUnsupported and says what is missing.
func Check(dir string) error {
	fuse, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return explain(err)
	}
	fuse.Close()
	back, mount := filepath.Join(dir, "back"), filepath.Join(dir, "mount")
	if err := errors.Join(os.MkdirAll(back, 0o755), os.MkdirAll(mount, 0o755)); err != nil {
		return fmt.Errorf("disk: check: %w", err)
	}
	d, err := Open(back)
	if err != nil {
		return fmt.Errorf("disk: check: %w", err)
	}
	server, err := d.mount(mount, false)
	if err != nil {
		return explain(err)
	}
	if err = writeThrough(filepath.Join(mount, "file")); err == nil {
		err = d.checkSyncs(mount)
	}
	if unmounted := server.Unmount(); err != nil || unmounted != nil {
		return fmt.Errorf("disk: check: %w", errors.Join(err, unmounted))
	}
	if c := d.Counters(); c.Written == 0 || c.Syncs == 0 {
		return fmt.Errorf("disk: check: the disk has not counted the write and the fsync of a test file: %+v", c)
	}
	return nil
}

func writeThrough(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = f.WriteString("through")
	return errors.Join(err, f.Sync(), f.Close())
}

// explain adds the likely cause to an error of a mount.
func explain(err error) error {
	lacks := "mounting the simulated disk failed"
	switch _, missing := os.Stat("/dev/fuse"); {
	case errors.Is(missing, os.ErrNotExist):
		lacks = "/dev/fuse does not exist; run modprobe fuse, and give containers access to the device"
	case errors.Is(err, syscall.EPERM), errors.Is(err, syscall.EACCES):
		lacks = "mounting the simulated disk needs CAP_SYS_ADMIN, access to /dev/fuse, and a security profile that allows mount(2)"
	}
	return fmt.Errorf("%w: %s: %w", ErrUnsupported, lacks, err)
}
