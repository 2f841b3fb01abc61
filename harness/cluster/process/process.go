package process

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"raftlab/harness"
	"raftlab/harness/cluster"
)

// process is one run of a node's binary.
type process struct {
	pid  int
	mark string        // environment variable that all processes of the node have
	done chan struct{} // closed when the process has ended and exit is set
	exit int
}

// markOf returns an environment variable that marks all processes of a node. The value is the path of the node's log, which
// is unique on this machine.
func markOf(log string) string { return "RAFTLAB_MEMBER=" + log }

// startProcess runs the binary of a node, and appends its output to the log.
func startProcess(spec harness.Spec, attr *syscall.SysProcAttr, log string, recordExit func(code int)) (*process, error) {
	f, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	cmd := exec.Command(spec.Binary, spec.Args...)
	mark := markOf(log)
	cmd.Env = append(append(os.Environ(), spec.Env...), mark)
	cmd.Stdout, cmd.Stderr = f, f
	cmd.SysProcAttr = attr
	wait, err := cluster.StartChild(cmd)
	if err != nil {
		return nil, err
	}
	proc := &process{pid: cmd.Process.Pid, mark: mark, done: make(chan struct{})}
	go func() {
		_ = wait() // cmd.ProcessState has the result
		proc.exit = exitCode(cmd.ProcessState)
		recordExit(proc.exit)
		close(proc.done)
	}()
	return proc, nil
}

func exitCode(state *os.ProcessState) int {
	if status := state.Sys().(syscall.WaitStatus); status.Signaled() {
		return 128 + int(status.Signal())
	}
	return state.ExitCode()
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *process) wait(ctx context.Context) error {
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("process: process %d has not exited: %w", p.pid, context.Cause(ctx))
	}
}

// signal sends a signal to the whole process group, so that the signal also reaches the children of the node.
func (p *process) signal(signal syscall.Signal) error {
	if p.ended() {
		return fmt.Errorf("send %s: process %d has exited", signal, p.pid)
	}
	if err := syscall.Kill(-p.pid, signal); err != nil {
		return fmt.Errorf("send %s to process group %d: %w", signal, p.pid, err)
	}
	return nil
}

// HashFile returns the SHA-256 of a file in hexadecimal.
func HashFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}
