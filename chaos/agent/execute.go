//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/hiddenenv"
)

// runExecute executes each containers.Request on stdin, and prints its containers.Output. A start through the container engine
// would cost more than most commands of a load. The end of stdin kills the program that runs.
func runExecute(stdin io.Reader, stdout io.Writer) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	requests := make(chan containers.Request)
	go func() {
		defer close(requests)
		defer cancel()
		for lines := json.NewDecoder(stdin); ; {
			var r containers.Request
			if lines.Decode(&r) != nil || len(r.Args) == 0 {
				return
			}
			requests <- r
		}
	}()
	fmt.Fprintln(stdout, `"ready"`)
	for r := range requests {
		if err := json.NewEncoder(stdout).Encode(execute(ctx, r)); err != nil {
			return err
		}
	}
	return nil
}

// notExecuted is the exit code of a shell for a program that it cannot find.
const notExecuted = 127

func execute(ctx context.Context, r containers.Request) containers.Output {
	var stdout, stderr containers.Kept
	c := exec.CommandContext(ctx, r.Args[0], r.Args[1:]...)
	c.Env = append(hiddenenv.Restored(), r.Env...)
	c.Stdout = &stdout
	c.Stderr = &stderr
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	c.WaitDelay = time.Second // a process in the background may keep the pipes open

	err := c.Run()
	if c.ProcessState == nil {
		return containers.Output{Exit: notExecuted, Stderr: err.Error()}
	}
	out := containers.Output{Exit: c.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String()}
	if ended := (*exec.ExitError)(nil); errors.As(err, &ended) && !ended.Exited() {
		out.Exit = 128 + int(ended.Sys().(syscall.WaitStatus).Signal())
	}
	return out
}
