//go:build linux

package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Held is the state of the processes that `agent hold` has stopped.
type Held struct {
	Threads int    `json:"threads"`
	Ran     uint64 `json:"ran"` // number of context switches of all threads, which stays the same while the threads are stopped
}

// holder stops the processes of a node's container with ptrace. Signals would not stop process 1 of this container: the agent
// runs in the same PID namespace, and the kernel ignores SIGSTOP and SIGKILL that process 1 gets from its own namespace. When
// the agent ends, even by a crash, the kernel continues the processes. After a call of kill, the kernel kills them instead.
type holder struct {
	container string          // id
	signals   map[int]uintptr // for each stopped thread: the signal that release delivers to the thread, or 0
	spared    []string        // paths of programs whose processes the holder leaves alone
	killing   bool            // true after a call of kill: the kernel kills the threads when the agent ends
}

// runHold stops all threads of a container, and prints "ready". Then it answers each line of stdin with the state of the threads.
// When stdin is closed, runHold continues the threads. After the line "kill", it kills the threads instead. After the line "term",
// it continues the threads, and sends SIGTERM to the first process of the container.
func runHold(container string, stdin io.Reader, stdout io.Writer) error {
	runtime.LockOSThread() // only the thread that has stopped another thread can continue it
	h := holder{container: container, signals: map[int]uintptr{}}
	defer h.release()
	if err := h.stop(); err != nil {
		return err
	}
	fmt.Fprintln(stdout, `"ready"`)

	terminate := false
	for lines := bufio.NewScanner(stdin); lines.Scan(); {
		switch lines.Text() {
		case "kill":
			if err := h.kill(); err != nil {
				return err
			}
		case "term":
			terminate = true
		}
		if err := json.NewEncoder(stdout).Encode(h.state()); err != nil {
			return err
		}
	}

	if !terminate {
		return nil
	}
	first, err := h.first()
	h.release()
	return errors.Join(err, unix.Kill(first, unix.SIGTERM))
}

// processes returns the processes of the container. The names of their cgroups contain the id of the container.
func (h *holder) processes() (pids []int) {
	all, _ := filepath.Glob("/proc/[0-9]*/cgroup")
	for _, path := range all {
		groups, _ := os.ReadFile(path)
		program, _ := os.Readlink(filepath.Join(filepath.Dir(path), "exe"))
		if strings.Contains(string(groups), h.container) && !slices.Contains(h.spared, program) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)
	return pids
}

func (h *holder) threads() (tids []int) {
	for _, pid := range h.processes() {
		threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid)) // fails if the process has ended
		for _, thread := range threads {
			tid, _ := strconv.Atoi(thread.Name())
			tids = append(tids, tid)
		}
	}
	return tids
}

func (h *holder) first() (int, error) {
	pids := h.processes()
	if len(pids) == 0 {
		return 0, fmt.Errorf("%w: no process of container %s is visible, because the container runtime does not share process namespaces",
			errUnsupported, h.container)
	}
	return pids[0], nil
}

// stop stops all threads. A thread can start new threads before it is stopped, so stop repeats the search until all are stopped.
func (h *holder) stop() error {
	if _, err := h.first(); err != nil {
		return err
	}
	for {
		found := slices.DeleteFunc(h.threads(), func(tid int) bool {
			_, stopped := h.signals[tid]
			return stopped || ended(tid)
		})
		if len(found) == 0 {
			return nil
		}
		for _, tid := range found {
			if err := h.stopThread(tid); err != nil && !errors.Is(err, unix.ESRCH) && !ended(tid) { // ESRCH: the thread has ended
				return fmt.Errorf("stop thread %d: %w", tid, explainPtrace(err))
			}
		}
	}
}

// ended reports whether a thread has ended. The kernel still lists the thread of a zombie process, but ptrace cannot stop it.
func ended(tid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", tid))
	state := stat[bytes.LastIndexByte(stat, ')')+1:] // the state follows the name of the program, which is in parentheses
	return err != nil || bytes.HasPrefix(state, []byte(" Z")) || bytes.HasPrefix(state, []byte(" X"))
}

func (h *holder) stopThread(tid int) error {
	if err := unix.PtraceSeize(tid); err != nil {
		return err
	}
	if err := unix.PtraceInterrupt(tid); err != nil {
		return err
	}

	var status unix.WaitStatus
	for {
		_, err := unix.Wait4(tid, &status, unix.WALL, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if errors.Is(err, unix.ECHILD) || err == nil && !status.Stopped() {
			return unix.ESRCH
		}
		if err != nil {
			return err
		}
		break
	}

	h.signals[tid] = 0
	if int(status)>>16 != unix.PTRACE_EVENT_STOP { // a signal stopped the thread, so release must deliver this signal
		h.signals[tid] = uintptr(status.StopSignal())
	}
	return nil
}

// release continues all threads. If killing is true, release ends the agent, so that the kernel kills the threads.
func (h *holder) release() {
	if h.killing {
		os.Exit(0)
	}
	for tid, signal := range h.signals {
		// An error means that the thread has ended.
		unix.RawSyscall6(unix.SYS_PTRACE, unix.PTRACE_DETACH, uintptr(tid), 0, signal, 0, 0)
	}
	clear(h.signals)
}

// kill makes the kernel kill the stopped threads when the agent ends for any reason. Process 1 of the container ends too,
// although it ignores a SIGKILL from the agent.
func (h *holder) kill() error {
	for tid := range h.signals {
		if err := unix.PtraceSetOptions(tid, unix.PTRACE_O_EXITKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("kill thread %d: %w", tid, err)
		}
	}
	h.killing = true
	return nil
}

func explainPtrace(err error) error {
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOSYS) {
		return fmt.Errorf("%w: %w: the agent needs the capability SYS_PTRACE, and a seccomp profile that allows ptrace",
			errUnsupported, err)
	}
	return err
}

func (h *holder) state() Held {
	held := Held{Threads: len(h.signals)}
	for tid := range h.signals {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", tid)) // an error means that the thread has ended
		for line := range strings.Lines(string(status)) {
			if name, count, _ := strings.Cut(line, ":"); strings.HasSuffix(name, "ctxt_switches") {
				n, _ := strconv.ParseUint(strings.TrimSpace(count), 10, 64)
				held.Ran += n
			}
		}
	}
	return held
}
