// Package cleancmd is `raftlab clean`. It heals the faults of killed runs and of `raftlab fault`, and then removes what the runs
// left behind. Each run does the same for earlier ones when it starts. Neither touches a run whose process is alive.
package cleancmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/manual"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/host/ownname"
)

// Command returns `raftlab clean`.
func Command(stdout io.Writer) *cobra.Command {
	var out, run, backend, namespace, powerOn string
	c := &cobra.Command{
		Use:   "clean",
		Short: "Clean up after killed runs",
		Long: `Removes the containers, networks, volumes, images and temporary files that killed runs left behind, as every new run does on
startup. It also empties ~/.cache/raftlab and removes lab images that no run has used for an hour.

If a killed run was testing your running compose project, clean heals its faults and leaves the project running. With --backend
kubernetes, it heals the pods that killed runs were testing.

Active runs are left alone, as are runs from other machines that share the Docker daemon. To clean up one of those after it has ended,
name it with --run.

Exits with 3 if Docker is unreachable and faults in containers can't be healed.`,
		Example: `  raftlab clean
  raftlab clean --backend kubernetes --namespace test`,
		Args: cli.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			ctx, cancel := context.WithTimeout(context.Background(), launch.RemovalTimeout)
			defer cancel()

			id, known := saved.RunID(out, run)
			switch backend {
			case "":
				if namespace != "" || powerOn != "" {
					return exit.Usage("--namespace and --power-on need --backend kubernetes")
				}
			case "kubernetes":
				return launch.CleanPods(ctx, stdout, out, namespace, powerOn, id)
			default:
				return exit.Usage("--backend %q must be kubernetes; to clean up on this machine, omit --backend", backend)
			}

			if id == "" {
				return clean(ctx, stdout, out)
			}
			if err := docker.CheckEnded(ctx, id); err != nil {
				return err
			}

			byHand, manually := manual.HealAll(ctx, stdout, out, id)
			removed, err := docker.Sweep(ctx, id)
			launch.SayRemoved(stdout, removed, "")
			if err == nil && !known && !byHand && len(removed) == 0 {
				return exit.Usage("--run %s: there is no such run in %s, and Docker has no containers with this run id", run, out)
			}
			return errors.Join(manually, err)
		},
	}

	c.Flags().StringVar(&out, "out", "runs", "parent directory of the runs")
	c.Flags().StringVar(&run, "run", "",
		"heal and remove only this run, given by name or directory; refused while its process is running on this machine")
	c.Flags().StringVar(&backend, "backend", "", "set to kubernetes to heal pods instead of cleaning up this machine")
	c.Flags().StringVar(&namespace, "namespace", "",
		"with --backend kubernetes: the pods' namespace (default: from kubectl's current context)")
	c.Flags().StringVar(&powerOn, "power-on", "",
		"with --backend kubernetes: shell command that powers on a Kubernetes node; the node name is appended")
	return c
}

func clean(ctx context.Context, stdout io.Writer, out string) error {
	// If HealAll fails, the agents of its faults remain, because RemoveLeftovers keeps containers that have no owner.
	_, manually := manual.HealAll(ctx, stdout, out, "")
	kept, open, err := launch.RemoveLeftovers(ctx, stdout, out)
	err = errors.Join(err, launch.CleanCaches(ctx, stdout))

	for _, run := range kept {
		fmt.Fprintln(stdout, "containers not removed:", run)
	}
	if err == nil && open > 0 {
		err = fmt.Errorf("%s in containers could not be healed, because Docker is unreachable; start Docker and run %s clean again",
			humanize.Count(open, "fault"), ownname.Command())
	}
	return errors.Join(manually, err)
}
