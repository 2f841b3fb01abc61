package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/mutants"
	"raftlab/harness/scratch"
)

// simCommandVariable tells a temporary raftlab with a planted bug how its user repeats a seed.
const simCommandVariable = "RAFTLAB_SIM_COMMAND"

const notSimulated = "the simulator does not run the code that this bug changes"

// simulateMutant passes the other flags to a raftlab with the planted bug, because the simulator runs the nodes inside of this program.
func simulateMutant(id string, flags *pflag.FlagSet, stdout io.Writer) error {
	mutant, err := mutants.Find(id)
	if err != nil {
		return usage("%w", err)
	}
	if !mutant.InSimulator() {
		return usage("--mutant %s: %s; run raftlab bugs %[1]s", id, notSimulated)
	}
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		return fmt.Errorf("--mutant %s: %w", id, err)
	}

	ctx, stop := interruptible()
	defer stop()
	temp, err := scratch.Make()
	if err != nil {
		return err
	}
	defer temp.Close()

	overlay, err := mutant.Overlay(root, temp.Path())
	if err != nil {
		return err
	}
	program := filepath.Join(temp.Path(), "raftlab")
	err = mutants.GoBuild(ctx, root, program, "./chaos/cmd/raftlab", "-ldflags=-s", "-overlay", overlay)
	if err != nil {
		return err
	}

	planted := exec.CommandContext(ctx, program, "sim")
	flags.Visit(func(f *pflag.Flag) {
		if f.Name != "mutant" {
			planted.Args = append(planted.Args, "--"+f.Name+"="+f.Value.String())
		}
	})
	planted.Env = append(os.Environ(), simCommandVariable+"="+labCommand([]string{"sim", "--mutant", id}))
	planted.Stdout = stdout
	planted.Stderr = standardError

	err = planted.Run()
	var ended *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return exit{code: chaos.ExitInterrupted}
	case errors.As(err, &ended) && ended.Exited():
		return exit{code: ended.ExitCode()}
	}
	return err
}
