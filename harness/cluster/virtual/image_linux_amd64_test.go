package virtual_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/bubble/enter"
	"raftlab/internal/virtual/machine"
)

// script returns a service whose image is this machine. It has a volume at /mnt.
func script(name, volume, text string) machine.Machine {
	mounts := []machine.Mount{{Target: "/mnt", Kind: machine.Volume, Name: volume}}
	container := &machine.Container{Root: "/", Mounts: mounts}
	return machine.Machine{Name: name, Service: name, Args: []string{"sh", "-c", text}, Container: container}
}

// project runs an application for ten seconds, calls do, and returns the log of `db` after ten more seconds.
func project(t *testing.T, lab *machine.Setup, do func(context.Context, harness.Cluster) error) (log string, err error) {
	t.Helper()
	testenv.Long(t)
	testenv.Require(t, machine.CheckSupervisor())
	dir, err := harness.CreateRunDir(t.TempDir(), "project", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	lab.Application = true
	enter.Bubble(t.Context(), func(ctx context.Context) {
		ctx, lab.Abort = context.WithTimeout(ctx, time.Hour)
		var c harness.Cluster
		if c, err = (virtual.Programs{Seed: 1, Lab: lab}).Start(ctx, &guest{}, 0, dir); err != nil {
			return
		}
		time.Sleep(10 * time.Second)
		if do != nil {
			err = do(ctx, c)
			time.Sleep(10 * time.Second)
		}
		err = errors.Join(err, c.(control.Exact).Broken(), c.Log(ctx, "db", &text), c.Close(ctx))
	})
	return text.String(), err
}

func expectLog(t *testing.T, lab *machine.Setup, do func(context.Context, harness.Cluster) error, want string) {
	t.Helper()
	if log, err := project(t, lab, do); err != nil || log != want {
		t.Errorf("seed 1: the log is %q, and the error %v; want %q", log, err, want)
	}
}

func TestAServiceStartsAfterItsJobAndAHealthyService(t *testing.T) {
	job, slow := script("job", "shared", "sleep 3; echo job > /mnt/a"), script("slow", "shared", "sleep 5; echo slow > /mnt/b; sleep 99")
	slow.Container.Health = &machine.Health{Args: []string{"test", "-e", "/mnt/b"}, Interval: time.Second, Timeout: time.Second, Retries: 9}
	db := script("db", "shared", "cat /mnt/a /mnt/b")
	db.AfterSuccess, db.AfterHealthy = []string{"job"}, []string{"slow"}
	expectLog(t, &machine.Setup{Machines: []machine.Machine{db, job, slow}}, nil, "job\nslow\n")
}

func TestAJobThatFailsEndsTheStartWithItsLog(t *testing.T) {
	db := script("db", "a", "true")
	db.AfterSuccess = []string{"job"}
	_, err := project(t, &machine.Setup{Machines: []machine.Machine{db, script("job", "b", "echo no table; exit 3")}}, nil)
	if err == nil || !strings.Contains(err.Error(), "job exited with code 3: no table") {
		t.Errorf("got %v", err)
	}
}

func TestAPolicyRestartsAServiceAsOftenAsItSays(t *testing.T) {
	db := script("db", "data", "echo up; exit 1")
	db.Restart = machine.Restart{OnFailure: true, Attempts: 2}
	expectLog(t, &machine.Setup{Machines: []machine.Machine{db}}, nil, "up\nup\nup\n")
}

func kill(name string) func(context.Context, harness.Cluster) error {
	return func(ctx context.Context, c harness.Cluster) error {
		return c.(control.Killer).Kill(ctx, name, syscall.SIGKILL)
	}
}

func TestAPolicyDoesNotUndoAKill(t *testing.T) {
	db := script("db", "data", "echo up; sleep 99")
	db.Restart = machine.Restart{OnFailure: true, OnSuccess: true}
	expectLog(t, &machine.Setup{Machines: []machine.Machine{db}}, kill("db"), "up\n")
}

func TestAServiceHasItsNameOnlyWhileItRuns(t *testing.T) {
	db := script("db", "a", `for s in 5 10; do sleep $s; set -- $(getent hosts peer); echo "${1:-unknown}"; done`)
	peer := script("peer", "b", "sleep 99")
	peer.IP = netip.MustParseAddr("10.9.0.7")
	expectLog(t, &machine.Setup{Machines: []machine.Machine{db, peer}}, kill("peer"), "10.9.0.7\nunknown\n")
}

func TestAClientGetsTheAddressOfAnImageAsInContainers(t *testing.T) {
	db := script("db", "data", "sleep 99")
	db.IP, db.Port = netip.MustParseAddr("10.9.0.7"), 80
	expectLog(t, &machine.Setup{Machines: []machine.Machine{db}}, func(ctx context.Context, c harness.Cluster) error {
		endpoint, err := c.Endpoint(ctx, "db")
		if endpoint != "10.9.0.7:80" {
			t.Errorf("the endpoint is %s", endpoint)
		}
		return err
	}, "")
}

func TestAPowerCutLeavesAnImageOnlyWhatItHasSynced(t *testing.T) {
	const text = `cd /mnt; grep -s . link b; echo kept > a; ln -sf a link; : > b; sync a b .; echo lost > b; sleep 99`
	for ignored, want := range map[bool]string{false: "link:kept\n", true: ""} {
		lab := &machine.Setup{Machines: []machine.Machine{script("db", "data", text)}, Disks: []string{"db"}, IgnoreFsync: ignored}
		expectLog(t, lab, losePower, want)
	}
}

func losePower(ctx context.Context, c harness.Cluster) error {
	return errors.Join(c.(control.Disker).CutPower(ctx, []string{"db"}, control.PowerCut{Keep: "none"}), c.Start(ctx, "db"))
}

// onDisk returns a project whose only service has its volume on a simulated disk.
func onDisk(text string) *machine.Setup {
	return &machine.Setup{Machines: []machine.Machine{script("db", "data", text)}, Disks: []string{"db"}}
}

func TestASynchronousWriteOfAnImageMakesOnlyItsPagesDurable(t *testing.T) {
	const text = `cd /mnt; grep -aos -e lost -e kept a; : > a; sync a .; echo lost >> a
		echo kept | dd of=a bs=8192 seek=1 oflag=dsync conv=notrunc status=none; sleep 99`
	expectLog(t, onDisk(text), losePower, "kept\n")
}

func TestAnFsyncReachesAFileThatHasLostItsFirstName(t *testing.T) {
	const text = `cd /mnt; grep -s . b && sleep 99; exec 3> a; echo kept >&3; ln a b; rm a; sync .
		dd if=/dev/null conv=fsync status=none >&3; sleep 99`
	expectLog(t, onDisk(text), losePower, "kept\n")
}

func TestTheVerdictNamesAnFsyncOutsideOfTheVolumes(t *testing.T) {
	expectLog(t, onDisk(": > /dev/shm/a; sync /mnt /dev/shm/a /etc/passwd; sleep 99"), func(_ context.Context, c harness.Cluster) error {
		limits := c.(control.Lenient).Limits()
		if len(limits) != 1 || !strings.Contains(limits[0], "outside the volumes, such as in /etc") {
			t.Errorf("the limits are %q", limits)
		}
		return nil
	}, "")
}

func TestAnAbortAfterARefusedCallIsNotTheFaultOfTheService(t *testing.T) {
	db := script("db", "data", "sleep 1; chroot /etc true; kill -ABRT $$")
	db.Container.Init = true
	_, err := project(t, &machine.Setup{Machines: []machine.Machine{db}}, nil)
	if err == nil || !strings.Contains(err.Error(), "after asking for a chroot to another directory") {
		t.Errorf("got %v", err)
	}
}

func TestAnEndAfterAnIgnoredCallIsNotTheFaultOfTheService(t *testing.T) {
	db := script("db", "data", "sleep 1; sleep 9 & kill -STOP $!; exit 1")
	_, err := project(t, &machine.Setup{Machines: []machine.Machine{db}}, nil)
	if err == nil || !strings.Contains(err.Error(), "after asking for the report of a stopped process") {
		t.Errorf("seed 1: got %v", err)
	}
}

func TestTheSeedShufflesTheAddressesOfReplicas(t *testing.T) {
	firstAddresses := func() string {
		db := script("db", "a", `sleep 1; for i in 1 2 3 4 5 6 7 8; do set -- $(getent hosts api); echo $1; done; sleep 99`)
		peer := script("peer", "b", "sleep 99")
		db.Aliases, peer.Aliases = []string{"api"}, []string{"api"}

		log, err := project(t, &machine.Setup{Machines: []machine.Machine{db, peer}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return log
	}

	first, again := firstAddresses(), firstAddresses()
	different := slices.Compact(slices.Sorted(strings.FieldsSeq(first)))
	if len(different) != 2 || first != again {
		t.Errorf("seed 1 gave %q, and then %q; want both addresses, in the same order", first, again)
	}
}

func TestAJobSaysSoAndLendsItsImageToSeveralInvariants(t *testing.T) {
	job, twin := script("db", "data", "true"), script("db-load", "data", "")
	job.Once = true
	lab := &machine.Setup{Machines: []machine.Machine{job}, Twins: map[string]machine.Machine{"db": twin}}

	expectLog(t, lab, func(ctx context.Context, c harness.Cluster) error {
		in := c.(containers.Host).Inside()
		state, err := in.State(ctx, "db")
		if err != nil || !state.Once {
			return fmt.Errorf("the state is %+v, and the error %v; want Once", state, err)
		}

		for _, command := range []string{": > /dev/shm/a", "test -e /dev/shm/a"} {
			twin, err := in.Twin(ctx, "db", "", nil)
			if err != nil {
				return err
			}
			shell, _ := twin.Open(ctx)
			out, err := shell.Run(ctx, containers.Request{Args: []string{"sh", "-c", command}})
			if err != nil || out.Exit != 0 {
				return fmt.Errorf("%s gave %+v, and the error %v", command, out, err)
			}
		}
		return nil
	}, "")
}

func TestAnImageShowsItsPortsAndTheBytesOfItsConnections(t *testing.T) {
	_, err := exec.LookPath("perl")
	testenv.Require(t, err)
	db := script("db", "a", `perl -MIO::Socket::INET -e '@s = map IO::Socket::INET->new(LocalAddr => $_, Listen => 1), ":80", "127.0.0.1:81"; sleep 99'`)
	api := script("api", "b", `sleep 1; perl -MIO::Socket::INET -e '$c = IO::Socket::INET->new("db:80"); print $c "hello"; sleep 99'`)

	expectLog(t, &machine.Setup{Machines: []machine.Machine{api, db}}, func(ctx context.Context, c harness.Cluster) error {
		in := c.(containers.Host).Inside()
		ports, err := in.Listening(ctx, "db")
		if err != nil || !slices.Equal(ports, []int{80}) {
			return fmt.Errorf("the ports are %v, and the error %v; want 80", ports, err)
		}

		all, err := in.Connections(ctx, "api")
		if err != nil || len(all) != 1 || all[0].Port != 80 || !all[0].Open || all[0].Bytes != 5 {
			return fmt.Errorf("the connections are %+v, and the error %v; want an open one with 5 bytes", all, err)
		}
		return nil
	}, "")
}

// killSupervisor kills the child of this process that is one.
func killSupervisor(context.Context, harness.Cluster) error {
	lists, _ := filepath.Glob("/proc/self/task/*/children")
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for child := range strings.FieldsSeq(string(children)) {
			name, _ := os.ReadFile("/proc/" + child + "/cmdline")
			pid, err := strconv.Atoi(child)
			if err == nil && string(name) == "raftlab-supervisor\x00" {
				return syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	}
	return errors.New("the test has no supervisor")
}

func TestAKilledSupervisorIsNotTheFaultOfTheService(t *testing.T) {
	_, err := project(t, onDisk("sleep 15; sleep 99"), killSupervisor)
	if err == nil || !strings.Contains(err.Error(), "killed from outside") {
		t.Errorf("got %v", err)
	}
	expectLog(t, onDisk("sleep 1; exit 137"), nil, "")
}

// expectAfterRestart runs a script twice, ten seconds apart, without a simulated disk.
func expectAfterRestart(t *testing.T, text, want string) {
	t.Helper()
	lab := &machine.Setup{Machines: []machine.Machine{script("db", "data", text+"; sleep 99")}}
	expectLog(t, lab, func(ctx context.Context, c harness.Cluster) error {
		return errors.Join(kill("db")(ctx, c), c.Start(ctx, "db"))
	}, want)
}

func TestTheMonotonicClockOfAnImageGoesOnAfterARestart(t *testing.T) {
	expectAfterRestart(t, "cut -c 1-3 /proc/uptime", "100\n101\n")
}

func TestASocketThatAServiceHasLeftInItsVolumeIsNoLimit(t *testing.T) {
	_, err := exec.LookPath("perl")
	testenv.Require(t, err)
	const text = `perl -e '$a = "\1\0/mnt/s\0"; socket S, 1, 1, 0; connect S, $a; print "$!\n"; bind S, $a'`
	expectAfterRestart(t, text, "No such file or directory\nConnection refused\n")
}

func TestAFileInAVolumeKeepsItsTimeOverARestart(t *testing.T) {
	expectAfterRestart(t, "sleep 3; test -e /mnt/a || echo > /mnt/a; date -r /mnt/a +%S", "03\n03\n")
}

func TestAnImageSeesThatItsDiskIsFull(t *testing.T) {
	const text = `stat -fc %a /mnt | grep -cx 0; sleep 15; stat -fc %a /mnt | grep -cx 0; stat -fc %a /dev | grep -cx 0; sleep 99`
	expectLog(t, onDisk(text), func(ctx context.Context, c harness.Cluster) error {
		return c.(control.Disker).SetDisk(ctx, "db", control.Disk{Full: true})
	}, "0\n1\n0\n")
}

func TestAnImageHasADefaultRoute(t *testing.T) {
	lab := &machine.Setup{Machines: []machine.Machine{script("db", "data", `grep -c '^eth0.00000000' /proc/net/route; sleep 99`)}}
	expectLog(t, lab, nil, "1\n")
}

// Perl makes the calls clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, ...), and inotify_init and inotify_add_watch(..., IN_CREATE).
const (
	sleepUntilWall = `perl -e '$at = pack "q2", time + 600, 0; syscall 230, 0, 1, $at, 0'`
	awaitNewFile   = `perl -e '$dir = "/mnt"; $fd = syscall 253; syscall 254, $fd, $dir, 256; $b = " " x 999; syscall 0, $fd, $b, 999'`
)

func TestAJumpOfItsClockWakesAnIdleImage(t *testing.T) {
	lab := &machine.Setup{Machines: []machine.Machine{script("db", "data", sleepUntilWall+"; echo woken; sleep 99")}}
	expectLog(t, lab, func(ctx context.Context, c harness.Cluster) error {
		return c.(control.ClockChanger).SetClock(ctx, "db", time.Hour)
	}, "woken\n")
}

func TestAFileOfAnotherServiceWakesAWatcherOfTheirVolume(t *testing.T) {
	watcher := script("db", "shared", awaitNewFile+"; ls /mnt; sleep 99")
	writer := script("api", "shared", "sleep 5; : > /mnt/new; sleep 99")
	expectLog(t, &machine.Setup{Machines: []machine.Machine{writer, watcher}}, nil, "new\n")
}
