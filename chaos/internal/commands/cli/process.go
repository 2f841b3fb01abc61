package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/mask"
)

// SecondInterruptAfter is the time from which a further interrupt counts as the second.
const SecondInterruptAfter = time.Second

// Interruptible returns a context that ends with the first interrupt, so that the run can heal its faults and clean up. The
// second interrupt ends the program at once. Two interrupts within a second count as one, because timeout(1) sends the signal
// twice.
func Interruptible() (context.Context, context.CancelFunc) {
	interrupts := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // under nohup, the run outlives its terminal
		interrupts = append(interrupts, syscall.SIGHUP)
		// Both the shell and the kernel report a closed terminal, so a second SIGHUP must not end the cleanup.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), interrupts...)
	// Catch SIGPIPE. Otherwise, `raftlab run | head` would end raftlab before it heals its faults.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	context.AfterFunc(ctx, func() { time.AfterFunc(SecondInterruptAfter, stop) })
	return ctx, stop
}

// Typed returns a command of this program for a shell.
func Typed(arguments []string) string {
	words := []string{ownname.Command()}
	for _, argument := range arguments {
		words = append(words, humanize.Quoted(mask.Text(argument)))
	}
	return strings.Join(words, " ")
}

// OtherLab returns the command for another raftlab, with these words and the flags that the user has set.
func OtherLab(ctx context.Context, program string, words []string, flags *pflag.FlagSet, stdout io.Writer) *exec.Cmd {
	child := exec.CommandContext(ctx, program, words...)
	flags.Visit(func(f *pflag.Flag) { child.Args = append(child.Args, "--"+f.Name+"="+f.Value.String()) })
	child.Args[0] = os.Args[0] // for the commands that it prints
	child.Cancel = func() error { return child.Process.Signal(os.Interrupt) }
	child.Stdin = os.Stdin
	child.Stdout = stdout
	child.Stderr = console.Stderr
	return child
}

// Open opens a file or an address with the default program of the desktop.
func Open(what string) error {
	words := map[string][]string{"darwin": {"open"}, "windows": {"rundll32", "url.dll,FileProtocolHandler"}}[runtime.GOOS]
	if words == nil {
		words = []string{"xdg-open"}
	}
	if said, err := exec.Command(words[0], append(words[1:], what)...).CombinedOutput(); err != nil {
		return fmt.Errorf("--open: %s cannot open %s: %w %s; open the file yourself", words[0], what, err, said)
	}
	return nil
}
