package report

import (
	"strings"

	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/story/diagnosis"
)

// This file has the blocks of a diagnosis. The console, the report of a run and the pages of a hunt all show these.

// Events returns what happened until the violation.
func Events(d diagnosis.Diagnosis) document.Block {
	return document.Lines{Label: "events", Lines: d.StoryLines()}
}

// Logs returns the lines of the nodes that matter.
func Logs(d diagnosis.Diagnosis) document.Block {
	return document.Lines{Label: "logs", Lines: d.LogLines()}
}

// The room on the console, so that a finding has at most 40 lines.
const (
	storyAndLogsMax = diagnosis.StoryRowsMax - 2
	tellingLinesMax = 4
)

// TellingLogs returns those lines of Logs for which the story leaves room on the console.
func TellingLogs(d diagnosis.Diagnosis) document.Block {
	d.Log = d.Log[:min(len(d.Log), tellingLinesMax)]
	for len(d.Log) > 0 && diagnosis.Rows(d.Story)+diagnosis.Rows(d.Log) > storyAndLogsMax {
		d.Log = d.Log[:len(d.Log)-1]
	}
	return Logs(d)
}

// Causes returns the likely cause, or else the candidates, and the hints. Only pages have the evidence for each candidate.
func Causes(d diagnosis.Diagnosis) (blocks []document.Block) {
	if len(d.Causes) == 1 {
		blocks = append(blocks, document.Say("cause", d.Blame(), d.Causes[0].Observation(), d.Causes[0].Fix))
	}
	if len(d.Causes) > 1 {
		blocks = append(blocks, document.Say("cause", d.Blame()))
		for _, cause := range d.Causes {
			blocks = append(blocks, document.OnPages{document.Say("", cause.String(), cause.Observation(), cause.Fix)})
		}
	}
	return append(blocks, document.Say("hint", strings.Join(d.Hints, " ")))
}

// ConsoleLines returns the title, the story, the telling log lines and the causes of a failed run.
func ConsoleLines(title string, d diagnosis.Diagnosis) []string {
	blocks := []document.Block{document.Say("title", title), Events(d), TellingLogs(d)}
	return document.ConsoleLines(append(blocks, Causes(d)...)...)
}

func factBlocks(facts []Fact) (blocks []document.Block) {
	for _, f := range facts {
		blocks = append(blocks, document.Say(f.Label, f.Text))
	}
	return blocks
}
