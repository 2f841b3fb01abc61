package report

import (
	"fmt"
	"html/template"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/flat"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// The size of the drawing, in SVG units. The page scales the drawing to the width of the window.
const (
	chartWidth = 1160.0
	chartLeft  = 84.0 // x of the start of the time axis; the track names are left of it
	chartRight = 14.0
	plotWidth  = chartWidth - chartLeft - chartRight
)

// timeline draws faults, node roles, elections, throughput and latency on one time axis.
//
// The script of the page zooms the timeline. The script moves each element according to the attributes data-a and data-b, which
// contain the start and end in milliseconds. The script does not move each point of a long path: it stretches the whole group,
// which has the class "dense".
type timeline struct {
	svg
	run  Run
	axis axis
}

type track struct {
	name   string
	height float64
	draw   func(t *timeline, y float64)
}

// Timeline returns the drawing, or an empty string for a run without operations, faults and samples.
func (r Run) Timeline() template.HTML {
	end := r.lastTime()
	if end <= 0 {
		return ""
	}

	t := &timeline{run: r, axis: axis(end)}
	tracks := t.faults()
	if all := r.executions(0, end); len(all) > 0 {
		tracks = append(tracks, t.commands(all))
	}
	isDisturbed := func(op linearizability.Operation) bool { return op.Trail.IsDisturbed() }
	if disturbed := sets.Filter(r.History.Operations, isDisturbed); len(disturbed) > 0 {
		tracks = append(tracks, t.disturbances(disturbed))
	}
	tracks = append(tracks, t.lanes()...)
	if r.LeaderKnown() {
		tracks = append(tracks, t.periods("no leader", "no leader", r.Gaps))
	}
	if r.Application == nil || len(r.Application.Load) > 0 {
		tracks = append(tracks, t.outages(), t.rates(), t.latencies())
	}

	height := 26.0
	for _, track := range tracks {
		height += track.height
	}

	t.open("svg", "id", "timeline", "class", "chart", "viewBox", fmt.Sprintf("0 0 %g %g", chartWidth, height+26),
		"role", "img", "aria-label", "Time chart of the run; the tables below contain the same values",
		"data-from", millis(0), "data-to", millis(end),
		"data-left", chartLeft, "data-width", plotWidth)
	t.defs(height)
	t.grid(26, height)
	t.shades(26, height)

	y := 26.0
	for _, track := range tracks {
		if track.name != "" {
			t.text(chartLeft-10, y+14, "name", track.name, "text-anchor", "end")
		}
		track.draw(t, y)
		y += track.height
	}

	t.violation(26, height)
	t.scale(18)
	t.scale(height + 16)
	t.el("line", "id", "cursor", "class", "cursor", "y1", 26, "y2", height, "x1", -9, "x2", -9)
	t.el("rect", "id", "brush", "class", "brush", "y", 26, "height", height-26, "x", 0, "width", 0)
	t.el("rect", "id", "surface", "class", "surface", "x", chartLeft, "y", 26, "width", plotWidth, "height", height-26)
	t.close("svg")
	return t.html()
}

// defs writes the fill patterns of the node roles, and the clip path that cuts a zoomed drawing at the edge.
func (t *timeline) defs(height float64) {
	t.WriteString(`<defs>` +
		`<pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">` +
		`<rect class="hatched" width="2.2" height="6"/></pattern>` +
		`<pattern id="dots" width="5" height="5" patternUnits="userSpaceOnUse"><circle class="dotted" cx="2" cy="2" r="1.3"/></pattern>`)
	t.open("clipPath", "id", "plot")
	t.el("rect", "x", chartLeft, "y", 0, "width", plotWidth, "height", height+26)
	t.close("clipPath")
	t.WriteString(`</defs>`)
}

func (t *timeline) grid(top, bottom float64) {
	t.open("g", "clip-path", "url(#plot)", "class", "ticks", "data-top", top, "data-bottom", bottom)
	for _, tick := range t.axis.ticks(10) {
		x := t.axis.x(tick)
		t.el("line", "class", "grid", "x1", x, "x2", x, "y1", top, "y2", bottom, "data-a", millis(tick))
	}
	t.close("g")
}

func (t *timeline) scale(y float64) {
	t.open("g", "class", "scale", "data-y", y)
	for _, tick := range t.axis.ticks(10) {
		t.text(t.axis.x(tick), y, "tick", tickText(tick), "text-anchor", "middle", "data-a", millis(tick))
	}
	t.close("g")
}

func tickText(t time.Duration) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.3f", t.Seconds()), "0"), ".") + " s"
}

