package bugscmd

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/mutants"
	"raftlab/internal/host/scratch"
)

// RerunWithBug compiles raftlab with a planted bug in the Go client, which is a part of raftlab itself, and passes the command line on to it.
func RerunWithBug(stdout io.Writer, m mutants.Mutant, args []string) error {
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		return fmt.Errorf("--mutant %s: %w", m.ID, err)
	}
	temp, err := scratch.Make()
	if err != nil {
		return err
	}
	defer temp.Close()

	ctx, stop := cli.Interruptible()
	defer stop()
	binary := filepath.Join(temp.Path(), "raftlab")
	err = m.BuildLab(ctx, root, binary)
	if err != nil {
		return err
	}

	return exit.OfChild(ctx, cli.OtherLab(ctx, binary, args, new(pflag.FlagSet), stdout).Run())
}
