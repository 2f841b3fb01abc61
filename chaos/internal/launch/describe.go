package launch

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
)

// Title returns the first line that a run prints.
func (p *Plan) Title() string {
	text := fmt.Sprintf("run     %s  seed=%d  %s  %s  %s  %s", p.Scenario, p.Schedule.Seed, p.backend.describe(p),
		humanize.Count(p.Clients, "client"), humanize.Count(p.Keys, "key"), p.Backend)
	if p.adapter.folder != nil {
		text += "  system " + p.open("", "").Name()
	} else if p.System != raftd.name && p.System != "" {
		text += "  system " + p.System
	}
	if p.Mutant != "" {
		text += "  mutant " + p.Mutant
	}
	return text
}

// Print prints the schedule in the format of --schedule. Comments say what else a run would do.
func (p *Plan) Print(stdout io.Writer) {
	for _, what := range p.Unsupported {
		fmt.Fprintf(stdout, "# unsupported: %s\n", what)
	}
	pace := p.Pace
	if system, ok := harness.Capability[harness.Pacer](p.open("", "")); ok && pace.Election == 0 {
		pace = system.Pace()
	}
	fmt.Fprintf(stdout, "# %s\n", p.Command())
	if f := p.adapter.folder; p.unprepared {
		fmt.Fprintf(stdout, "# a run first executes %q in %s\n", f.Prepare, f.Dir)
	}
	if longer := chaos.Extension(pace); longer > 0 {
		fmt.Fprintf(stdout, "# partitions, pauses and other faults at the leader last %v longer, because an election takes %v\n", longer, pace.Election)
	}
	fmt.Fprint(stdout, p.LoadedSchedule())
}

// Command returns the command that repeats the run on the user's machine.
func (p *Plan) Command() string {
	if command := os.Getenv(AgainVariable); command != "" {
		return command
	}
	words := append(CalledAs(os.Args[0]), p.words()...)
	if p.Out != "runs" {
		words = append(words, "--out", p.Out)
	}
	for i, word := range words {
		words[i] = Quoted(word)
	}
	return strings.Join(words, " ")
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
	load := p.standardLoad()
	standard := map[string]string{ // the defaults that depend on the scenario, the backend or the system
		"clients": fmt.Sprint(load.Clients), "keys": fmt.Sprint(load.Keys), "rate": fmt.Sprint(load.Rate), "at-leader": fmt.Sprint(load.AtLeaderOf(p.Clients)),
	}
	standard["value-size"] = (*size)(&load.ValueSize).String()
	if p.Schedule.Workload != "" {
		standard["workload"] = p.Schedule.Workload
	}
	if p.Schedule.Nodes != 0 {
		standard["nodes"] = fmt.Sprint(p.Schedule.Nodes)
	}
	run := NewFlags()
	run.Request = p.Request
	run.Seed = fmt.Sprint(p.Schedule.Seed)
	p.backend.restoreFlags(run, standard)
	skip := []string{"schedule", "faults", "out", "count", "until-fail", "parallel", "dry-run"}
	if p.Faults == "" {
		skip = append(skip, "for")
	}
	if p.adapter.folder != nil {
		values := p.adapter.folder.Values()
		run.forBackend(values)
		maps.Copy(standard, values)
	}
	run.Set.VisitAll(func(f *pflag.Flag) {
		usual, set := standard[f.Name]
		if !set {
			usual = f.DefValue
		}
		switch value := f.Value.String(); {
		case value == usual || slices.Contains(skip, f.Name):
		case f.Value.Type() != "bool":
			words = append(words, "--"+f.Name, value)
		case value == "true":
			words = append(words, "--"+f.Name)
		default: // the default is true, but the user has set the flag to false
			words = append(words, "--"+f.Name+"="+value)
		}
	})
	return words
}

// CalledAs returns the command that starts raftlab again. `path` is the current program. If `go run` has compiled this program,
// it also deletes it, so the command is `go run` again.
func CalledAs(path string) []string {
	if strings.Contains(path, string(filepath.Separator)+"go-build") {
		return []string{"go", "run", "raftlab/chaos/cmd/raftlab"}
	}
	return []string{path}
}

// Quoted returns the word, with quotes if a shell needs them.
func Quoted(word string) string {
	const safe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:=,+@%"
	if word != "" && strings.Trim(word, safe) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
