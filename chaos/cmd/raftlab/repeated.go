package main

import (
	"cmp"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/launch"
)

// refuseReplacedFlags returns an error if a flag has two values, of which pflag would silently drop the first.
func refuseReplacedFlags(root *cobra.Command, args []string) (replaced error) {
	c, rest, err := root.Find(args)
	if err != nil {
		return nil // cobra reports it, like each error of the flags
	}

	flags := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.AddFlagSet(c.Flags())
	flags.AddFlagSet(c.InheritedFlags())

	values := map[string]string{}
	_ = flags.ParseAll(rest, func(f *pflag.Flag, value string) error {
		earlier, given := values[f.Name]
		if given && earlier != value && !launch.Repeatable(f) {
			replaced = cmp.Or(replaced, usage("--%s is given twice, and the first value would have no effect; give it once", f.Name))
		}
		values[f.Name] = value
		return nil
	})
	return replaced
}
