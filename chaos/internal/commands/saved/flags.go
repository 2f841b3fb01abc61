package saved

import (
	"time"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
)

// This file has the flags of a run that its user must give again to repeat it: those with a secret, which the run has not stored, and
// those that select running containers, which a stored run must not do by itself.

// RegisterAgain adds these flags to a command. The help omits the rare ones, because an error asks for them.
func RegisterAgain(flags *pflag.FlagSet) {
	flags.String("project", "", "`name` of the running compose project that the run tested, to inject the faults into it again")
	for _, name := range append(launch.FreeTextFlags(), "selector") {
		if flags.Lookup(name) == nil {
			flags.String(name, "", "the value that the run had")
			flags.Lookup(name).Hidden = true
		}
	}
}

// TakeAgain checks the flags of [RegisterAgain] against the run, and stores the resupplied secrets in f.Texts. It returns the node
// arguments and environment variables that are new.
func (f *Run) TakeAgain(flags *pflag.FlagSet) (args, env string, err error) {
	given := func(name string) string { return flags.Lookup(name).Value.String() }

	for name, stored := range map[string]string{"project": f.Settings.Project, "selector": f.Settings.Selector} {
		switch {
		case given(name) == stored:
		case stored == "":
			return "", "", exit.Usage("the run had no --%s", name)
		default:
			return "", "", exit.Usage("the run tested running containers; to inject its faults into them again, pass --%s %s",
				name, humanize.Quoted(stored))
		}
	}

	f.Texts = map[string]string{}
	for _, name := range launch.FreeTextFlags() {
		secret, rest := f.Settings.SplitSecret(name, given(name))
		f.Texts[name] = secret
		switch {
		case name == "node-args":
			args = rest
		case name == "node-env":
			env = rest
		case rest != "":
			return "", "", exit.Usage("--%s can only resupply a secret, and the run had none in this flag", name)
		}
	}
	return args, env, nil
}

// Vary applies the replay flags --ordinary, --node-args and --node-env to f.Settings, and sets f.Varied. All three need a run in virtual
// time.
func (f *Run) Vary(ordinary bool, args, env string) (err error) {
	s := &f.Settings
	f.Varied = args+env != ""
	if f.Varied && !s.Virtual() {
		return exit.Usage("--node-args and --node-env need a run with --backend virtual, but this one used --backend %s", s.Backend)
	}
	s.AddToNodes(args, env)
	if ordinary {
		*s, err = s.Ordinary()
	}
	return err
}

// StopAt applies --stop-at. A run that is stopped has no verdict, so it cannot be compared with another system.
func (f *Run) StopAt(at time.Duration, compared bool) error {
	switch {
	case at == 0:
	case !f.Settings.Virtual():
		return exit.Usage("--stop-at needs a run with --backend virtual, and cannot be combined with --ordinary")
	case compared:
		return exit.Usage("--stop-at ends a run without a verdict, so it cannot be combined with --system, --binary or --image")
	default:
		f.StopTime = at
	}
	return nil
}
