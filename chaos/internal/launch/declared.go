package launch

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/internal/compose/setting"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// This file tracks the origin of each setting: it is "declared" if it came from a field of x-raftlab, and "typed" if it came from the
// command line. A run stores the origins in Settings.Declared and Settings.Typed. A later replay that tests a fix can then take the
// declared settings from x-raftlab as it is today, and keep the typed ones. Only NoteTyped, AddToNodes and inferOrigins change the
// settings.

// nodeEnv names the setting with the nodes' environment variables. It is the only one in which the flag and the field are merged, so each
// variable has an origin of its own, such as node-env:LOG.
const nodeEnv = "node-env"

func variableName(variable string) string {
	name, _, _ := strings.Cut(variable, "=")
	return name
}

func originOf(variable string) string { return nodeEnv + ":" + variableName(variable) }

func (s *Settings) isDeclared(name string) bool {
	return slices.Contains(strings.Fields(s.Declared), name)
}

func (s *Settings) isTyped(name string) bool { return slices.Contains(strings.Fields(s.Typed), name) }

// NoteTyped records that the command line has changed a setting.
func (s *Settings) NoteTyped(flag string) {
	s.Typed = strings.Join(sets.With(strings.Fields(s.Typed), flag), " ")
	s.Declared = strings.Join(sets.Without(strings.Fields(s.Declared), flag), " ")
}

// AddToNodes adds the values of --node-args and --node-env to the settings of a stored run. A new environment variable replaces an old one
// with its name.
func (s *Settings) AddToNodes(args, env string) {
	if args != "" {
		s.NodeArgs = strings.TrimSpace(s.NodeArgs + " " + args)
		s.NoteTyped("node-args")
	}

	variables := strings.Fields(env)
	s.NodeEnv = strings.Join(append(variables, setting.Without(strings.Fields(s.NodeEnv), variables...)...), " ")
	for _, variable := range variables {
		s.NoteTyped(originOf(variable))
	}
}

// origins returns the values of Settings.Declared and Settings.Typed. `fields` are those of x-raftlab, which count only where no flag
// overrides them.
func (f Flags) origins(fields map[string]string) (declared, typed string) {
	var ofFields, ofFlags []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !f.given(name) && name != nodeEnv {
			ofFields = append(ofFields, name)
		}
	}
	for variable := range strings.FieldsSeq(fields[nodeEnv]) {
		if findVariable(f.NodeEnv, variable) == "" {
			ofFields = append(ofFields, originOf(variable))
		}
	}

	f.Set.VisitAll(func(flag *pflag.Flag) {
		if flag.Changed {
			ofFlags = append(ofFlags, flag.Name)
		}
	})
	return strings.Join(ofFields, " "), strings.Join(ofFlags, " ")
}

// findVariable returns the first of the variables that has the name of `like`, or an empty string.
func findVariable(variables, like string) string {
	for variable := range strings.FieldsSeq(variables) {
		if variableName(variable) == variableName(like) {
			return variable
		}
	}
	return ""
}

// inferOrigins guesses the origins for a run of an older release, whose run.json has them only for exits and harmless. A value with a
// masked secret must have come from x-raftlab. Any other value that differs from its default counts as typed.
func (s *Settings) inferOrigins(options map[string]any) {
	var declared, typed []string
	flags := NewFlags()
	flags.Settings = *s
	flags.Set.VisitAll(func(flag *pflag.Flag) {
		text := flag.Value.String()
		knowsOrigin := flag.Name == "exits" || flag.Name == "harmless"
		switch {
		case flag.Name == nodeEnv && mask.Applied(text):
			for variable := range strings.FieldsSeq(text) {
				declared = append(declared, originOf(variable))
			}
		case knowsOrigin && options[flag.Name+"-typed"] == true:
			typed = append(typed, flag.Name)
		case knowsOrigin || mask.Applied(text):
			declared = append(declared, flag.Name)
		case text != flag.DefValue:
			typed = append(typed, flag.Name)
		}
	})
	s.Declared = strings.Join(declared, " ")
	s.Typed = strings.Join(typed, " ")
}

// situation lists the settings that a replay always keeps, even if x-raftlab has changed them, because the schedule would otherwise give
// another run.
var situation = []string{"backend", "seed", "workload", "stop-at"}

// ownFlags returns the flags that repeat a run, without the settings that a replay takes from today's x-raftlab.
func (in Invocation) ownFlags() map[string]string {
	flags := in.RunFlags()
	if in.folder == nil {
		return flags
	}

	fields := in.folder.Values()
	maps.DeleteFunc(flags, func(name, _ string) bool {
		_, hasField := fields[name]
		followsField := in.isDeclared(name) || hasField && !in.isTyped(name)
		return name == nodeEnv || followsField && !slices.Contains(situation, name)
	})

	typed := slices.DeleteFunc(strings.Fields(in.NodeEnv), func(variable string) bool { return in.isDeclared(originOf(variable)) })
	if len(typed) > 0 {
		flags[nodeEnv] = strings.Join(typed, " ")
	}
	return flags
}

// Redeclared describes how x-raftlab has changed since the original run, with one sentence for each setting that now differs.
func (in Invocation) Redeclared(original Invocation) (sentences []string) {
	before := original.flags(map[string]string{})
	in.flags(map[string]string{}).Set.VisitAll(func(flag *pflag.Flag) {
		old := before.Set.Lookup(flag.Name).Value.String()
		isField := in.isDeclared(flag.Name) || original.isDeclared(flag.Name) || flag.Name == nodeEnv
		isPath := flag.Name == "compose" || flag.Name == "client" // they move with the folder
		if !isField || isPath || flag.Value.String() == old {
			return
		}

		shown := func(text string) string {
			if text == flag.DefValue {
				return "the default"
			}
			return fmt.Sprintf("%q", mask.Text(text))
		}
		sentences = append(sentences, fmt.Sprintf("%s is now declared as %s; the run had %s", flag.Name, shown(flag.Value.String()), shown(old)))
	})
	return sentences
}
