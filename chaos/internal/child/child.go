// Package child runs raftlab again, in another process. A run that crashes, or that uses all memory, then ends only itself.
package child

import (
	"context"
	"io"
	"os"
	"os/exec"
	"time"
)

// closingMax is the time that a run gets for healing its faults and removing its nodes after an interrupt.
const closingMax = 2 * time.Minute

type outputKey struct{}

// Followed returns a context with which Run copies the output of the program to a writer, while the program runs.
func Followed(ctx context.Context, output io.Writer) context.Context {
	return context.WithValue(ctx, outputKey{}, output)
}

// Run executes this program with the arguments and with additional variables, and returns the last line that it has printed. If ctx ends,
// Run interrupts the program, which heals all faults before it exits.
func Run(ctx context.Context, arguments []string, variables ...string) (last string, err error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	command := exec.CommandContext(ctx, self, arguments...)
	command.Args[0] = os.Args[0] // the commands that the child prints begin with this name
	command.Env = append(os.Environ(), variables...)
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) }
	command.WaitDelay = closingMax

	var said LastLine
	command.Stdout = &said
	if output, ok := ctx.Value(outputKey{}).(io.Writer); ok {
		command.Stdout = io.MultiWriter(&said, output)
	}
	command.Stderr = command.Stdout

	endDialogue, err := attachDialogue(ctx, command)
	if err != nil {
		return "", err
	}
	defer endDialogue()

	if err := command.Start(); err != nil {
		return "", err
	}
	err = waitMetered(ctx, command)
	return said.String(), err
}
