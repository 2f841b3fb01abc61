package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/logs"
	"raftlab/internal/text/mask"
	"raftlab/internal/text/stacks"
)

// This file tells where in its code a node has crashed, or waits during a stall.

const (
	framesToldMax = 4
	waitsToldMax  = 5
	waitFramesMax = 2
	placesMax     = 3
)

// codeLines returns where the victims have crashed or wait, the most telling line first.
func (c *incident) codeLines(victims []string) []string {
	if c.Stall != nil {
		return c.waitLines(victims)
	}
	return c.crashLines()
}

// crashLines returns the top frames of the crash, as far as the record of the exit or the log has them.
func (c *incident) crashLines() []string {
	if c.Exit != nil && len(c.Exit.Calls) > 0 {
		return frameLines(c.Exit.Node+" exited", c.Exit.Calls)
	}

	node := c.Node
	reason := c.Logged
	if c.Exit != nil {
		node = c.Exit.Node
		reason = c.Exit.Line
	}
	reason, _, _ = strings.Cut(reason, "…")
	if reason == "" {
		return nil
	}

	lines := logs.LinesOf(mask.Plain(c.Output[node]))
	for i, line := range lines {
		isReport := strings.Contains(line, reason) || strings.HasPrefix(reason, line+" ")
		if !isReport {
			continue
		}

		frames := panics.FramesOf(lines, i, c.Function)
		if len(frames) > 0 {
			return frameLines(node+" failed", frames)
		}
	}
	return nil
}

func frameLines(what string, frames []stacks.Frame) []string {
	texts := []string{fmt.Sprintf("%s in %s", what, frames[0])}
	for _, frame := range frames[1:min(len(frames), framesToldMax)] {
		texts = append(texts, fmt.Sprintf("  called by %s", frame))
	}
	return texts
}

// sharedWait is a place at which one or more victims wait.
type sharedWait struct {
	stacks.Wait
	nodes     []string
	isHealthy bool // another node, which still gives its status, waits there too
}

// waitsOf returns the places of the victims. First come those at which no other node waits. Of these, the owner of a lock should come
// before all that wait for it: it waits for something else, or it is alone and deeper in its work.
func (c *incident) waitsOf(victims []string) (all []*sharedWait) {
	byPlace := map[string]*sharedWait{}
	for _, node := range slices.Sorted(maps.Keys(c.Waits)) {
		for _, w := range stacks.Waits(c.Waits[node]) {
			if c.lastStatus(node).Role != "" && servesStatus(w) { // the lab's own request, which the node does answer
				continue
			}

			shared := byPlace[w.Place()]
			if shared == nil {
				shared = &sharedWait{Wait: w}
				byPlace[w.Place()] = shared
				all = append(all, shared)
			}

			if !slices.Contains(victims, node) {
				isSilent := len(c.Reports) > 0 && c.lastStatus(node).Role == ""
				shared.isHealthy = shared.isHealthy || !isSilent
				continue
			}
			if len(shared.nodes) == 0 {
				shared.Count = w.Count
			}
			shared.nodes = append(shared.nodes, node)
		}
	}

	all = slices.DeleteFunc(all, func(w *sharedWait) bool { return len(w.nodes) == 0 })
	isQueued := func(w *sharedWait) bool { return strings.Contains(w.State, "Mutex") }
	slices.SortStableFunc(all, func(a, b *sharedWait) int {
		return cmp.Or(logs.FalseFirst(a.isHealthy, b.isHealthy), logs.FalseFirst(a.Count > 1, b.Count > 1), logs.FalseFirst(isQueued(a), isQueued(b)),
			len(b.Frames)-len(a.Frames))
	})
	return all
}

func servesStatus(w stacks.Wait) bool {
	return slices.ContainsFunc(w.Frames, func(f stacks.Frame) bool { return strings.Contains(strings.ToLower(f.Function), "status") })
}

// waitLines tells where only the victims wait.
func (c *incident) waitLines(victims []string) (texts []string) {
	all := c.waitsOf(victims)
	if len(all) > 0 && all[0].isHealthy {
		return []string{fmt.Sprintf("%s: every %s is waiting where it would on a healthy node", humanize.List(victims), all[0].Unit)}
	}

	for _, w := range all[:min(len(all), waitsToldMax)] {
		if w.isHealthy {
			break
		}

		text := fmt.Sprintf("%s: %s in %s", humanize.List(w.nodes), humanize.Count(w.Count, w.Unit), w.State)
		separator := " at "
		for _, frame := range w.Frames[:min(len(w.Frames), waitFramesMax)] {
			text += separator + frame.String()
			separator = " ← "
		}
		texts = append(texts, text)
	}
	return texts
}
