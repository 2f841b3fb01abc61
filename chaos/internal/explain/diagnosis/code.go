package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/mask"
	"raftlab/internal/sets"
	"raftlab/internal/stacks"
)

// This file tells where in its code a node has crashed, or waits during a stall.

const (
	framesToldMax = 4
	waitsToldMax  = 4 // of all victims together
	waitFramesMax = 3
)

// crashLines returns the top frames of the crash, as far as the log has them.
func (c *incident) crashLines() (texts []string) {
	node, reason, _ := strings.Cut(c.Sentence, ": ")
	if c.Exit != nil {
		node = c.Exit.Node
		reason = c.Exit.Line
	}
	reason, _, _ = strings.Cut(reason, "…")
	if c.Symptom != Crashed && c.Exit == nil || reason == "" {
		return nil
	}

	lines := linesOf(mask.Plain(c.Output[node]))
	for i, line := range lines {
		isReport := strings.Contains(line, reason) || strings.HasPrefix(reason, line+" ")
		if !isReport {
			continue
		}

		frames := stacks.Of(lines, i)
		for n, frame := range frames[:min(len(frames), framesToldMax)] {
			if n == 0 {
				texts = append(texts, fmt.Sprintf("%s failed in %s", node, frame))
			} else {
				texts = append(texts, fmt.Sprintf("  called by %s", frame))
			}
		}
		if len(texts) > 0 {
			return texts
		}
	}
	return nil
}

// waitLines tells where the victims wait. First come the places at which the fewest other nodes wait, and of these the deepest, because
// the owner of a lock is deeper in its work than those that wait for it.
func (c *incident) waitLines(victims []string) (texts []string) {
	type nodeWait struct {
		stacks.Wait
		node string
	}

	var all []nodeWait
	nodesAt := map[string]int{}
	for _, node := range slices.Sorted(maps.Keys(c.Waits)) {
		for _, w := range stacks.Waits(c.Waits[node]) {
			nodesAt[w.Place()]++
			all = append(all, nodeWait{w, node})
		}
	}

	all = sets.Filter(all, func(w nodeWait) bool { return slices.Contains(victims, w.node) })
	slices.SortStableFunc(all, func(a, b nodeWait) int {
		return cmp.Or(nodesAt[a.Place()]-nodesAt[b.Place()], len(b.Frames)-len(a.Frames), a.Count-b.Count)
	})

	for _, w := range all[:min(len(all), waitsToldMax)] {
		text := fmt.Sprintf("%s has %s in %s", w.node, humanize.Count(w.Count, w.Unit), w.State)
		separator := ": "
		for _, frame := range w.Frames[:min(len(w.Frames), waitFramesMax)] {
			text += separator + frame.String()
			separator = " ← "
		}
		if others := nodesAt[w.Place()] - 1; others > 0 {
			text += fmt.Sprintf("; like %s", humanize.Count(others, "other node"))
		}
		texts = append(texts, text)
	}
	return texts
}
