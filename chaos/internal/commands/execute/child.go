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
)

// A hunt executes each run in another process. The hunt writes a launch.Request into the directory Request.Out, and reads the run
// directory from there, or else a refusal.
const (
	childName   = "execute-request"
	requestFile = "request.json"
	refusalFile = "refusal.json"
)

// textsVariable brings launch.Request.Texts to a child, because the file of a request must have no secret.
const textsVariable = "RAFTLAB_TEXTS"

// HandOver returns the environment variable that gives a child the secrets of the plan.
func HandOver(p *launch.Plan) string {
	text, _ := json.Marshal(p.Asked.Texts) // strings always have an encoding
	return textsVariable + "=" + string(text)
}

// takeOver returns the secrets in textsVariable, and unsets it, so that the programs that the child starts don't inherit them.
func takeOver() (texts map[string]string) {
	_ = json.Unmarshal([]byte(os.Getenv(textsVariable)), &texts) // without them, a request with stars is refused
	os.Unsetenv(textsVariable)
	return texts
}

// refusal is the error of a child.
type refusal struct {
	Error    string `json:"error"`
	ExitCode int    `json:"exit_code"`
}

// ChildRunner lets a child execute the request in a directory. Its results are those of child.Run.
type ChildRunner func(ctx context.Context, dir string) (last string, err error)

// FreshChild starts a process for each request.
func FreshChild(variables ...string) ChildRunner {
	return func(ctx context.Context, dir string) (string, error) {
		return child.Run(ctx, []string{childName, dir}, append(child.HideProcesses(), variables...)...)
	}
}

// NewPool returns a pool of child processes that each execute many requests. It is for cluster runs in virtual time, which are so short
// that starting a process would be much of their cost.
func NewPool(variables ...string) *child.Pool {
	return &child.Pool{Arguments: []string{childName}, Variables: append(child.HideProcesses(), variables...)}
}

// InChild executes a request, and returns the result of its run.
func InChild(ctx context.Context, r launch.Request, run ChildRunner) (verdict.Result, error) {
	if err := writeJSON(filepath.Join(r.Out, requestFile), r); err != nil {
		return verdict.Result{}, err
	}

	last, ended := run(ctx, r.Out)
	if name, missing := os.Readlink(filepath.Join(r.Out, "latest")); missing == nil {
		return verdict.ReadResult(filepath.Join(r.Out, name))
	}

	var refused refusal
	if err := readJSON(filepath.Join(r.Out, refusalFile), &refused); err != nil {
		return verdict.Result{}, fmt.Errorf("the run ended without a verdict (%v): %s", ended, last)
	}
	if refused.ExitCode != verdict.ExitUsage {
		refused.ExitCode = verdict.ExitEnvironment
	}
	return verdict.Result{}, exit.With(refused.ExitCode, errors.New(refused.Error))
}

// ChildCommand returns the hidden command that a child executes: the other side of InChild.
func ChildCommand(stdout io.Writer) *cobra.Command {
	return &cobra.Command{
		Use:    childName + " [DIRECTORY]",
		Short:  "Execute runs on behalf of a hunt",
		Hidden: true,
		Args:   cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			child.ShowProcesses()
			texts := takeOver()
			ctx, stop := cli.Interruptible()
			defer stop()

			if len(args) == 1 {
				return executeIn(ctx, stdout, args[0], texts)
			}
			return child.Serve(func(dir string) error {
				if e := exit.Of(executeIn(ctx, stdout, dir, texts)); e.Err != nil {
					return e
				}
				return ctx.Err()
			})
		},
	}
}

// executeIn executes the request in a directory.
func executeIn(ctx context.Context, stdout io.Writer, dir string, texts map[string]string) error {
	r := launch.Request{Texts: texts}
	if err := readJSON(filepath.Join(dir, requestFile), &r); err != nil {
		return exit.Usage("%w", err)
	}

	e := exit.Of(executeRequest(ctx, stdout, r))
	if e.Err != nil {
		e.Err = cmp.Or(writeJSON(filepath.Join(dir, refusalFile), refusal{humanize.OneLine(e.Err), e.Code}), e.Err)
	}
	return e
}

func executeRequest(ctx context.Context, stdout io.Writer, r launch.Request) error {
	guide := child.Parent[application.Report, application.Order]()
	if r.Backend == "virtual" { // its start is a large part of such a run
		hugeheap.Use()
		composefile.Validated = true
	}
	p, err := launch.Resolve(r)
	if err != nil {
		return err
	}
	result, err := Run(ctx, stdout, p, guidedBy(guide))
	if err != nil {
		return err
	}
	return exit.Code(result.ExitCode)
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
