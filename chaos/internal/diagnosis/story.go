package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// storyLinesMax is the length of a story, with the line that says what it leaves out.
const storyLinesMax = 11

// roundLinesMax is the length to which a story grows for the steps of a failed round.
const roundLinesMax = 30

// weight decides which lines a long story keeps.
type weight int

const (
	background weight = iota // such as latency
	healing
	turning // an election, or a fault that is a clue
	ofRound // a step or an election of the failed round, or a failed fsync before a power cut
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

	all := c.circumstances()
	for _, e := range c.exposedSyncs() {
		line := Line{e.From, e.text}
		all = slices.DeleteFunc(all, func(other weighedLine) bool { return other.Line == line })
		all = append(all, weighedLine{line, ofRound})
	}
	for _, line := range c.proofs {
		all = append(all, weighedLine{line, proving})
	}
	slices.SortStableFunc(all, func(a, b weighedLine) int { return cmp.Compare(a.At, b.At) })

	needed := sets.Filter(all, func(line weighedLine) bool { return line.weight >= ofRound })
	length := min(max(storyLinesMax, len(needed)+1), roundLinesMax)
	omitted := 0
	for len(all)+min(omitted, 1) > length {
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

// circumstances returns the faults and elections of the story. A failed round is told from its start.
func (c *incident) circumstances() []weighedLine {
	lastProof := slices.MaxFunc(c.proofs, func(a, b Line) int { return cmp.Compare(a.At, b.At) })
	start, inRound := c.roundStart(lastProof.At)
	if !inRound {
		return slices.Concat(c.faultLines(0), c.electionLines())
	}

	whole := *c
	whole.beginAt(start)
	lines := slices.Concat(whole.faultLines(whole.window.From), whole.electionLines())
	for i, line := range lines {
		if line.At >= start || line.At == c.leaderAt(start).At {
			lines[i].weight = ofRound
		}
	}
	return lines
}

// faultLines leaves out the steps before a time.
func (c *incident) faultLines(stepsFrom time.Duration) (lines []weighedLine) {
	for _, e := range c.events {
		if !e.overlaps(c.window.From, c.window.To) || e.step && e.From < stepsFrom {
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
