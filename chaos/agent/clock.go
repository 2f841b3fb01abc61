//go:build linux

package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	"raftlab/internal/backend/wallclock"
)

// diskAgents are the paths of the program that simulates the disk of a node, in our containers and in those of a compose project. It runs
// in the container of the node, but keeps its clock. Its reads would be no evidence, and a thread that waits for the disk could not be
// stopped after it.
var diskAgents = []string{"/raftlab-disk-agent", "/raftlab-disk/agent"}

const clockTimeout = 5 * time.Second

// runClock changes the wall clock of all processes of a container, and prints "ready". Then it answers each line of stdin with a
// wallclock.Use. When stdin is closed, runClock corrects the clock.
func runClock(container string, by time.Duration, stdin io.Reader, stdout io.Writer) error {
	runtime.LockOSThread() // only the thread that has stopped another thread with ptrace can continue it
	h := &holder{container: container, signals: map[int]uintptr{}, spared: diskAgents}
	if err := h.setClocks(by); err != nil {
		return errors.Join(err, h.setClocks(0))
	}
	fmt.Fprintln(stdout, `"ready"`)
	for lines := bufio.NewScanner(stdin); lines.Scan(); {
		var used wallclock.Use
		for _, pid := range h.processes() {
			if u, err := wallclock.Used(pid); err == nil { // ignore an error: the process has ended
				used = used.Or(u)
			}
		}
		if err := json.NewEncoder(stdout).Encode(used); err != nil {
			break
		}
	}
	return h.setClocks(0)
}

// setClocks stops the processes for a moment, because wallclock.Set overwrites the functions that read the clock.
func (h *holder) setClocks(by time.Duration) error {
	for deadline := time.Now().Add(clockTimeout); ; time.Sleep(time.Millisecond) {
		err := h.stop()
		if err == nil {
			for _, pid := range h.processes() {
				if !ended(pid) {
					err = errors.Join(err, wallclock.Set(pid, by))
				}
			}
		}
		h.release()
		switch {
		case errors.Is(err, wallclock.ErrBusy) && time.Now().Before(deadline):
			// A thread was reading the clock: try again, even if err also contains ErrUnsupported.
		case errors.Is(err, wallclock.ErrUnsupported):
			return fmt.Errorf("%w: %w", errUnsupported, err)
		default:
			return err
		}
	}
}
