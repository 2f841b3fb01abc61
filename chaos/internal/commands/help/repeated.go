package help

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/launch"
)

// WarnOfReplacedFlags names each flag with two values, of which pflag silently drops the first. That is no error, because a script may
// give a default that its caller overrides.
func WarnOfReplacedFlags(stderr io.Writer, root *cobra.Command, args []string) {
	c, rest, err := root.Find(args)
	if err != nil {
		return // cobra reports it, like each error of the flags
	}

	flags := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.AddFlagSet(c.Flags())
	flags.AddFlagSet(c.InheritedFlags())

	values := map[string]string{}
	_ = flags.ParseAll(rest, func(f *pflag.Flag, value string) error {
		earlier, given := values[f.Name]
		if given && earlier != value && !launch.Repeatable(f) {
			fmt.Fprintf(stderr, "warning: --%s is given twice; only the last value counts\n", f.Name)
		}
		values[f.Name] = value
		return nil
	})
}
