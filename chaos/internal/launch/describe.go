package launch

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/run/pace"
	"raftlab/harness"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/mask"
)

// Title returns the header of a run. After Build, it also names the tested build.
func (p *Plan) Title() string {
	if p.Application() {
		text := fmt.Sprintf("run     %s  seed=%d  application %s", p.Scenario, p.Schedule.Seed, p.open("", "").Name())
		if p.Virtual() {
			text += "  in virtual time"
		}
		return text
	}

	where := p.Backend
	if p.Virtual() {
		where = "in virtual time"
	}

	text := fmt.Sprintf("run     %s  seed=%d  workload %s  %s  %s  %s  %s", p.Scenario, p.Schedule.Seed, p.Workload, p.backend.describe(p),
		humanize.Count(p.Clients, "client"), humanize.Count(p.Keys, "active key"), where)
	if p.adapter.folder != nil {
		text += "  system " + p.open("", "").Name()
	} else if p.System != raftd.name && p.System != "" {
		text += "  system " + p.System
	}
	if p.Mutant != "" {
		text += "  planted bug " + p.Mutant
	}

	if p.emulated {
		text += "\n        " + verdict.Emulation
	}
	if p.build != "" {
		text += "\nbuild   " + p.build
	}
	return text
}

// Where says in a word or two where the nodes run.
func (p *Plan) Where() string {
	switch p.backend.(type) {
	case dockerBackend, composeBackend:
		return "containers"
	case processBackend:
		return "processes"
	case virtualBackend:
		return "virtual time"
	}
	return "pods"
}

// Print prints the schedule in the format of --schedule. Comments say what else a run would do.
func (p *Plan) Print(stdout io.Writer) {
	for _, what := range p.Unsupported {
		fmt.Fprintf(stdout, "# unsupported: %s\n", what)
	}
	for _, text := range p.Intent() {
		fmt.Fprintf(stdout, "# a run will %s\n", text)
	}
	for _, limit := range p.ignoredFields() {
		fmt.Fprintf(stdout, "# %s\n", limit)
	}
	if p.lab != nil && !p.Application() { // the limits of an application are in the plan of its copy
		for _, line := range slices.Concat(p.CommandLines(), p.lab.Limits) {
			fmt.Fprintf(stdout, "# %s\n", strings.Join(strings.Fields(line), " "))
		}
	}

	declared := p.Pace
	if system, ok := harness.Capability[harness.Pacer](p.open("", "")); ok && declared.Election == 0 {
		declared = system.Pace()
	}

	fmt.Fprintf(stdout, "# %s\n", p.Command())
	if f := p.section; p.unprepared {
		fmt.Fprintf(stdout, "# a run first executes %q in %s\n", f.Prepare, f.Dir)
	}
	if longer := pace.Extension(declared.Election); longer > 0 {
		fmt.Fprintf(stdout, "# partitions, pauses and other faults on the leader last %v longer, because an election takes %v\n",
			longer, declared.Election)
	}
	fmt.Fprint(stdout, p.LoadedSchedule())
}

// Command returns the command that repeats the run on the user's machine.
func (p *Plan) Command() string {
	if command := os.Getenv(AgainVariable); command != "" {
		return command
	}
	words := p.words()
	if p.Out != "runs" {
		words = append(words, "--out", p.Out)
	}
	for i, word := range words {
		words[i] = humanize.Quoted(mask.Text(word))
	}
	return ownname.Command() + " " + strings.Join(words, " ")
}

// scheduleWords returns the arguments that select the schedule.
func (p *Plan) scheduleWords() []string {
	switch {
	case p.ScheduleFile != "":
		return []string{"--schedule", p.ScheduleFile}
	case p.Faults != "":
		return []string{"--faults", p.Faults}
	}
	return []string{p.Scenario}
}

// words returns the arguments that repeat the run, without flags that have their default value.
func (p *Plan) words() []string {
	words := append([]string{"run"}, p.scheduleWords()...)
	for _, f := range p.unusualFlags() {
		words = append(words, FlagWords(f)...)
	}
	return words
}

// FlagWords returns a flag as it is written on a command line.
func FlagWords(f *pflag.Flag) []string {
	switch value := f.Value.String(); {
	case f.Value.Type() != "bool":
		return []string{"--" + f.Name, value}
	case value == "true":
		return []string{"--" + f.Name}
	}
	return []string{"--" + f.Name + "=false"}
}

// flags returns the settings as flags. The backend adds its defaults to `standard`.
func (p *Plan) flags(standard map[string]string) *Flags {
	run := NewFlags()
	run.Request = p.Request
	run.Seed = fmt.Sprint(p.Schedule.Seed)
	p.backend.restoreFlags(run, standard)
	return run
}

// unusualFlags returns the flags that a command needs beside the schedule to repeat the run.
func (p *Plan) unusualFlags() (flags []*pflag.Flag) {
	load := p.standardLoad()
	standard := map[string]string{ // the defaults that depend on the scenario, the backend or the system
		"clients": fmt.Sprint(load.Clients), "keys": fmt.Sprint(load.Keys), "rate": fmt.Sprint(load.Rate),
		"at-leader": fmt.Sprint(load.AtLeaderOf(p.Clients)),
	}
	standard["value-size"] = (*size)(&load.ValueSize).String()
	if p.Schedule.Workload != "" {
		standard["workload"] = p.Schedule.Workload
	}
	if p.Schedule.Nodes != 0 {
		standard["nodes"] = fmt.Sprint(p.Schedule.Nodes)
	}

	run := p.flags(standard)
	skip := []string{"schedule", "faults", "out", "count", "until-fail", "parallel", "dry-run"}
	if p.Faults == "" {
		skip = append(skip, "for")
	}
	if p.adapter.folder != nil {
		values := p.adapter.folder.Values()
		run.forCommand(values)
		maps.Copy(standard, values)
	}

	run.Set.VisitAll(func(f *pflag.Flag) {
		usual, set := standard[f.Name]
		if !set {
			usual = f.DefValue
		}
		if f.Value.String() != usual && !slices.Contains(skip, f.Name) {
			flags = append(flags, f)
		}
	})
	return flags
}
