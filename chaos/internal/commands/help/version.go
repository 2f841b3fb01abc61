package help

import (
	"fmt"
	"io"
	"runtime"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	ownversion "raftlab/internal/host/version"
)

func versionCommand(stdout io.Writer) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the raftlab and Go versions",
		Example: `  raftlab version`,
		Args:    cli.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintln(stdout, version())
			return err
		},
	}
}

func version() string {
	return fmt.Sprintf("raftlab %s, %s, %s/%s", ownversion.String(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
