package reference

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/launch"
	"raftlab/internal/xraftlab"
)

const fieldsIntroduction = `# The fields of x-raftlab

The section x-raftlab describes the test of a project, and stands at the top level of its compose file. An application needs no field, and a cluster needs a client.
[Compose projects](projects.md#x-raftlab) has an example.

An editor can complete and check the section with its [JSON Schema](` + schemaFile + `). Copy this file into your project.
If your editor uses the YAML language server, begin the compose file with this line:

    # yaml-language-server: $schema=` + schemaFile + `

The schema checks the names and the forms of these fields. It does not check their values, or the rest of the compose file.

## The project
`

const flagsIntroduction = "\n## Defaults of flags\n\n" +
	"Each further field is the default of the flag of `raftlab run` with the same name. With this section, you need not type `--backend virtual`:\n\n" +
	"```yaml\nx-raftlab:\n  backend: virtual\n```\n\n" +
	"A flag on the command line replaces the field. Only `--node-env` is merged: it replaces the variables that it names, and keeps the others.\n" +
	"A hunt uses these fields too. There, `for` is the length of the hunt, and `faults` limits what it tries.\n" +
	"`raftlab run --help-all`, `raftlab hunt --help-all` and the schema explain each field, with its default.\n"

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

func fieldsPage() string {
	var page strings.Builder
	page.WriteString(notice + fieldsIntroduction)
	for _, f := range ownFields() {
		fmt.Fprintf(&page, "\n### %s\n\n```yaml\n%s```\n\n%s\n", f.Name, example(f), f.About)
	}

	page.WriteString(flagsIntroduction + head("subject", "fields"))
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
