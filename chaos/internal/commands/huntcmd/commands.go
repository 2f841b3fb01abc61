package huntcmd

import (
	"bytes"
	"os"
	"slices"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/schedule"
	"raftlab/internal/sorted"
)

// again returns the command that continues this hunt, without a budget.
func (h *options) again() string {
	words := append([]string{"hunt"}, h.givenWords()...)
	if h.knownFile != "" {
		words = append(words, "--known", h.knownFile)
	}
	if h.findings != "" {
		words = append(words, "--findings", h.findings)
	}
	if h.faults != "" {
		words = append(words, "--faults", h.faults)
	}
	if h.Shard.Count > 0 {
		words = append(words, "--shard", h.Shard.String())
	}
	if h.out != "runs" {
		words = append(words, "--out", h.out)
	}
	return cli.Typed(words)
}

// givenWords returns the flags of `raftlab run` that the user has set, as command-line arguments. It leaves out those named in `except`.
func (h *options) givenWords(except ...string) (words []string) {
	for _, f := range h.given {
		if !slices.Contains(except, f.Name) {
			words = append(words, launch.FlagWords(f)...)
		}
	}
	if h.image != "" && h.request.Backend == "auto" { // a pod has no Docker, and the command that repeats a finding must do the same
		words = append(words, "--backend", "process")
	}
	return words
}

// command returns the `raftlab run` that executes a schedule file with the settings of the hunt. It implements hunt.Hunt.Command.
func (h *options) command(file string) string { return h.commandWith(file, nil) }

// commandWith is command with other values for some flags.
func (h *options) commandWith(file string, flags map[string]string) string {
	var needless []string
	if !scheduleIn(file).Upgrades() {
		needless = []string{"binary-old", "image-old"} // raftlab run would refuse them
	}

	words := []string{"run", "--schedule", file}
	for name, value := range sorted.All(flags) {
		words = append(words, "--"+name, value)
		needless = append(needless, name)
	}
	if baseline := h.baselineFile(); baseline != "" && h.request.Backend == "virtual" { // the seed repeats only with the same start
		words = append(words, "--baseline", baseline)
		needless = append(needless, "baseline")
	}

	return cli.Typed(slices.Concat(words, h.givenWords(needless...)))
}

// scheduleIn ignores a missing or invalid file, which the plan of its run reports.
func scheduleIn(file string) schedule.Schedule {
	text, _ := os.ReadFile(file)
	s, _ := schedule.ParseSchedule(bytes.NewReader(text))
	return s
}
