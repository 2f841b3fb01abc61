package scratch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// When a process is killed, the kernel releases the lock on its temporary directory, but the directory remains.
func TestAbandonedReturnsTheDirectoriesOfKilledProcesses(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	running, killed := made(t), made(t)
	file, other := filepath.Join(temp, prefix+"file"), filepath.Join(temp, "other")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Mkdir(other, 0o700), os.Symlink(other, filepath.Join(temp, prefix+"link"))); err != nil {
		t.Fatal(err)
	}
	if gone, err := Abandoned(); err != nil || len(gone) > 0 {
		t.Errorf("Abandoned returned %v and the error %v; want nothing, because the processes are running", gone, err)
	}
	if err := killed.Release(); err != nil { // the kernel releases the lock in the same way when a process is killed
		t.Fatal(err)
	}
	gone, err := Abandoned()
	if err != nil || len(gone) != 1 || gone[0].Path() != killed.path {
		t.Fatalf("Abandoned returned %v, want only %s: %v", gone, killed.path, err)
	}
	if again, err := Abandoned(); err != nil || len(again) > 0 {
		t.Errorf("a second call of Abandoned returned %v and the error %v; want nothing, because the directory is locked", again, err)
	}
	for range 2 { // a second call of Close must also succeed
		if err := errors.Join(gone[0].Close(), running.Close()); err != nil {
			t.Error(err)
		}
	}
	for path, stays := range map[string]bool{running.path: false, killed.path: false, file: true, other: true} {
		if _, err := os.Lstat(path); stays == errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s exists: %v, want %v", path, !stays, stays)
		}
	}
}

// Another process may remove a new directory before Make has locked it. Make must not return a directory that no longer
// exists.
func TestMakeReturnsADirectoryThatExists(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	path := filepath.Join(os.TempDir(), prefix+"1")
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	sweeping := make(chan struct{})
	go func() {
		defer close(sweeping)
		for range 2000 {
			gone, _ := Abandoned()
			for _, d := range gone {
				d.Close()
			}
		}
	}()
	for range 200 {
		d, err := Make()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(d.path); err != nil {
			t.Fatalf("%s is locked, but does not exist: %v", d.path, err)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
	<-sweeping
}

func TestALockedDirectoryCannotBeLockedAgain(t *testing.T) {
	path := t.TempDir()
	first, err := Hold(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Hold(path); !errors.Is(err, ErrInUse) {
		t.Errorf("Hold of a locked directory returned %v, want ErrInUse", err)
	}
	first.Release()
	second, err := Hold(path)
	if err != nil {
		t.Fatal(err)
	}
	second.Release()
}

func TestEndedIsFalseIfTheProcessMayStillRun(t *testing.T) {
	child := exec.Command("true")
	if err := child.Run(); err != nil {
		t.Fatal(err)
	}
	self := Owner()
	place := strings.TrimSuffix(self, fmt.Sprint(os.Getpid()))
	parts := strings.Split(self, "/")
	with := func(part int, value string) string {
		changed := slices.Clone(parts)
		changed[part] = value
		return strings.Join(changed, "/")
	}
	for owner, want := range map[string]bool{
		self: false, place + "1": false, place + fmt.Sprint(child.Process.Pid): true, "": false,
		with(0, "elsewhere"): false, with(1, "another machine with the same name"): false, with(3, "another container"): false,
		with(2, "an earlier boot"): parts[1] != "", // if the machine id is unknown, the owner may run on another machine
	} {
		if got := Ended(owner); got != want {
			t.Errorf("Ended(%q) returned %v, want %v", owner, got, want)
		}
	}
}

// If the parent of a killed process does not wait for it, for example in a container without an init process, the process id stays.
func TestAZombieHasEnded(t *testing.T) {
	if _, err := os.Stat("/proc/self/stat"); err != nil {
		return // not Linux: Ended cannot recognise zombies
	}
	child := exec.Command("true")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer child.Wait()
	owner := strings.TrimSuffix(Owner(), fmt.Sprint(os.Getpid())) + fmt.Sprint(child.Process.Pid)
	for deadline := time.Now().Add(10 * time.Second); !Ended(owner); <-time.After(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("process %d is a zombie, but Ended still returns false", child.Process.Pid)
		}
	}
}

func made(t *testing.T) *Dir {
	t.Helper()
	d, err := Make()
	if err != nil {
		t.Fatal(err)
	}
	return d
}
