package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
)

// storyLinesMax is the length of a story, with the line that says what it leaves out.
const storyLinesMax = 11

// weight decides which lines a long story keeps.
type weight int

const (
	background weight = iota // such as latency
	healing
	turning // an election, or a fault that is a clue
	proving
)

type weighedLine struct {
	Line
	weight weight
}

// story returns the proofs of the violation, with the elections and faults between them.
func (c *incident) story() (lines []Line) {
	if len(c.proofs) == 0 {
		return nil
	}

	all := slices.Concat(c.faultLines(), c.electionLines())
	for _, line := range c.proofs {
		all = append(all, weighedLine{line, proving})
	}
	slices.SortStableFunc(all, func(a, b weighedLine) int { return cmp.Compare(a.At, b.At) })

	omitted := 0
	for len(all)+min(omitted, 1) > storyLinesMax {
		lightest := slices.MinFunc(all, func(a, b weighedLine) int { return cmp.Compare(a.weight, b.weight) })
		i := slices.Index(all, lightest)
		all = slices.Delete(all, i, i+1)
		omitted++
	}

	for _, line := range all {
		lines = append(lines, Line{At: line.At, Text: humanize.Printable(line.Text)})
	}
	if omitted > 0 {
		lines = append(lines, Line{Text: fmt.Sprintf("(without %s of this time)", humanize.Count(omitted, "further event"))})
	}
	return lines
}

func (c *incident) faultLines() (lines []weighedLine) {
	for _, e := range c.events {
		if !e.overlaps(c.window.From, c.window.To) {
			continue
		}

		w := turning
		if e.clues == 0 {
			w = background
		}
		lines = append(lines, weighedLine{Line{e.From, e.text}, w})
		if e.heal != "" && e.To <= c.window.To {
			lines = append(lines, weighedLine{Line{e.To, e.heal}, min(w, healing)})
		}
	}
	return lines
}

// electionLines begins with the leader at the start of the story.
func (c *incident) electionLines() (lines []weighedLine) {
	for _, e := range c.leaders() {
		isProof := c.Symptom == TwoLeaders && e.At == c.window.To
		if e.Term > 0 && !isProof {
			lines = append(lines, weighedLine{Line{e.At, c.electionText(e)}, turning})
		}
	}
	return lines
}
