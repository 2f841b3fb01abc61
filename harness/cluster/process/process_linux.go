package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/harness"
)

func supported() error { return nil }

// inOwnMounts gives the node a new mount namespace, which disappears when the last process in it ends. If the lab does not
// run as root, it can create a mount namespace only together with a user namespace.
func inOwnMounts(a *syscall.SysProcAttr) {
	a.Unshareflags |= syscall.CLONE_NEWNS
	if os.Geteuid() != 0 {
		a.Cloneflags |= syscall.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
}

// state reads /proc/<pid>/stat (proc(5)): the third field is the state, the 22nd the start time in ticks since boot.
func (p *process) state(ctx context.Context) (harness.Probe, error) {
	if p.ended() {
		return harness.Probe{State: harness.Exited, Exit: p.exit}, nil
	}

	fields, err := readStat(fmt.Sprintf("/proc/%d/stat", p.pid))
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
		return p.final(ctx) // the process has ended since the first check
	}
	if err != nil {
		return harness.Probe{}, fmt.Errorf("process: probe: %w", err)
	}

	ticks, err := strconv.ParseInt(fields[19], 10, 64)
	if err != nil {
		return harness.Probe{}, fmt.Errorf("process: probe: parse the start time: %w", err)
	}
	probe := harness.Probe{State: harness.Running, PID: p.pid,
		Started: bootTime().Add(time.Duration(ticks) * (time.Second / ticksPerSecond))}
	probe.Ran = ran(p.pid)

	state := fields[0]
	if isZombie(state) {
		state = threadState(p.pid)
	}
	switch {
	case state == "T" || state == "t":
		probe.State = harness.Paused
	case isZombie(state):
		return p.final(ctx)
	}
	return probe, nil
}

// final waits for the exit code of a process that has ended.
func (p *process) final(ctx context.Context) (harness.Probe, error) {
	if err := p.wait(ctx); err != nil {
		return harness.Probe{}, err
	}
	return harness.Probe{State: harness.Exited, Exit: p.exit}, nil
}

// readStat returns the fields of a stat file, beginning with the state of the process or thread.
func readStat(path string) ([]string, error) {
	stat, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	// The second field is the program's name in brackets and may itself contain spaces and brackets.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) < 20 {
		return nil, fmt.Errorf("cannot read %q", stat)
	}
	return fields, nil
}

func isZombie(state string) bool { return strings.Contains("ZXx", state) }

// threadState returns the state of a thread that has not ended, or "Z" if all threads have ended. The main thread of a process can
// end before the other threads (pthread_exit). The kernel then reports the process as a zombie, although it still runs.
func threadState(pid int) string {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, path := range threads {
		if fields, err := readStat(path); err == nil && !isZombie(fields[0]) { // readStat fails if the thread has ended
			return fields[0]
		}
	}
	return "Z"
}

// ran returns the number of context switches of all threads (proc(5), status), which does not change while the process is
// paused. If a thread ends during the count, the result is zero.
func ran(pid int) (times uint64) {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return 0
	}
	for _, thread := range threads {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/status", pid, thread.Name()))
		if err != nil {
			return 0
		}
		for line := range strings.Lines(string(status)) {
			if name, count, _ := strings.Cut(line, ":"); strings.HasSuffix(name, "ctxt_switches") {
				n, _ := strconv.ParseUint(strings.TrimSpace(count), 10, 64)
				times += n
			}
		}
	}
	return times
}

// ticksPerSecond is USER_HZ, which is 100 on every Linux that Go runs on.
const ticksPerSecond = 100

// bootTime is read once, so that the start time of one process is the same at every probe.
var bootTime = sync.OnceValue(func() time.Time {
	var up unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &up); err != nil {
		return time.Unix(0, 0) // start times then count from 1970, but still differ between processes
	}
	return time.Now().Add(-time.Duration(up.Nano())).Round(0)
})

// marked returns the processes that have the environment variable from markOf. Child processes inherit this variable.
func marked(mark string) (pids []int) {
	all, _ := filepath.Glob("/proc/[0-9]*/environ")
	for _, path := range all {
		environ, err := os.ReadFile(path) // fails for processes of other users; empty if the process has ended
		if err != nil || !bytes.Contains(append([]byte{0}, environ...), []byte("\x00"+mark+"\x00")) {
			continue
		}
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path))); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// probe returns the state of the node's process. Signals for the node do not reach its child processes in other process groups.
// If the node is paused or has ended, but such a child still runs, probe returns an error.
func (p *process) probe(ctx context.Context) (harness.Probe, error) {
	probe, err := p.state(ctx)
	if err != nil || probe.State == harness.Running {
		return probe, err
	}
	for _, pid := range marked(p.mark) {
		if group, err := syscall.Getpgid(pid); err == nil && group != p.pid {
			return harness.Probe{}, fmt.Errorf("process: the state of the node is %s, but process %d, "+
				"which it started in another process group, is still running", probe.State, pid)
		}
	}
	return probe, nil
}

// outlivers gives the child processes of a dead node 2 s to end. Then it kills the remaining ones, and returns their ids.
func outlivers(mark string) (pids []int) {
	for deadline := time.Now().Add(2 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		if pids = marked(mark); len(pids) == 0 || time.Now().After(deadline) {
			break
		}
	}
	for _, pid := range pids {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	return pids
}
