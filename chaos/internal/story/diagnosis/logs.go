package diagnosis

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/logs"
)

const (
	rareLinesMax      = 8 // of a node that the violation names
	bystanderLinesMax = 3
)

// forTheLab marks the lines in which raftd's test build reports to the lab, such as the first request of each route.
const forTheLab = `"level":"INFO","msg":"lab: `

// logLines returns the reason of a dead node, the exceptions, and the rarest lines of the story's time.
func (c *incident) logLines() (lines []Line) {
	if c.Exit != nil && c.Exit.Line != "" {
		lines = append(lines, Line{Text: c.Exit.Node + ": " + logs.Readable(c.Exit.Line)})
	}

	var expected []Line
	for _, e := range c.Exceptions {
		switch {
		case c.Exit != nil && c.Exit.Line == e.Line:
		case e.IsOfNetwork():
			expected = append(expected, Line{Text: e.String()})
		default:
			lines = append(lines, Line{Text: e.String()})
		}
	}
	return slices.Concat(lines, c.rareLines(), expected)
}

// rareLine is the last line of one shape that a node wrote during the story.
type rareLine struct {
	Line
	node, shape string
}

// rareLines ranks a line by how often all nodes wrote its shape in the whole run. Of equally rare lines, the later one comes first. It
// leaves out routine lines, which a node also logged again and again before the first fault.
func (c *incident) rareLines() (lines []Line) {
	calmUntil := c.window.From
	if len(c.events) > 0 {
		calmUntil = min(calmUntil, c.events[0].From)
	}

	counts := map[string]int{}
	var rare []rareLine
	for _, node := range slices.Sorted(maps.Keys(c.Logs)) {
		whileCalm := map[string]int{}
		for _, line := range c.Logs[node] {
			form := logs.Shape(line.Text)
			counts[form]++
			if 0 < line.At && line.At < calmUntil {
				whileCalm[form]++
			}
		}

		isRoutine := func(l rareLine) bool { return whileCalm[l.shape] >= anomaly.RepeatedMin && !logs.IsError(l.Text) }
		rare = append(rare, slices.DeleteFunc(c.linesDuring(node), isRoutine)...)
	}

	bystander := func(l rareLine) bool { return len(c.nodes) > 0 && !slices.Contains(c.nodes, l.node) }
	slices.SortStableFunc(rare, func(a, b rareLine) int {
		return cmp.Or(logs.FalseFirst(bystander(a), bystander(b)), counts[a.shape]-counts[b.shape], cmp.Compare(b.At, a.At))
	})

	taken := map[string]int{}
	for _, l := range rare {
		full := taken[l.node] == rareLinesMax || bystander(l) && taken[l.node] == bystanderLinesMax
		if !full {
			taken[l.node]++
			lines = append(lines, Line{At: l.At, Text: l.node + "  " + logs.Readable(l.Text)})
		}
	}
	return lines
}

// linesDuring ends with the first report of a bug, because each line of its stack would be rare. A log without times counts as a whole.
func (c *incident) linesDuring(node string) (lines []rareLine) {
	positions := map[string]int{}
	for _, line := range c.Logs[node] {
		outside := line.At != 0 && (line.At < c.window.From || line.At > c.window.To)
		if outside || line.Text == "" || strings.Contains(line.Text, forTheLab) {
			continue
		}

		l := rareLine{Line(line), node, logs.Shape(line.Text)}
		if i, known := positions[l.shape]; known {
			lines[i] = l
			continue
		}
		if c.Exit == nil || logs.QuoteReason(line.Text) != c.Exit.Line {
			positions[l.shape] = len(lines)
			lines = append(lines, l)
		}
		if panics.Line.MatchString(line.Text) {
			break
		}
	}
	return lines
}
