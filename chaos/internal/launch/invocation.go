package launch

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
	"raftlab/internal/compose/folder"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/version"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// Invocation is the command line of `raftlab run` that repeats a plan. It names only what differs from the defaults, which depend on
// the scenario, the backend and x-raftlab. It is a copy, so it does not follow later changes of the plan.
type Invocation struct {
	Request
	schedule schedule.Schedule
	backend  backend
	folder   *folder.Folder // nil unless --system names one
}

// Command returns the command that repeats the run on the user's machine.
func (in Invocation) Command() string {
	if command := os.Getenv(AgainVariable); command != "" {
		return command
	}
	words := in.words()
	if in.Out != "runs" {
		words = append(words, "--out", in.Out)
	}
	for i, word := range words {
		words[i] = humanize.Quoted(mask.Text(word))
	}
	return ownname.Command() + " " + strings.Join(words, " ")
}

// words returns the arguments that repeat the run, without flags that have their default value.
func (in Invocation) words() []string {
	words := append([]string{"run"}, in.scheduleWords()...)
	for _, f := range in.unusualFlags() {
		words = append(words, FlagWords(f)...)
	}
	return words
}

// scheduleWords returns the arguments that select the schedule.
func (in Invocation) scheduleWords() []string {
	switch {
	case in.ScheduleFile != "":
		return []string{"--schedule", in.ScheduleFile}
	case in.Faults != "":
		return []string{"--faults", in.Faults}
	}
	return []string{in.Scenario}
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
func (in Invocation) flags(standard map[string]string) *Flags {
	run := NewFlags()
	run.Request = in.Request
	run.Seed = fmt.Sprint(in.schedule.Seed)
	in.backend.restoreFlags(run, standard)
	return run
}

// unusualFlags returns the flags whose values differ from their defaults, and which a command therefore needs to repeat the run. It leaves
// out those that select the schedule, the output directory or the number of runs.
func (in Invocation) unusualFlags() (flags []*pflag.Flag) {
	load := in.standardLoad(in.schedule)
	standard := map[string]string{ // the defaults that depend on the scenario, the backend or the system
		"clients": fmt.Sprint(load.Clients), "keys": fmt.Sprint(load.Keys), "rate": fmt.Sprint(load.Rate),
		"at-leader": fmt.Sprint(load.AtLeaderOf(in.Clients)), "operation-timeout": in.standardTimeout().String(),
	}
	standard["value-size"] = (*size)(&load.ValueSize).String()
	if in.schedule.Workload != "" {
		standard["workload"] = in.schedule.Workload
	}
	if in.schedule.Nodes != 0 {
		standard["nodes"] = fmt.Sprint(in.schedule.Nodes)
	}

	run := in.flags(standard)
	skip := []string{"schedule", "faults", "out", "count", "until-fail", "parallel", "dry-run"}
	if in.Faults == "" {
		skip = append(skip, "for")
	}
	if in.folder != nil {
		values := in.folder.Values()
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

// RunFlags returns the flags that repeat the run beside its schedule, by name.
func (in Invocation) RunFlags() map[string]string {
	flags := map[string]string{}
	for _, f := range in.unusualFlags() {
		flags[f.Name] = f.Value.String()
	}
	return flags
}

// about returns what a run records about its own start: its command, settings and versions, without secrets.
func (in Invocation) about(tested map[string]string) chaos.About {
	about := chaos.About{
		Again: in.Command(), Tested: tested, Argv: sets.Map(os.Args, mask.Text),
		Versions: map[string]string{"raftlab": version.Build(), "go": runtime.Version(), "os": runtime.GOOS + "/" + runtime.GOARCH},
	}

	text, err := json.Marshal(in.withoutSecrets())
	if err == nil {
		err = json.Unmarshal(text, &about.Options)
	}
	if err != nil {
		panic(err) // impossible: all settings can be encoded as JSON
	}
	return about
}
