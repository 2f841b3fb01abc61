package doctor

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/ownname"
)

// Command returns `raftlab doctor`.
func Command(stdout io.Writer) *cobra.Command {
	var image, out string
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check that this machine can run tests, and suggest fixes",
		Long: `Checks Docker, the kernel, Go, memory and disk space, and shows how each affects a run. An installed raftlab first builds the
node image from its embedded binaries. Exits with 3 if nodes can't run in containers.`,
		Example: `  raftlab doctor`,
		Args:    cli.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute) // with the build of an image
			defer cancel()

			rows := [][]string{{"CHECK", "FOUND", "EFFECT ON RUNS", "HOW TO FIX"}}
			fatal := false
			for _, f := range Examine(ctx, image, out) {
				rows = append(rows, []string{f.Check, f.Found, f.Effect, cmp.Or(f.Mend, "-")})
				fatal = fatal || f.Fatal
			}

			fmt.Fprint(stdout, humanize.Table(rows))
			if fatal {
				fmt.Fprintln(stdout, "Nodes cannot run in containers.", withoutContainers())
				return exit.Code(verdict.ExitEnvironment)
			}
			return nil
		},
	}

	c.Flags().StringVar(&image, "image", launch.NodeImage, "node image")
	c.Flags().StringVar(&out, "out", "runs", "parent directory of the runs")
	return c
}

func withoutContainers() string {
	if launch.HasProcesses {
		return "To run them as local processes, use `" + ownname.Command() + " run --backend process`."
	}
	return "Local processes need Linux, so fix Docker first."
}
