//go:build linux

package disk

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/internal/disk/diskfault"
	"raftlab/internal/testenv"
)

// mountable returns the arguments for a simulated disk, and the paths of its mount point and its control socket.
func mountable(t *testing.T) (arguments []string, mount, control string) {
	t.Helper()
	fuse, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if os.Getuid() != 0 {
		err = errors.Join(err, errors.New("this test must run as root"))
	}
	testenv.Require(t, err)
	fuse.Close()
	dir := t.TempDir()
	back, mount, control := filepath.Join(dir, "back"), filepath.Join(dir, "data"), filepath.Join(testenv.SocketDir(t), "control")
	must(t, errors.Join(os.Mkdir(back, 0o755), os.Mkdir(mount, 0o755)))
	return []string{"--back", back, "--mount", mount, "--control", control, "--"}, mount, control
}

func TestAPowerCutKeepsDataThatAProgramHasSavedWithSync(t *testing.T) {
	for _, sync := range []string{"sync", "sync --file-system ."} { // the second command calls syncfs
		arguments, mount, control := mountable(t)
		done := filepath.Join(t.TempDir(), "done")
		ended := make(chan error, 1)
		go func() {
			_, err := run(append(arguments, "/bin/sh", "-c", "cd "+mount+"; echo saved > log; "+sync+"; echo lost > other; echo > "+done+"; exec sleep 60"))
			ended <- err
		}()
		for until := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
			if _, err := os.Stat(done); err == nil {
				break
			}
			if time.Now().After(until) {
				t.Fatalf("%s has not returned within a minute", sync)
			}
		}
		counters, err := diskfault.Ask(t.Context(), control, diskfault.Request{Cut: &diskfault.PowerCut{Keep: "none"}})
		must(t, errors.Join(err, <-ended))
		files := filepath.Join(arguments[1], "files")
		left, _ := os.ReadDir(files)
		if saved, err := os.ReadFile(filepath.Join(files, "log")); err != nil || string(saved) != "saved\n" || len(left) != 1 || counters.Lost == 0 {
			t.Errorf("after %s and a power cut, the file contains %q (%v), and the disk has the files %v; want only the saved file. Counters: %+v", sync, saved, err, left, counters)
		}
	}
}

func TestTheProgramDoesNotInheritTheFUSEDevice(t *testing.T) {
	arguments, mount, _ := mountable(t)
	exit, err := run(append(arguments, "/bin/sh", "-c", "ls -l /proc/self/fd > "+filepath.Join(mount, "held")))
	if exit != 0 || err != nil {
		t.Fatalf("the program on the simulated disk ended with exit code %d (%v), want 0", exit, err)
	}
	found, err := filepath.Glob(filepath.Join(arguments[1], "*", "held"))
	if err != nil || len(found) != 1 {
		t.Fatalf("want one file named held, which the program has written; found %v (%v)", found, err)
	}
	held, err := os.ReadFile(found[0])
	if err != nil || !strings.Contains(string(held), "held") || strings.Contains(string(held), "fuse") {
		t.Fatalf("the program must not inherit /dev/fuse; error %v, open files: %s", err, held)
	}
}
