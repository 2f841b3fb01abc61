package virtual_test

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/machine"
)

// sameAsOnLinux runs a part of testdata/guest as an ordinary program in dir, and in virtual time.
func sameAsOnLinux(t *testing.T, dir, part string) {
	binary, ordinary := built(t, "./testdata/guest"), filepath.Join(t.TempDir(), "guest")
	if text, err := testenv.Build(ordinary, "./testdata/guest").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	onLinux := exec.CommandContext(t.Context(), ordinary, part, dir)
	onLinux.Env = []string{"HOSTNAME=real"}
	want, err := onLinux.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, want)
	}
	got, limits := guests(t, virtual.Programs{Binary: binary}, nil, part)
	if diff := cmp.Diff(string(want), got); diff != "" || len(limits) > 0 {
		t.Errorf("-Linux +virtual time:\n%s\nlimits: %q", diff, limits)
	}
}

func TestAProgramSeesWhatItSeesOnLinux(t *testing.T) { sameAsOnLinux(t, t.TempDir(), "linux") }

func TestAProgramSeesWhatItSeesOnExt4(t *testing.T) {
	dir := t.TempDir()
	var system unix.Statfs_t
	err := unix.Statfs(dir, &system)
	if err == nil && system.Type != unix.EXT4_SUPER_MAGIC && system.Type != unix.XFS_SUPER_MAGIC {
		err = errors.New("the temporary directory is on neither ext4 nor XFS")
	}
	testenv.Require(t, err)
	sameAsOnLinux(t, dir, "direct")
}

func TestACallThatDiffersFromLinuxIsNamedWithItsCaller(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest")}
	for effect, calls := range map[string][]string{
		"which virtual time does not support": {
			"a Unix socket", "IPv6", "an address outside of the cluster", "a send with the flag 0x1", "a file without a name (O_TMPFILE)",
			"renameat2 with the flags 0x2", "fallocate with the mode 0x8", "the ioctl 0x40049409", "the fcntl 0x400",
			"a copy in the kernel, such as sendfile", "the files of /proc", "a lower limit of the resource 1", "the system call 105",
		},
		"which has no effect in virtual time": {
			"multicast or broadcast", "Nagle's algorithm (SetNoDelay)", "a close that waits (SO_LINGER)", "the socket option 3 of level 6",
			"another owner of a file than root",
		},
	} {
		for _, call := range calls {
			want := regexp.MustCompile(regexp.QuoteMeta(call) + ` in main\.lacking(\.func\d)?, ` + effect)
			if log, limits := guests(t, b, nil, "lacking", call); len(limits) != 1 || !want.MatchString(limits[0]) || !want.MatchString(log) {
				t.Errorf("want the limit %s, got %q and the log:\n%s", want, limits, log)
			}
		}
	}
}

// No test can cut the power of Linux, so the results are from mm/msync.c, do_mmap in mm/mmap.c, generic_write_sync and sync(2).
func TestEachCallMakesDurableWhatLinuxPromisesAndNoMore(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest")}
	for call, want := range map[string]string{
		"sync": "111", "syscall.Sync": "111", "syncfs": "111", "sync_file_range": "000", "O_DSYNC": "010", "hole": "101",
		"msync": "001", "MS_ASYNC": "000", "MAP_PRIVATE": "000", "O_RDONLY": "000", "mprotect": "200", "munmap of a part": "010",
	} {
		if log, limits := guests(t, b, cutPower(control.PowerCut{}), "durable", call); !strings.Contains(log, "pages: "+want) || len(limits) > 0 {
			t.Errorf("after %s, want the pages %s, got the limits %q and:\n%s", call, want, limits, log)
		}
	}
}

func TestARestartKeepsPermissionsTimesAndLinks(t *testing.T) {
	log, _ := guests(t, virtual.Programs{Binary: built(t, "./testdata/guest")}, restart, "kept")
	if want := strings.Repeat("drwxr-x--- 10 -rw-r----- 10 true\ndone\n", 2); log != want {
		t.Errorf("want:\n%sgot:\n%s", want, log)
	}
}

