package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/logs"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

const (
	storyLinesMax    = 16 // without the starts of the partitions of reigns, and the lines that have no time
	unprovenLinesMax = 12 // the same if none of the events shows the violation, so that most of them are harmless
	faultsToldMax    = 8  // a shrunk run has no more, and each of them gets its line
	repeatsToldMax   = 3  // of one series: its first line, and the last ones
	omissionWidthMax = 88
)

// The room of a story on the console.
const (
	StoryRowsMax = 24 // to which it grows for the victim, and for the steps of a failed round
	rowWidth     = 92
	wrappedWidth = 72 // of the further rows of a line, which are indented and end at a word
)

// weight decides which lines a long story keeps.
type weight int

const (
	earlier    weight = iota // a fault that was healed before the story begins
	healing                  // or a refused command
	turning                  // an election, a fault, or what another node than a victim did
	decisive                 // what a victim did and suffered, a step of the failed round, or one of few faults
	attempting               // a request of a guilty operation
	proving
)

type weighedLine struct {
	Line
	weight weight
	fault  event  // zero unless the line is the start of one
	node   string // of an exit, a restart or a snapshot
	// series is equal for lines that differ only in their numbers. They are folded, unless each has its own news.
	series   string
	isUnique bool
}

// story returns what the victims did and suffered until the violation, with the elections and faults around them. The evidence without
// a time comes last. The lightest lines give way until the story fits its part of the screen.
func (c *incident) story() (lines []Line) {
	victims := c.victims()
	all := c.weighedLines(victims)
	count := func(least weight) int {
		return len(sets.Filter(all, func(l weighedLine) bool { return l.weight >= least }))
	}

	length := min(max(storyLinesMax, count(decisive)), count(healing))
	evidence := c.evidence(victims)
	if len(c.proofs) == 0 && c.Reason != "" {
		length = min(length, unprovenLinesMax)
		evidence = append(evidence, "at the end: "+c.Reason)
	}

	for {
		lines = slices.Concat(inOrder(all[:length]), omission(all[length:]))
		for _, text := range evidence {
			lines = append(lines, Line{Text: humanize.Printable(text)})
		}
		if Rows(lines) <= StoryRowsMax || length <= count(proving) {
			return lines
		}
		length--
	}
}

// weighedLines returns all lines with a time, the most important first.
func (c *incident) weighedLines(victims []string) []weighedLine {
	all := slices.Concat(folded(c.circumstances(victims)), c.voterLines(), c.positionLines(), c.attempts)
	for _, line := range c.proofs {
		all = append(all, weighedLine{Line: line, weight: proving})
	}

	distance := func(l weighedLine) time.Duration { return c.distance(l.At, l.At) }
	if c.isCrowded() {
		distance = func(l weighedLine) time.Duration { return c.distance(l.At, max(l.At, l.fault.To)) }
	}
	slices.SortStableFunc(all, func(a, b weighedLine) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(distance(a), distance(b)))
	})
	return all
}

// inOrder returns the chosen lines by time.
func inOrder(chosen []weighedLine) (lines []Line) {
	told := append(partitionStarts(chosen), chosen...)
	slices.SortStableFunc(told, func(a, b weighedLine) int {
		return cmp.Or(cmp.Compare(a.At, b.At), logs.FalseFirst(a.weight == proving, b.weight == proving))
	})

	for _, line := range told {
		lines = append(lines, Line{At: line.At, Text: humanize.Printable(line.Text)})
	}
	return lines
}

// evidence returns what decides the violation and has no time: raw replies, stacks, and the messages of a stall.
func (c *incident) evidence(victims []string) []string {
	texts := slices.Concat(c.details, c.codeLines(victims))
	if c.Stall != nil {
		texts = append(texts, c.linkLines(victims)...)
	}
	if c.precedesFaults() {
		texts = append(texts, c.withoutFaults())
	}
	return texts
}

func (c *incident) precedesFaults() bool {
	return len(c.proofs) > 0 && c.window.To > 0 && !c.FaultBegan(0, c.window.To)
}

// withoutFaults describes a violation that came before any fault of the cluster. What the lab does to a client's connections is a fault too.
func (c *incident) withoutFaults() string {
	disturbed := sets.Filter(c.Run.Operations, func(op operation) bool { return op.Call <= c.window.To && op.Trail.IsDisturbed() })
	switch {
	case c.isDisturbed:
		return "no node had a fault yet: the lab had only disturbed the connections of " + disturbed[0].Trail.Library
	case len(disturbed) > 0:
		return fmt.Sprintf("no node had a fault yet; the lab had disturbed %s of %s, but not these",
			humanize.Count(len(disturbed), "other call"), disturbed[0].Trail.Library)
	}
	return "no fault was needed: the first violation came before any fault took effect"
}

// Rows returns the rows that lines need on the console, where a long line wraps.
func Rows(lines []Line) (rows int) {
	for _, line := range lines {
		rows += 1 + max(0, utf8.RuneCountInString(line.String())-rowWidth+wrappedWidth-1)/wrappedWidth
	}
	return rows
}

// folded keeps the first and the last lines of each long series. The lines of a series are in the order of their times.
func folded(all []weighedLine) (kept []weighedLine) {
	lengths := map[string]int{}
	for _, line := range all {
		lengths[line.series]++
	}

	seen := map[string]int{}
	for _, line := range all {
		seen[line.series]++
		left := lengths[line.series] - repeatsToldMax
		switch {
		case line.series == "" || line.isUnique || left <= 0 || seen[line.series] > left+1:
		case seen[line.series] == 1:
			line.Text += fmt.Sprintf(" (and %d more like this)", left)
		default:
			continue
		}
		kept = append(kept, line)
	}
	return kept
}

