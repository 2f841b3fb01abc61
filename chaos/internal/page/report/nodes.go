package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/flat"
	"raftlab/internal/sets"
)

const (
	laneHeight = 27.0
	barHeight  = 19.0
	termColors = 6
)

// lanes returns a row of the timeline for each node. The height and the pattern of a bar show the role, and its colour shows the
// term.
func (t *timeline) lanes() []track {
	var tracks []track
	for _, node := range t.run.nodes() {
		tracks = append(tracks, track{name: node, height: laneHeight, draw: func(t *timeline, y float64) { t.lane(node, y) }})
	}
	return tracks
}

func (t *timeline) lane(node string, y float64) {
	t.open("g", "clip-path", "url(#plot)")
	if t.run.Application != nil {
		t.serviceLane(node, y)
	}
	labelled := uint64(0) // the term that the latest label shows
	for _, s := range t.run.lane(node) {
		t.stretch(node, s, y, s.Term != labelled)
		if s.Role != "" {
			labelled = s.Term
		}
	}
	for _, f := range t.run.injected() {
		if f.Done() && slices.Contains(flat.Targets(f), node) {
			t.span("rect", f.Began(), flat.End(f), "class", "hit", "y", y+barHeight+1, "height", 2.5)
		}
	}
	t.close("g")
}

func (t *timeline) stretch(node string, s Stretch, y float64, newTerm bool) {
	class, top, height := "follower", y+4.0, barHeight-8
	label := fmt.Sprintf("term %d", s.Term)
	text := "onlane"
	switch {
	case s.Role == "":
		class, top, height, label = "silent", y, barHeight, s.Why
		if label == "" {
			label = "no response"
		}
		newTerm = true
	case s.Role == "leader":
		class, top, height = "leader", y, barHeight
		label = fmt.Sprintf("leader, term %d", s.Term)
		text = "onleader"
		newTerm = true
	case strings.Contains(s.Role, "candidate"):
		class, top, height = "candidate", y, barHeight
		label, newTerm = s.Role+", "+label, true
	case s.Role != "follower":
		label, newTerm = s.Role+", "+label, true
	}
	if s.Role != "" {
		class += fmt.Sprintf(" t%d", s.Term%termColors)
	}

	t.titled("rect", stretchTitle(node, s), append(t.place(s.From, s.To), "class", class, "y", top, "height", height)...)
	if strings.Contains(s.Role, "candidate") || s.Role == "" {
		t.span("rect", s.From, s.To, "class", strings.Fields(class)[0]+"-mark", "y", top, "height", height)
	}
	if newTerm {
		t.label(s.From, s.To, y+13.5, text, label, true)
	}
}

func stretchTitle(node string, s Stretch) string {
	times := fmt.Sprintf("%s to %s", clock(s.From), clock(s.To))
	if s.Role == "" {
		why := ""
		if s.Why != "" {
			why = " (" + s.Why + ")"
		}
		return fmt.Sprintf("%s did not respond%s\n%s", node, why, times)
	}
	return fmt.Sprintf("%s %s in term %d\n%s\ncommit %s, applied %s at the end",
		node, s.Role, s.Term, times, humanize.Thousands(s.Commit), humanize.Thousands(s.Applied))
}

// Stretch is a period in which a node reported the same role and term.
type Stretch struct {
	From, To time.Duration
	Role     string // leader, follower, ...; empty if the node did not answer
	Term     uint64
	Why      string // the fault that explains a missing answer; may be empty
	Commit   uint64 // committed index at the end of the stretch
	Applied  uint64 // applied index at the end of the stretch
}

// If a node has no sample for longer than silentAfter, the timeline shows that it did not answer during this time. The monitor
// queries each node every 100 ms, with a timeout of 500 ms.
const silentAfter = time.Second

func (r Run) lane(node string) []Stretch {
	var lane []Stretch
	var last *Stretch
	for _, s := range r.Samples[node] {
		next := Stretch{From: s.At, To: s.At}
		if s.Status != nil {
			next.Role, next.Term, next.Commit, next.Applied = s.Status.Role, s.Status.Term, s.Status.Commit, s.Status.Applied
		}

		follows := last != nil && (last.Role == "" || s.At-last.To <= silentAfter)
		switch {
		case follows && last.Role == next.Role && last.Term == next.Term:
			last.To, last.Commit, last.Applied = s.At, next.Commit, next.Applied
			continue
		case follows:
			last.To = s.At
		case last != nil && next.Role == "":
			next.From = last.To
		case last != nil:
			lane = append(lane, Stretch{From: last.To, To: s.At})
		}
		lane = append(lane, next)
		last = &lane[len(lane)-1]
	}

	for i := range lane {
		if lane[i].Role == "" {
			lane[i].Why = r.faultAt(node, lane[i].From, lane[i].To)
		}
	}
	return lane
}

// faultAt names the fault that explains why a node was silent. It prefers one that takes the node down.
func (r Run) faultAt(node string, from, to time.Duration) string {
	faults := sets.Filter(r.faultsDuring(from, to), func(f fault.Record) bool { return slices.Contains(flat.Targets(f), node) })
	stopping := sets.Filter(faults, func(f fault.Record) bool { return slices.Contains(f.Effect.Down, node) })
	if len(stopping) > 0 {
		faults = stopping
	}

	kind := ""
	for _, f := range faults {
		if kind == "" || f.From <= from {
			kind = flat.Kind(f)
		}
	}
	return kind
}

func (r Run) lastSample() time.Duration {
	var last time.Duration
	for _, samples := range r.Samples {
		if n := len(samples); n > 0 {
			last = max(last, samples[n-1].At)
		}
	}
	return last
}
