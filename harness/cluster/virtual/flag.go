package virtual

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/virtual/bubble"
)

// Package chaostest reads the number of seeds. The flag has the short name -seeds only if the test program does not define this name
// itself, because a second definition panics. The program defines its flags after this function has run, and package flag offers no
// hook before Parse. Therefore init puts a flag in front of those of `go test`, whose parsing defines the short name.
func init() {
	if !testing.Testing() {
		return
	}

	const hook = "test.raftlab"
	flag.Int(bubble.SeedsFlag, 1, "run each test in virtual time with this number of seeds, on all cores, until one fails")
	flag.BoolFunc(hook, "define -seeds; raftlab sets this flag itself", func(string) error {
		long := flag.Lookup(bubble.SeedsFlag)
		if flag.Lookup("seeds") == nil {
			flag.Var(long.Value, "seeds", long.Usage)
		}
		return nil
	})

	first := slices.IndexFunc(os.Args, func(arg string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		return strings.HasPrefix(arg, "-") && (name == "seeds" || strings.HasPrefix(name, "test."))
	})
	if first > 0 && strings.HasPrefix(os.Args[1], "-") { // otherwise, the program runs as a command, such as the simulated disk
		os.Args = slices.Insert(slices.Clone(os.Args), first, "-"+hook)
	}
}