// shades is paler while the lab injects a fault. That can take seconds in containers, in which the nodes may still work. A shade lasts
// until the heal is complete.
func (t *timeline) shades(top, bottom float64) {
	t.open("g", "clip-path", "url(#plot)")
	for _, f := range t.run.Summary.Timeline().Injections {
		inForce := f.Began()
		if inForce > f.From {
			t.span("rect", f.From, inForce, "class", "shade pale", "y", top, "height", bottom-top)
		}
		if flat.End(f) > inForce {
			t.span("rect", inForce, flat.End(f), "class", "shade", "y", top, "height", bottom-top)
		}
	}
	t.close("g")
}

// violation marks the first thing that went wrong with a line through all tracks.
func (t *timeline) violation(top, bottom float64) {
	at := t.run.violated
	if at == 0 {
		return
	}

	t.open("g", "clip-path", "url(#plot)")
	t.span("rect", at, at, "class", "violation", "y", top, "height", bottom-top)
	t.label(at, at, bottom-2, "onviolation", "violation at "+clock(at), false)
	t.close("g")
}

// span writes an SVG element that extends from one time to another.
func (t *timeline) span(name string, from, to time.Duration, attributes ...any) {
	t.el(name, append(t.place(from, to), attributes...)...)
}

func (t *timeline) place(from, to time.Duration) []any {
	x := t.axis.x(from)
	return []any{"x", x, "width", max(t.axis.x(to)-x, 1), "data-a", millis(from), "data-b", millis(to)}
}

// label writes a text at the start of a time span. If inside is true, a text that is wider than the span is hidden.
func (t *timeline) label(from, to time.Duration, y float64, class, content string, inside bool) {
	x := t.axis.x(from) + 4
	end := t.axis.x(to)
	width := widthOf(content)
	attributes := []any{"data-a", millis(from), "data-b", millis(to), "data-w", width}
	if inside {
		attributes = append(attributes, "data-room", "1")
		if x+width > end {
			class += " off"
		}
	}
	t.text(min(x, chartWidth-chartRight-width), y, class, content, attributes...)
}

const (
	faultsWithEvidenceMax = 8  // if there are more faults, only the tooltips show the evidence
	faultsWithLabelMax    = 24 // if there are more, each type has one row
	faultRow              = 17.0
	evidenceRow           = 13.0
)

func (t *timeline) faults() (tracks []track) {
	faults := t.run.injected()
	if len(faults) <= faultsWithLabelMax {
		return []track{t.labelledFaults(faults)}
	}

	byKind := map[string][]fault.Record{}
	for _, f := range faults {
		byKind[flat.Kind(f)] = append(byKind[flat.Kind(f)], f)
	}
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		tracks = append(tracks, track{name: kind, height: faultRow, draw: func(t *timeline, y float64) {
			t.open("g", "clip-path", "url(#plot)")
			for _, f := range byKind[kind] {
				t.faultBar(f, y+3, 12)
				t.label(f.Began(), flat.End(f), y+13, "onlane", strings.Join(flat.Targets(f), " "), true)
			}
			t.close("g")
		}})
	}
	return tracks
}

