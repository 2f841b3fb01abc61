package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// job is the command with all its descendants, also those in other process groups and sessions, as timeout, set -m and daemons make them.
//
// An orphan becomes a child of its nearest ancestor that is a subreaper (PR_SET_CHILD_SUBREAPER in prctl(2)). The guard and raftd lock are
// subreapers, so the job is always the tree below one of them.
type job struct {
	group int          // of the command; 0 until it has started
	root  atomic.Int64 // the process id of the guard, or of raftd lock after the guard was killed

	// strangers are the children that the caller had before the job. In `raftd lock ... > >(tee log)`, bash makes tee such a child.
	strangers []int
}

// newJob returns the job of the processes that the caller will start.
func newJob() *job {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // exists since Linux 3.4

	j := &job{}
	j.moveTo(os.Getpid())
	if hasChildren() {
		for _, p := range readProcesses()[os.Getpid()] {
			j.strangers = append(j.strangers, p.id)
		}
	}
	return j
}

// moveTo names the process below which the job is now.
func (j *job) moveTo(root int) { j.root.Store(int64(root)) }

// ownProgram also works if an upgrade has replaced the file during the wait for the lock (proc_pid_exe(5)).
func ownProgram() (string, error) { return "/proc/self/exe", nil }

// nameGuard saves the guard from an operator who kills all processes with the name raftd (proc_pid_comm(5)).
func nameGuard() { _ = os.WriteFile("/proc/self/comm", []byte(guardCommand), 0) }

// dieWithCaller covers a kill of both raftd lock and its guard, but only for the process group of the command.
//
// With O_ASYNC, each end of a pipe sends a signal to its owner when the other end is closed (pipe_release in fs/pipe.c). F_SETOWN and
// F_SETSIG choose the owner and the signal (fcntl(2)). The pipe stays open until the caller ends.
func (j *job) dieWithCaller() {
	var ends [2]int
	if unix.Pipe2(ends[:], unix.O_CLOEXEC) != nil {
		return // the guard remains
	}

	for _, end := range ends {
		_, _ = unix.FcntlInt(uintptr(end), unix.F_SETOWN, -j.group)
		_, _ = unix.FcntlInt(uintptr(end), unix.F_SETSIG, int(unix.SIGKILL))
		_, _ = unix.FcntlInt(uintptr(end), unix.F_SETFL, unix.O_ASYNC)
	}
}

// stop sends a signal that should end the job, and continues stopped processes, which would not get it. A raftd lock in the job passes the
// signal on to its own job, which therefore does not get it from here: many programs take a second signal as the order to end at once.
func (j *job) stop(s unix.Signal) error {
	if s == unix.SIGKILL {
		return j.kill()
	}

	members := j.members(func(p process) bool { return p.name != guardCommand })
	err := j.send(s, members)
	_ = j.send(unix.SIGCONT, members)
	return err
}

// kill returns ESRCH if the job is gone, and EPERM if one of its processes belongs to another user.
func (j *job) kill() error {
	members := j.members(everyProcess)
	err := j.send(unix.SIGKILL, members)

	foreign := func(p process) bool { return errors.Is(unix.Kill(p.id, 0), unix.EPERM) }
	if slices.ContainsFunc(members, foreign) {
		return unix.EPERM
	}
	return err
}

// send returns ESRCH if the signal has found no process. The group of the command gets it as a whole, so that no new process escapes.
func (j *job) send(s unix.Signal, members []process) error {
	var targets []int
	for _, p := range members {
		if p.group == j.group {
			targets = append(targets, -j.group)
		} else {
			targets = append(targets, p.id)
		}
	}
	slices.Sort(targets)

	var result error = unix.ESRCH
	for _, target := range slices.Compact(targets) {
		if !errors.Is(unix.Kill(target, s), unix.ESRCH) {
			result = nil
		}
	}
	return result
}

// hasProcesses is for the root of the job. It reaps the processes that have ended. They count once more, because the list can miss a
// child that they have started at the last moment.
func (j *job) hasProcesses() bool {
	if !hasChildren() {
		return false
	}

	members := j.members(everyProcess)
	for _, p := range members {
		_, _ = unix.Wait4(p.id, nil, unix.WNOHANG, nil) // fails for the child of another process
	}
	return len(members) > 0
}

func hasChildren() bool {
	err := unix.Waitid(unix.P_ALL, 0, new(unix.Siginfo), unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return !errors.Is(err, unix.ECHILD)
}

func everyProcess(process) bool { return true }

// members returns the processes of the job. It leaves out each process that `wanted` refuses, with its descendants.
func (j *job) members(wanted func(process) bool) (members []process) {
	children := readProcesses()
	if children == nil && j.group != 0 && unix.Kill(-j.group, 0) == nil {
		return []process{{id: j.group, group: j.group}} // only the group is known
	}

	for parents := []int{int(j.root.Load())}; len(parents) > 0; parents = parents[1:] {
		for _, p := range children[parents[0]] {
			if wanted(p) && !slices.Contains(j.strangers, p.id) {
				members = append(members, p)
				parents = append(parents, p.id)
			}
		}
		delete(children, parents[0]) // the list is not of one moment, so an id that is used again could close a circle
	}
	return members
}

// process has the first fields of proc_pid_stat(5).
type process struct {
	id, parent, group int
	name              string
}

// readProcesses returns the children of each process. It returns nil if /proc has the ids of another namespace, as after unshare --pid.
func readProcesses() map[int][]process {
	self, _ := os.Readlink("/proc/self")
	entries, err := os.ReadDir("/proc")
	if err != nil || self != strconv.Itoa(os.Getpid()) {
		return nil
	}

	children := map[int][]process{}
	for _, entry := range entries {
		p, ok := readProcess(entry.Name())
		if ok {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	return children
}

// readProcess returns false for an entry of /proc that is no process, or has gone.
func readProcess(entry string) (p process, ok bool) {
	id, err := strconv.Atoi(entry)
	if err != nil {
		return p, false
	}

	stat, _ := os.ReadFile("/proc/" + entry + "/stat")
	opening := bytes.IndexByte(stat, '(')
	closing := bytes.LastIndexByte(stat, ')') // the name can contain any character
	if opening < 0 || closing < opening {
		return p, false
	}

	p = process{id: id, name: string(stat[opening+1 : closing])}
	var state string
	_, err = fmt.Sscan(string(stat[closing+1:]), &state, &p.parent, &p.group)
	return p, err == nil
}