// distance returns the time between an interval and the nearest proof.
func (c *incident) distance(from, to time.Duration) time.Duration {
	nearest := max(0, from-c.window.To, c.window.To-to)
	for _, proof := range c.proofs {
		nearest = min(nearest, max(0, from-proof.At, proof.At-to))
	}
	return nearest
}

// omission names the types of the faults that have no line, with their nodes if these fit into its one line.
func omission(omitted []weighedLine) (lines []Line) {
	if len(omitted) == 0 {
		return nil
	}

	nodes := map[string][]string{}
	for _, line := range omitted {
		if line.fault.Name != "" {
			nodes[line.fault.Name] = sets.Union(nodes[line.fault.Name], line.fault.Nodes)
		}
	}

	var located, bare []string
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		kind := humanize.Faults([]string{name})
		bare = append(bare, kind)
		if len(nodes[name]) > 0 {
			kind += " at " + humanize.List(slices.Sorted(slices.Values(nodes[name])))
		}
		located = append(located, kind)
	}

	text := "not shown: " + humanize.Count(len(omitted), "more event")
	if len(nodes) > 0 {
		kinds := strings.Join(located, "; ")
		if text += ", including "; len(text+kinds) > omissionWidthMax {
			kinds = strings.Join(bare, ", ")
		}
		text += kinds
	}
	return []Line{{Text: humanize.Printable("(" + humanize.ShortenWords(text, omissionWidthMax) + ")")}}
}

// circumstances returns the faults, the elections and the lives of the nodes until the violation. A round with a proof is told from its start, unless it has
// too many actions.
func (c *incident) circumstances(victims []string) []weighedLine {
	whole := *c
	var rounds []control.Interval
	for _, proof := range c.proofs {
		round, found := c.RoundAt(proof.At)
		if found {
			rounds = append(rounds, round)
			whole.beginAt(round.From)
		}
	}

	lives := whole.lifeLines(victims)
	lines := slices.Concat(whole.faultLines(victims, lives), whole.electionLines())
	for i, line := range lines {
		hasLine := func(round control.Interval) bool { return round.From <= line.At && line.At < round.To }
		if slices.ContainsFunc(rounds, hasLine) && !c.isCrowded() {
			lines[i].weight = decisive
		}
	}
	return append(lines, lives...)
}

// faultLines leaves out the faults without an effect, and the restarts that have a line among the lives.
func (c *incident) faultLines(victims []string, lives []weighedLine) (lines []weighedLine) {
	events := sets.Filter(slices.Concat(c.reignEvents(c.window.To), c.events), func(e event) bool { return e.From <= c.window.To && !e.IsIdle })
	areFew := len(sets.Filter(events, func(e event) bool { return e.Name != "" })) <= faultsToldMax && len(c.guilty) == 0
	exposed := c.exposedSyncs()
	overlap := slices.ContainsFunc(c.Rounds, hasStorm)
	lasting := c.lasting(events, victims)

	for i, e := range events {
		tellsRestart := func(node string) bool {
			return slices.ContainsFunc(lives, func(l weighedLine) bool { return l.isUnique && l.node == node && l.At == e.To })
		}
		if e.restarts && len(sets.Filter(e.Nodes, tellsRestart)) == len(e.Nodes) {
			e.heal = ""
		}
		if overlap {
			e = e.withEnd(c.window.To)
		}

		isExposed := slices.ContainsFunc(exposed, func(sync event) bool { return sync.Interval == e.Interval })
		w := earlier
		switch {
		case isExposed, areFew && e.Name != "", overlap && slices.Contains(lasting, i):
			w = decisive
		case e.To > c.window.From || e.From >= c.window.From:
			w = turning
		case e.Name == "":
			continue
		}

		if w == turning && e.answer == linearizability.Failed {
			w = healing
		}

		line := weighedLine{Line: Line{e.toldAt(), e.text}, weight: w, fault: e}
		if line.At > c.window.To {
			line.Line = Line{e.From, "fault injection starts: " + e.text}
		}
		if e.Name == "" || e.answer == linearizability.Failed { // the work of clients, or a refused command
			line.series = logs.Shape(e.text) + humanize.List(e.Nodes)
		}
		lines = append(lines, line)
		if w == turning {
			w = healing
		}
		if e.heal != "" && e.To <= c.window.To && w != earlier {
			lines = append(lines, weighedLine{Line: Line{e.To, e.heal}, weight: w})
		}
	}
	return lines
}

// electionLines begins with the leader at the start of the story. It leaves out the leaders that the line of a reign names.
func (c *incident) electionLines() (lines []weighedLine) {
	add := func(e monitoring.Election, text string) {
		namesIt := func(r chain.Reign) bool { return r.Leader == e.Node && r.Term == e.Term && r.From <= c.window.To }
		if !slices.ContainsFunc(c.Reigns, namesIt) {
			lines = append(lines, weighedLine{Line: Line{e.At, text}, weight: turning, series: "leader " + e.Node})
		}
	}

	for _, e := range c.leaders() {
		isProof := e == c.rival
		if e.Term > 0 && !isProof {
			add(e, fmt.Sprintf("%s is the leader in term %d", e.Node, e.Term)+c.logBefore(e.Node, e.At))
		}
	}

	inferred := incident{trace: newTrace(Run{Samples: c.Inferred}), window: c.window}
	for _, e := range inferred.leaders() {
		add(e, e.Node+" is the leader (inferred)")
	}

	if len(lines) > 0 && lines[0].At <= c.window.From && !c.isCrowded() {
		lines[0].weight = decisive
	}
	return lines
}
