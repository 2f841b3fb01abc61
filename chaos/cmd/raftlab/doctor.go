package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/doctor"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/ownname"
)

func doctorCommand(stdout io.Writer) *cobra.Command {
	var image, out string
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check whether this machine can run tests, and say what to fix",
		Long: "Checks Docker, the kernel, Go, memory and disk, and prints the effects on runs. " +
			"An installed raftlab first builds the image that it carries. The exit code is 3 if nodes cannot run in containers.",
		Args: noWords,
		RunE: func(*cobra.Command, []string) error {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute) // with the build of an image
			defer cancel()

			rows := [][]string{{"CHECK", "FOUND", "EFFECT ON RUNS", "HOW TO FIX"}}
			fatal := false
			for _, f := range doctor.Examine(ctx, image, out) {
				rows = append(rows, []string{f.Check, f.Found, f.Effect, cmp.Or(f.Mend, "-")})
				fatal = fatal || f.Fatal
			}

			fmt.Fprint(stdout, humanize.Table(rows))
			if fatal {
				fmt.Fprintln(stdout, "Nodes cannot run in containers.", withoutContainers())
				return exit{code: verdict.ExitEnvironment}
			}
			return nil
		},
	}

	c.Flags().StringVar(&image, "image", launch.NodeImage, "image of a node")
	c.Flags().StringVar(&out, "out", "runs", "directory that contains the run directories")
	return c
}

func withoutContainers() string {
	if launch.HasProcesses {
		return "To run them as local processes, use `" + ownname.Command() + " run --backend process`."
	}
	return "Local processes need Linux, so fix the container engine first."
}
