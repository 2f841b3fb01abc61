package reference

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/internal/compose/xraftlab"
)

func ownFields() []xraftlab.Field { return append(slices.Clone(xraftlab.Own), xraftlab.Known) }

// flagFields returns those flags of a set that can be fields.
func flagFields(set *pflag.FlagSet) (flags []*pflag.Flag) {
	set.VisitAll(func(f *pflag.Flag) {
		if xraftlab.Fixed[f.Name] == "" && !slices.Contains(xraftlab.CommandOnly, f.Name) {
			flags = append(flags, f)
		}
	})
	return flags
}

// meaning returns the help of a flag, with its default.
func meaning(f *pflag.Flag) string {
	_, text := pflag.UnquoteUsage(f)
	if slices.Contains([]string{"", "0", "0s", "false"}, f.DefValue) || strings.Contains(text, "(default") {
		return text
	}
	return text + " (default " + f.DefValue + ")"
}

// example returns a section with only this field.
func example(f xraftlab.Field) string {
	text := "x-raftlab:\n  " + f.Name + ":"
	if !strings.Contains(f.Example, "\n") {
		return text + " " + f.Example + "\n"
	}

	text += "\n"
	for line := range strings.Lines(f.Example) {
		text += "    " + line
	}
	return text
}

func httpTable() string {
	page := head("field", "meaning", "example")
	for _, f := range xraftlab.HTTP {
		page += row(code(f.Name), f.About, code(f.Example))
	}
	return page
}