func TestARestartKeepsTheTimeThatAFastClockGaveAFile(t *testing.T) {
	log, _ := guests(t, virtual.Programs{Binary: built(t, "./testdata/guest")}, func(ctx context.Context, c harness.Cluster) error {
		err := c.(containers.Simulated).SetClockRate("n1", 4)
		time.Sleep(20 * time.Second)
		return errors.Join(err, restart(ctx, c))
	}, "late")
	if want := strings.Repeat("01:40\ndone\n", 2); log != want {
		t.Errorf("want:\n%sgot:\n%s", want, log)
	}
}

func TestAProgramHasTimeZonesAndAUser(t *testing.T) {
	if log, _ := guests(t, virtual.Programs{Binary: built(t, "./testdata/guest")}, nil, "machine"); log != "1 root 0 0 0 <nil>\ndone\n" {
		t.Errorf("want the hour 1 in Berlin, and the user root, got:\n%s", log)
	}
}

func TestEachQueryOfDNSGetsItsAnswerAtOnce(t *testing.T) {
	lab := &machine.Setup{}
	for _, name := range []string{"n1", "n2"} {
		lab.Machines = append(lab.Machines, machine.Machine{Name: name, Aliases: []string{"all"}, Args: []string{"guest", "lookups", "/tmp"}})
	}
	log, limits := guests(t, virtual.Programs{Binary: built(t, "./testdata/guest"), Lab: lab}, nil, "lookups")
	if want := strings.Repeat("true true true true 2\n", 2) + "at once: true\ndone\n"; log != want || len(limits) > 0 {
		t.Errorf("want:\n%sgot the limits %q and:\n%s", want, limits, log)
	}
}

// The connections are open from 55 s on, and the faults begin at 60 s.
func TestTheOptionsOfAConnectionDecideWhenItEnds(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest")}
	partition := func(ctx context.Context, c harness.Cluster) error {
		_, err := c.(control.Networker).Cut(ctx, []control.Link{{From: "n1", To: "n2"}})
		time.Sleep(2 * time.Minute)
		return err
	}
	reboot := func(ctx context.Context, c harness.Cluster) error {
		return errors.Join(c.(control.Disker).CutPower(ctx, []string{"n2"}, control.PowerCut{}), c.Start(ctx, "n2"))
	}
	for want, fault := range map[string]func(context.Context, harness.Cluster) error{
		"user timeout: 8s, connection timed out\nfast probes: 10s, connection timed out\n" +
			"usual probes: 2m30s, connection timed out\n": partition,
		"user timeout: 6s, connection reset by peer\nfast probes: 8s, connection reset by peer\n" +
			"usual probes: 15s, connection reset by peer\n": reboot,
	} {
		if log, limits := guests(t, b, fault, "timeouts"); log != "done\n"+want || len(limits) > 0 {
			t.Errorf("want:\n%sgot the limits %q and:\n%s", want, limits, log)
		}
	}
}

func TestTheAssertionsOfAllProcessesSurviveAPowerCut(t *testing.T) {
	b := virtual.Programs{Binary: built(t, "./testdata/guest")}
	for _, env := range [][]string{nil, {control.AssertionsVariable + "=sdk.jsonl"}} {
		b.Lab = &machine.Setup{Env: env}
		guests(t, b, func(ctx context.Context, c harness.Cluster) error {
			err := cutPower(control.PowerCut{})(ctx, c)
			time.Sleep(time.Second)
			if lines, _ := c.(control.Asserter).Assertions(ctx, "n1"); string(lines) != "{}\n{}\n" {
				t.Errorf("with the variables %q, want a line of each process, got %q", env, lines)
			}
			return err
		}, "asserts")
	}
}

func TestTheSpeedNamesTheBusiestNode(t *testing.T) {
	var cluster harness.Cluster
	guests(t, virtual.Programs{Binary: built(t, "./testdata/guest")}, func(ctx context.Context, c harness.Cluster) error {
		cluster = c
		return c.(control.Pauser).Pause(ctx, "n1")
	}, "gossip")
	speed := cluster.(control.Timed).Speed()
	if speed.Virtual.Round(time.Second) != 2*time.Minute || speed.CPU <= 0 || speed.Busiest != "n2" || speed.MessagesPerSecond != 1 {
		t.Errorf("want two minutes in which n2 has sent a message each second, got %#v", speed)
	}
}
