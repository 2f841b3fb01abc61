package main

import (
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
)

// This file has the flags of a run that its user must give again to repeat it: those with a secret, which the run has not stored, and
// those that select running containers, which a stored run must not do by itself.

// registerAgain adds these flags to a command. The help omits the rare ones, because an error asks for them.
func registerAgain(flags *pflag.FlagSet) {
	flags.String("project", "", "`name` of the running compose project that the run tested, to inject the faults into it again")
	for _, name := range append(launch.FreeTextFlags(), "selector") {
		if flags.Lookup(name) == nil {
			flags.String(name, "", "the value that the run had")
			flags.Lookup(name).Hidden = true
		}
	}
}

// takeAgain applies these flags. It returns the arguments and the variables for the nodes that the run did not have.
func (f *former) takeAgain(flags *pflag.FlagSet) (args, env string, err error) {
	given := func(name string) string { return flags.Lookup(name).Value.String() }

	for name, stored := range map[string]string{"project": f.settings.Project, "selector": f.settings.Selector} {
		switch {
		case given(name) == stored:
		case stored == "":
			return "", "", usage("the run had no --%s", name)
		default:
			return "", "", usage("the run tested running containers; to inject its faults into them again, pass --%s %s",
				name, humanize.Quoted(stored))
		}
	}

	f.texts = map[string]string{}
	for _, name := range launch.FreeTextFlags() {
		secret, rest := f.settings.SplitSecret(name, given(name))
		f.texts[name] = secret
		switch {
		case name == "node-args":
			args = rest
		case name == "node-env":
			env = rest
		case rest != "":
			return "", "", usage("--%s can only resupply a secret, and the run had none in this flag", name)
		}
	}
	return args, env, nil
}
