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

// A run records where each setting came from. So the test of a fix can take x-raftlab as it is today, and keep the flags of the run.

// nodeEnv is the only setting that a flag and a field share, so each of its variables has an origin, such as node-env:LOG.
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
	s.Typed = strings.Join(sets.Union(strings.Fields(s.Typed), []string{flag}), " ")
	s.Declared = strings.Join(sets.Except(strings.Fields(s.Declared), []string{flag}), " ")
}

// AddToNodes gives further arguments and variables of the command line to the nodes of a stored run.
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

// origins returns Settings.Declared and Settings.Typed for the flags over the fields of a folder.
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

// inferOrigins is for a stored run that knows only the origins of exits and harmless. It has stars only in the values of fields.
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

// situation lists the settings without which a schedule would not repeat a run, whatever x-raftlab says today.
var situation = []string{"backend", "seed", "workload", "stop-at"}

// ownFlags returns the flags that repeat a run, without the settings that are the business of x-raftlab.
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

// Redeclared returns a sentence for each field of x-raftlab that gives the plan another setting than the original had.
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
