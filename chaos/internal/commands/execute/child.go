package execute

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/harness"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/host/hugeheap"
	"raftlab/internal/host/scratch"
)

// This file executes a run in a child process, for a hunt or for a table. The parent writes a launch.Request into a temporary directory,
// and the child writes its ending there.
const (
	childName   = "execute-request"
	requestFile = "request.json"
	endingFile  = "ending.json"
)

// order tells a child where its request is. It also has the secrets of the request, so it never goes into a file or a command line: a
// child of a pool reads it from a pipe, and a fresh child from orderVariable.
type order struct {
	Dir   string
	Texts map[string]string // launch.Request.Texts
}

const orderVariable = "RAFTLAB_ORDER"

// ending has what the parent can't read from the run directory.
type ending struct {
	RunDir     string        // empty if the run could not start
	FirstWrite time.Duration // chaos.Result.FirstWrite
	Error      string
	ExitCode   int // of the error
}

// ChildRunner gives an encoded order to a child. Its results are those of child.Run.
type ChildRunner func(ctx context.Context, order string) (last string, err error)

// FreshChild starts a process for each request.
func FreshChild(variables ...string) ChildRunner {
	return func(ctx context.Context, order string) (string, error) {
		all := slices.Concat(child.HideProcesses(), variables, []string{orderVariable + "=" + order})
		return child.Run(ctx, []string{childName}, all...)
	}
}

// NewPool returns a pool of child processes that each execute many requests. It is for cluster runs in virtual time, which are so short
// that starting a process would be much of their cost.
func NewPool(variables ...string) *child.Pool {
	return &child.Pool{Arguments: []string{childName}, Variables: append(child.HideProcesses(), variables...)}
}

// InChild is like [Run], but a child process resolves the request and executes it. The child gets the secrets of the request too.
func InChild(ctx context.Context, r launch.Request, run ChildRunner) (chaos.Result, error) {
	temp, err := scratch.Make()
	if err != nil {
		return chaos.Result{}, err
	}
	defer temp.Close()
	if err := writeJSON(filepath.Join(temp.Path(), requestFile), r); err != nil {
		return chaos.Result{}, err
	}

	encoded, _ := json.Marshal(order{Dir: temp.Path(), Texts: r.Texts}) // strings always have an encoding
	last, failed := run(ctx, string(encoded))

	var ended ending
	if readJSON(filepath.Join(temp.Path(), endingFile), &ended) != nil {
		return chaos.Result{}, fmt.Errorf("the run ended without a verdict (%v): %s", failed, last)
	}
	return ended.result()
}

// result returns what Run has returned in the child.
func (e ending) result() (chaos.Result, error) {
	if e.RunDir == "" {
		return chaos.Result{}, e.err()
	}

	result, err := verdict.ReadResult(e.RunDir)
	if err != nil {
		return chaos.Result{}, cmp.Or(e.err(), err)
	}
	result.FirstWrite = e.FirstWrite
	return result, e.err()
}

func (e ending) err() error {
	switch {
	case e.Error == "":
		return nil
	case e.ExitCode == verdict.ExitUsage:
		return exit.With(verdict.ExitUsage, errors.New(e.Error))
	}
	return exit.With(verdict.ExitEnvironment, errors.New(e.Error))
}

// ChildCommand returns the hidden command that a child executes: the other side of InChild.
func ChildCommand(stdout io.Writer) *cobra.Command {
	return &cobra.Command{
		Use:    childName,
		Short:  "Execute runs on behalf of a hunt or a table",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			child.ShowProcesses()
			ctx, stop := cli.Interruptible()
			defer stop()

			only, isFresh := os.LookupEnv(orderVariable)
			if isFresh {
				os.Unsetenv(orderVariable) // the programs that the run starts must not inherit the secrets
				return executeOrder(ctx, stdout, only)
			}
			return child.Serve(func(order string) error {
				return cmp.Or(executeOrder(ctx, stdout, order), ctx.Err())
			})
		},
	}
}

// executeOrder executes the request of an encoded order, and writes its ending.
func executeOrder(ctx context.Context, stdout io.Writer, encoded string) error {
	var o order
	if err := json.Unmarshal([]byte(encoded), &o); err != nil {
		return exit.Usage("%w", err)
	}
	r := launch.Request{Texts: o.Texts}
	if err := readJSON(filepath.Join(o.Dir, requestFile), &r); err != nil {
		return exit.Usage("%w", err)
	}

	result, err := executeRequest(ctx, stdout, r)
	ended := ending{RunDir: result.Dir, FirstWrite: result.FirstWrite}
	if err != nil {
		ended.Error = humanize.OneLine(err)
		ended.ExitCode = exit.Of(err).Code
	}
	return cmp.Or(writeJSON(filepath.Join(o.Dir, endingFile), ended), err)
}

func executeRequest(ctx context.Context, stdout io.Writer, r launch.Request) (chaos.Result, error) {
	guide := child.Parent[application.Report, application.Order]()
	if r.Backend == "virtual" { // its start is a large part of such a run
		hugeheap.Use()
		composefile.Validated = true
	}

	p, err := launch.Resolve(r)
	if err != nil {
		return chaos.Result{}, err
	}
	return Run(ctx, stdout, p, guidedBy(guide))
}

func writeJSON(path string, value any) error {
	text, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

func readJSON(path string, into any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// guidedBy lets the run of an application follow the hunt that has started this process. `ask` is nil for any other run.
func guidedBy(ask application.Guide) func(*chaos.Test) error {
	return func(test *chaos.Test) error {
		system, isApplication := harness.Capability[*application.System](test.System)
		if isApplication && ask != nil {
			system.Guide = func(r application.Report) application.Order {
				r.CPU = child.TreeCPU(os.DirFS("/proc"), os.Getpid())
				return ask(r)
			}
		}
		return nil
	}
}
