package bugscmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/scratch"
	"raftlab/internal/text/suggest"
)

// ReproduceCommand returns `raftlab reproduce`.
func ReproduceCommand(stdout io.Writer) *cobra.Command {
	var count int
	c := &cobra.Command{
		Use:   "reproduce [FINDING]",
		Short: "Reproduce a bug that raftlab found in a public system",
		Long: `Runs the standalone reproducer in harness/gallery/findings/FINDING, which needs Go but neither Docker nor raftlab. Exits with 1
if any try shows the violation, and with 0 otherwise.`,
		Example: `  raftlab reproduce                     # list the findings that have a Go program
  raftlab reproduce hraft-stale-commit`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return exit.Usage("reproduce takes one finding, not %d", len(args))
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			if err := launch.Within("count", count, 1, launch.CountMax); err != nil {
				return err
			}

			gallery, err := launch.GalleryDir()
			if err != nil {
				return err
			}
			programs, _ := filepath.Glob(filepath.Join(gallery, "findings", "*", "main.go")) // Glob fails only if the pattern is invalid
			var names []string
			for _, path := range programs {
				name := filepath.Base(filepath.Dir(path))
				names = append(names, name)
				if len(args) == 1 && args[0] == name {
					return Reproduce(stdout, filepath.Dir(path), count)
				}
			}

			if len(args) == 1 {
				return refuseFinding(gallery, args[0], names)
			}
			fmt.Fprintln(stdout, strings.Join(names, "\n"))
			return nil
		},
	}

	c.Flags().IntVar(&count, "count", 1, "number of tries")
	return c
}

// refuseFinding explains why `name` is none of the findings that have a program.
func refuseFinding(gallery, name string, withProgram []string) error {
	page := filepath.Join(gallery, "findings", name, "README.md")
	if _, err := os.Stat(page); err == nil {
		return exit.Usage("the finding %s has no Go program; %s says how to reproduce it", name, page)
	}

	hint := suggest.Hint(name, withProgram, "`"+ownname.Command()+" reproduce` lists the findings that it can run")
	return exit.Usage("there is no finding %q; %s", name, hint)
}

// Reproduce compiles the program in `dir`, and runs it `count` times. The exit code of the program is 1 if the violation
// occurred, and otherwise 0.
func Reproduce(stdout io.Writer, dir string, count int) error {
	temp, err := scratch.Make()
	if err != nil {
		return err
	}
	defer temp.Close()
	if err := os.Chmod(temp.Path(), 0o711); err != nil { // as root, a program starts PostgreSQL as another user
		return err
	}

	ctx, stop := cli.Interruptible()
	defer stop()

	program := filepath.Join(temp.Path(), "finding")
	fmt.Fprintln(console.Stderr, "compiling the reproducer; the first build can take a minute")
	if err := mutants.GoBuild(ctx, dir, program, "."); err != nil {
		return err
	}

	shown := 0
	for range count {
		run := exec.CommandContext(ctx, program)
		run.Stdout, run.Stderr = stdout, console.Stderr
		run.Env = append(os.Environ(), "TMPDIR="+temp.Path()) // `temp` is deleted at the end, with all temporary files of the program
		err := run.Run()
		var ended *exec.ExitError
		switch {
		case ctx.Err() != nil:
			return exit.ErrInterrupted
		case errors.As(err, &ended) && ended.ExitCode() == verdict.ExitFail:
			shown++
		case err != nil:
			return fmt.Errorf("the reproducer failed: %w", err)
		}
	}

	fmt.Fprintf(stdout, "violation shown in %d of %s\n", shown, humanize.Count(count, "try"))
	if shown > 0 {
		return exit.Code(verdict.ExitFail)
	}
	return nil
}
