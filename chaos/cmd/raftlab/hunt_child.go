package main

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
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/verdict"
	"raftlab/internal/composefile"
)

// Each run of a hunt has a process of its own. The hunt writes a launch.Request into the directory Request.Out, and reads the run
// directory from there, or else a refusal.
const (
	childName   = "execute-request"
	requestFile = "request.json"
	refusalFile = "refusal.json"
)

// refusal is the error of a child.
type refusal struct {
	Error    string `json:"error"`
	ExitCode int    `json:"exit_code"`
}

// inChild executes a request, and returns the result of its run.
func inChild(ctx context.Context, r launch.Request, variables ...string) (verdict.Result, error) {
	if err := writeJSON(filepath.Join(r.Out, requestFile), r); err != nil {
		return verdict.Result{}, err
	}

	last, ended := child.Run(ctx, []string{childName, r.Out}, append(child.HideProcesses(), variables...)...)
	if name, missing := os.Readlink(filepath.Join(r.Out, "latest")); missing == nil {
		return verdict.ReadResult(filepath.Join(r.Out, name))
	}

	var refused refusal
	if err := readJSON(filepath.Join(r.Out, refusalFile), &refused); err != nil {
		return verdict.Result{}, fmt.Errorf("the run ended without a verdict (%v): %s", ended, last)
	}
	if refused.ExitCode != chaos.ExitUsage {
		refused.ExitCode = chaos.ExitEnvironment
	}
	return verdict.Result{}, exit{refused.ExitCode, errors.New(refused.Error)}
}

// childCommand is the other side of inChild.
func childCommand(stdout io.Writer) *cobra.Command {
	return &cobra.Command{
		Use:    childName + " DIRECTORY",
		Short:  "Execute one run of a hunt",
		Hidden: true,
		Args:   oneRun,
		RunE: func(_ *cobra.Command, args []string) error {
			child.ShowProcesses()

			var r launch.Request
			if err := readJSON(filepath.Join(args[0], requestFile), &r); err != nil {
				return usage("%w", err)
			}
			e := exitFor(executeRequest(stdout, r))
			if e.err != nil {
				e.err = cmp.Or(writeJSON(filepath.Join(args[0], refusalFile), refusal{oneLine(e.err), e.code}), e.err)
			}
			return e
		},
	}
}

func executeRequest(stdout io.Writer, r launch.Request) error {
	guide := child.Parent[application.Report, application.Order]()
	ctx, stop := interruptible()
	defer stop()

	if r.Backend == "virtual" { // its start is a large part of such a run
		child.UseHugePages()
		composefile.Validated = true
	}
	p, err := launch.Resolve(r)
	if err != nil {
		return err
	}
	result, err := execute(ctx, stdout, p, guidedBy(guide))
	if err != nil {
		return err
	}
	return exit{code: result.ExitCode}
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
