package report

import (
	"strings"

	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/story/diagnosis"
)

// This file has the blocks of a diagnosis. The console, the report of a run and the pages of a hunt all show these.

// Events returns what happened until the violation.
func Events(d diagnosis.Diagnosis) document.Block {
	return document.Lines{Label: "story", Lines: d.StoryLines()}
}

// Logs returns the lines of the nodes that matter.
func Logs(d diagnosis.Diagnosis) document.Block {
	return document.Lines{Label: "logs", Lines: d.LogLines()}
}

// causesShown limits the causes on the console.
const causesShown = 2

// Causes returns the likely causes, and the hints.
func Causes(d diagnosis.Diagnosis) (blocks []document.Block) {
	for i, cause := range d.Causes {
		alternative := document.Say("", "Or: "+cause.String(), cause.Observation(), cause.Fix)
		switch {
		case i == 0:
			blocks = append(blocks, document.Say("likely", cause.String(), cause.Observation(), cause.Fix))
		case i < causesShown:
			blocks = append(blocks, alternative)
		default:
			blocks = append(blocks, document.OnPages{alternative})
		}
	}
	return append(blocks, document.Say("hint", strings.Join(d.Hints, " ")))
}

// ConsoleLines returns the title, the story and the causes of a failed run.
func ConsoleLines(title string, d diagnosis.Diagnosis) []string {
	blocks := []document.Block{document.Say("title", title), Events(d)}
	return document.ConsoleLines(append(blocks, Causes(d)...)...)
}

func factBlocks(facts []Fact) (blocks []document.Block) {
	for _, f := range facts {
		blocks = append(blocks, document.Say(f.Label, f.Text))
	}
	return blocks
}