func (t *timeline) labelledFaults(faults []fault.Record) track {
	withEvidence := len(faults) <= faultsWithEvidenceMax
	rows, height := []float64{}, faultRow
	if withEvidence {
		height += evidenceRow
	}

	rowOf := make([]int, len(faults))
	for i, f := range faults {
		width := widthOf(faultLabel(f))
		if withEvidence {
			width = max(width, widthOf(evidence(f)))
		}
		x := min(t.axis.x(f.Began()), chartWidth-chartRight-width-4)
		end := max(t.axis.x(flat.End(f)), x+width+14)
		row := slices.IndexFunc(rows, func(taken float64) bool { return taken <= x })
		if row < 0 {
			row = len(rows)
			rows = append(rows, 0)
		}
		rows[row], rowOf[i] = end, row
	}

	return track{name: "faults", height: max(float64(len(rows)), 1)*height + 8, draw: func(t *timeline, y float64) {
		t.open("g", "clip-path", "url(#plot)")
		for i, f := range faults {
			t.fault(f, y+float64(rowOf[i])*height, withEvidence)
		}
		if len(faults) == 0 {
			t.text(chartLeft+4, y+14, "small", "none")
		}
		t.close("g")
	}}
}

func (t *timeline) faultBar(f fault.Record, y, height float64) {
	title := fmt.Sprintf("#%d %s at %s\n%s to %s\n%s: %s",
		f.Number, flat.Name(f), strings.Join(flat.Targets(f), " "), clock(f.Began()), clock(flat.End(f)), f.Evidence.Outcome.Word(), f.Evidence.Says)
	class := "fault"
	if f.Evidence.Outcome != fault.Verified {
		class = "fault unproven"
	}
	t.titled("rect", title, append(t.place(f.Began(), flat.End(f)), "class", class, "y", y, "height", height)...)
}

func (t *timeline) fault(f fault.Record, y float64, withEvidence bool) {
	t.faultBar(f, y+3, 3)
	t.label(f.Began(), flat.End(f), y+faultRow, "strong", faultLabel(f), false)
	if withEvidence {
		t.label(f.Began(), flat.End(f), y+faultRow+evidenceRow-1, "small", evidence(f), false)
	}
}

func faultLabel(f fault.Record) string {
	if f.IsPart() { // it names its nodes, and shares its number
		return flat.Name(f)
	}

	label := fmt.Sprintf("#%d %s", f.Number, flat.Name(f))
	words := strings.Fields(flat.Name(f))
	if nodes := strings.Join(flat.Targets(f), " "); nodes != "" && !strings.HasSuffix(flat.Name(f), nodes) && !slices.Contains(words, "all") {
		label += " → " + nodes
	}
	return label
}

// evidence returns the text of the evidence of a fault, shortened to fit into the drawing.
func evidence(f fault.Record) string {
	const most = 63
	text := f.Evidence.Says
	if f.Evidence.Outcome != fault.Verified {
		text = f.Evidence.Outcome.Word() + ": " + text
	}
	return humanize.Shorten(text, most)
}

// outages leaves out the waits that are only the latency of a write.
func (t *timeline) outages() track {
	const drawnMin = 100 * time.Millisecond
	all := t.run.outages()
	longest, _ := all.Longest()
	least := min(longest, max(drawnMin, 5*t.run.Served.Median))
	return t.periods("outage", t.run.outageWords(), sets.Filter(all, func(o control.Interval) bool { return o.To-o.From >= least }))
}

// periods draws a bar for each time in which something was lacking.
func (t *timeline) periods(name, lack string, times []control.Interval) track {
	return track{name: name, height: 26, draw: func(t *timeline, y float64) {
		t.open("g", "clip-path", "url(#plot)")
		for _, gap := range times {
			to := gap.To
			if to == 0 {
				to = time.Duration(t.axis)
			}
			lasted := Short(to - gap.From)
			t.titled("rect", fmt.Sprintf("%s for %s, from %s", lack, lasted, clock(gap.From)),
				append(t.place(gap.From, to), "class", "gap", "y", y+3, "height", 14.0)...)
			t.label(gap.From, to, y+14, "ongap", lasted, true)
		}
		t.close("g")
	}}
}
