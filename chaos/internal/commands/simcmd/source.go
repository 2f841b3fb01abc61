package simcmd

import (
	"bytes"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/internal/host/ownsource"
	"raftlab/internal/host/scratch"
)

// The simulator runs the nodes inside of raftlab. So to simulate other source, raftlab compiles itself again.

const labPackage = "./chaos/cmd/raftlab"

// IsCurrent means that this process simulates the right source: it has a planted bug, or is a test.
var IsCurrent = os.Getenv(simCommandVariable) != ""

// InWorkingTree runs a command with the current source of the clone. If this raftlab was built from that source, or there is no clone, it
// calls `here`. Otherwise it builds a new raftlab, which runs the command.
func InWorkingTree(c *cobra.Command, stdout io.Writer, here func() error) error {
	clone, inClone := ownsource.CloneAround(".")
	if IsCurrent || !inClone {
		return here()
	}

	isSame, err := executeIfChanged(c, clone, stdout)
	if isSame {
		return here()
	}
	return err
}

func executeIfChanged(c *cobra.Command, clone ownsource.Source, stdout io.Writer) (isSame bool, _ error) {
	ctx, stop := signal.NotifyContext(c.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	temp, err := scratch.Make()
	if err != nil {
		return false, err
	}
	defer temp.Close()

	self, err := os.Executable()
	if err != nil {
		return false, err
	}
	running, err := os.ReadFile(self)
	if err != nil {
		return false, err
	}

	program := filepath.Join(temp.Path(), "raftlab")
	current, err := clone.Update(ctx, labPackage, program, running)
	switch {
	case ctx.Err() != nil:
		return false, exit.ErrInterrupted
	case err != nil:
		return false, err
	case bytes.Equal(current, running):
		return true, nil
	}

	words := strings.Fields(strings.TrimPrefix(c.CommandPath(), "raftlab "))
	return false, exit.OfChild(ctx, cli.OtherLab(ctx, program, words, c.Flags(), stdout).Run())
}
