package reference

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/launch"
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

func fieldExamples() string {
	var page strings.Builder
	for _, f := range ownFields() {
		fmt.Fprintf(&page, "\n**`%s`.** %s\n\n```yaml\n%s```\n", f.Name, f.About, example(f))
	}
	return page.String()
}

func httpTable() string {
	page := head("field", "meaning", "example")
	for _, f := range xraftlab.HTTP {
		page += row(code(f.Name), f.About, code(f.Example))
	}
	return page
}

func flagTable() string {
	var page strings.Builder
	page.WriteString(head("subject", "fields"))
	for _, section := range launch.NewFlags().Sections {
		var names []string
		for _, f := range flagFields(section.Flags) {
			names = append(names, code(f.Name))
		}
		if len(names) > 0 {
			page.WriteString(row(section.Title, strings.Join(names, ", ")))
		}
	}
	return page.String()
}
