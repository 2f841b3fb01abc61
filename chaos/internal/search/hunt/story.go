package hunt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/report"
)

// narrate takes the words for the earliest violation of a finding from the report of its run.
func (f *Finding) narrate() {
	f.With = nil
	for _, e := range f.shown.Events {
		if name := e.Fault.Params["name"]; e.Fault.Kind == fault.Command && name != "" && name != "all" {
			f.With = fault.Union(f.With, []string{"the command " + name})
		}
	}
	for _, setting := range f.shown.Settings {
		f.With = append(f.With, "the setting "+setting)
	}

	var story report.Story
	first := f.failure.ByTime()[0]
	run, err := report.Read(f.Dir)
	if err == nil { // otherwise the title has only the checks
		story = run.StoryOf(first.Check.Name, first.Kind)
	}
	f.Title = cmp.Or(first.Title, story.Headline)
	f.Commands, f.Log = story.Commands, story.Log
	f.Facts = nil
	for _, fact := range story.Facts {
		f.Facts = append(f.Facts, fact.Label+": "+fact.Text)
	}
}

// withMax is the number of commands and settings that a title names. More remain mostly by chance, because a run without one of them has
// other timing, and can miss a race.
const withMax = 2

func (f *Finding) title() string {
	word := "Finding"
	if f.ofVirtualTime() {
		word = "Failure of virtual time"
	} else if !f.Confirmed() {
		word = "Unconfirmed violation"
	}
	return fmt.Sprintf("%s %d: %s", word, f.Number, f.subject())
}

// subject is the title without its number.
func (f *Finding) subject() string {
	what := cmp.Or(strings.TrimSuffix(f.Title, "."), "FAIL of "+humanize.List(f.Checks))
	if f.Step != nil {
		return what + " if " + f.Step.Condition
	}

	faults := "even without faults"
	if slices.Contains(f.Faults, string(fault.AtStep)) {
		faults = "after faults at steps, of which none has failed alone yet"
	} else if len(f.Entries) == 1 {
		faults = "after " + f.Entries[0]
	} else if len(f.Faults) > 0 {
		faults = "under " + humanize.List(f.Faults)
	}
	if len(f.With) > 0 && len(f.With) <= withMax {
		faults += ", with " + humanize.List(f.With)
	}
	return what + ", " + faults
}

// moment returns the part of the page that shows the operations, the faults, the roles, the commands and the logs at the violation.
func (f *Finding) moment() string {
	var b strings.Builder
	if f.Step != nil {
		b.WriteString(f.Step.diagram("    ") + "\n")
	}
	for _, fact := range f.Facts {
		fmt.Fprintf(&b, "- %s\n", markdown(fact))
	}
	if len(f.Facts) > 0 {
		b.WriteString("\n")
	}
	if len(f.Commands) > 0 {
		fmt.Fprintf(&b, "%s\n\n", markdown(strings.Join(f.Commands, " ")))
	}
	if len(f.Log) > 0 {
		b.WriteString("The nodes logged until the violation:\n\n")
		for _, line := range f.Log {
			fmt.Fprintf(&b, "    %s\n", humanize.Printable(line))
		}
		b.WriteString("\n")
	}
	return b.String()
}
