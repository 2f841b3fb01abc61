package sim

import (
	"fmt"
	"html"
	"slices"
	"strings"
	"time"

	"raftlab/raft"
)

// Picture records the messages, roles and faults of a run. The method HTML draws them. A nil Picture records nothing.
type Picture struct {
	messages []drawnMessage
	states   []drawnState
	notes    []note

	milestones, lastMessages []milestone // see Story
}

// drawnState is the state of a node after a change. The state lasts until the next drawnState of this node.
type drawnState struct {
	slot       int
	at         time.Duration
	id         raft.ID // changes when the disk of the node is replaced
	up, paused bool
	role       raft.Role
	term       raft.Term
}

type drawnMessage struct {
	from, to      int
	sent, arrived time.Duration
	message       raft.Message
	lost          string // why the message did not arrive; empty if it arrived
}

// note is a fault or a commit at a node.
type note struct {
	slot   int
	at     time.Duration
	text   string
	commit bool
}

func (p *Picture) message(from, to int, sent, arrived time.Duration, m *raft.Message, lost string) {
	if p != nil {
		p.messages = append(p.messages, drawnMessage{from, to, sent, arrived, *m, lost})
	}
}

func (p *Picture) state(s drawnState) {
	if p != nil {
		p.states = append(p.states, s)
	}
}

func (p *Picture) fault(slot int, at time.Duration, f Fault) {
	if p != nil {
		p.notes = append(p.notes, note{slot: slot, at: at, text: f.String()})
	}
}

func (p *Picture) committed(slot int, at time.Duration, index raft.Index) {
	if p != nil {
		p.notes = append(p.notes, note{slot, at, fmt.Sprintf("committed entries up to %d", index), true})
	}
}

// A diagram shows only the last messagesShown messages of a run. If a check fails, the run ends at once, so these messages
// precede the failure.
const (
	messagesShown = 400
	laneWidth     = 170
	textWidth     = 90
	labelHeight   = 13.0
	pixelsMax     = 6000
)

// The lane of a leader has the colour of its term, so that two leaders of the same term are easy to see.
var termColours = []string{"#2f6fb2", "#b2542f", "#3a8f4d", "#8a4fb0", "#a8842c", "#2d8f92", "#b03a6c", "#5b6b7a"}

func termColour(t raft.Term) string { return termColours[int(t)%len(termColours)] }

const pageHead = `<!doctype html><meta charset="utf-8"><title>raftlab sim, seed %d</title>
<style>body{font:14px/1.4 system-ui,sans-serif;margin:1em;color:#222;background:#fff}pre{font-size:12px;overflow-x:auto;background:#f4f4f4;padding:1em}
svg text{font:11px system-ui,sans-serif}.msg{stroke:#555;stroke-width:1}.append{stroke:#2f6fb2}.vote{stroke:#b2542f}.snap{stroke:#3a8f4d;stroke-width:2}.lost{stroke-dasharray:3 3;stroke:#c22}
.x{stroke:#c22;stroke-width:2}.commit{fill:#222}.paused{fill:#e9a13b;fill-opacity:.45}.fault{fill:#8a5200}</style>
<h1>Seed %[1]d: %s</h1>%s<p>%d events in %v of virtual time, trace hash %016x. Faults: %s.</p>
<p>Time runs downwards, and each node has a lane. A follower is a thin grey line. A leader is a wide line in the colour of its term. A candidate is a pale line.
A stopped node is a dashed line. A paused node is orange. Fault names are brown. Dots are commits.
Arrows are messages: <span style="color:#2f6fb2">appends</span>, <span style="color:#b2542f">votes</span>, <span style="color:#3a8f4d">snapshots</span>. A lost message is a dashed red arrow with a cross. Hover over an element for details.</p>
`

// diagram is the HTML page of a Picture. Time runs downwards, each node has a lane, and each message is an arrow.
type diagram struct {
	strings.Builder
	p          *Picture
	from, till time.Duration
	lanes      int
	height     float64
}

// HTML returns a page with a diagram of the last moments of a run. The page loads no other files.
func (p *Picture) HTML(r Result) string {
	d := diagram{p: p, till: r.Virtual}
	messages := p.messages[max(0, len(p.messages)-messagesShown):]
	if len(messages) > 0 {
		d.from = slices.MinFunc(messages, func(a, b drawnMessage) int { return int(a.sent - b.sent) }).sent
	}
	for _, s := range p.states {
		d.lanes = max(d.lanes, s.slot+1)
	}
	d.height = min(pixelsMax, max(400, 12*float64(len(messages))))
	verdict, lead := "PASS", ""
	if f := r.Failure; f != nil {
		verdict = "FAIL " + f.Check
		lead = fmt.Sprintf(`<p><b>%s</b>, after %v. The end of the diagram <a href="#failure">shows the failure</a>.</p>`, html.EscapeString(f.Title), f.At)
		lead += "<pre>" + html.EscapeString(strings.Join(p.Story(r), "\n")) + "</pre>"
	}
	fmt.Fprintf(&d, pageHead, r.Plan.Seed, html.EscapeString(verdict), lead, r.Events, r.Virtual.Round(time.Microsecond), r.TraceHash, html.EscapeString(r.Faults.String()))
	fmt.Fprintf(&d, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%.0f" role="img" aria-label="nodes, messages, roles and crashes over time">`, textWidth+d.lanes*laneWidth, d.height+80)
	d.clock()
	for slot := range d.lanes {
		d.lane(slot)
	}
	for _, m := range messages {
		d.arrow(m)
	}
	for slot := range d.lanes {
		d.notes(slot)
	}
	d.failure(r.Failure)
	d.WriteString("</svg>\n")
	if len(r.Story) > 0 {
		fmt.Fprintf(&d, "<h2>Last events</h2><pre>%s</pre>\n", html.EscapeString(strings.Join(r.Story, "\n")))
	}
	fmt.Fprintf(&d, "<h2>Plan</h2><pre>%s</pre>\n", html.EscapeString(r.Plan.String()))
	return d.String()
}

func (d *diagram) x(slot int) float64 { return textWidth + (float64(slot)+0.5)*laneWidth }

func (d *diagram) y(at time.Duration) float64 {
	if d.till <= d.from {
		return 40
	}
	return 40 + d.height*float64(max(at, d.from)-d.from)/float64(d.till-d.from)
}

func (d *diagram) clock() {
	const steps = 20
	for i := range steps + 1 {
		at := d.from + (d.till-d.from)*time.Duration(i)/steps
		fmt.Fprintf(d, `<text x="4" y="%.1f" fill="#777">%.4f s</text><line x1="%d" x2="%d" y1="%.1f" y2="%.1f" stroke="#eee"/>`,
			d.y(at)+4, at.Seconds(), textWidth, textWidth+d.lanes*laneWidth, d.y(at), d.y(at))
	}
}

func (d *diagram) lane(slot int) {
	states := slices.DeleteFunc(slices.Clone(d.p.states), func(s drawnState) bool { return s.slot != slot })
	x, ids := d.x(slot), []string{}
	for i, s := range states {
		if i == 0 || s.id != states[i-1].id {
			ids = append(ids, s.id.String())
		}
		end := d.till
		if i+1 < len(states) {
			end = states[i+1].at
		}
		if end < d.from {
			continue
		}
		colour, width, style, what := "#999", 2, "", fmt.Sprintf("%v: %v in term %d", s.id, s.role, s.term)
		switch {
		case !s.up:
			colour, width, style, what = "#ccc", 1, ` stroke-dasharray="2 6"`, fmt.Sprintf("%v is down", s.id)
		case s.role == raft.Leader:
			colour, width = termColour(s.term), 10
		case s.role != raft.Follower:
			colour, width, style = termColour(s.term), 6, ` stroke-opacity="0.4"`
		}
		if s.up && s.paused {
			fmt.Fprintf(d, `<rect class="paused" x="%.1f" y="%.1f" width="24" height="%.1f"><title>%v is paused, %v to %v</title></rect>`,
				x-12, d.y(s.at), max(2, d.y(end)-d.y(s.at)), s.id, s.at, end)
		}
		fmt.Fprintf(d, `<line x1="%.1f" x2="%.1f" y1="%.1f" y2="%.1f" stroke="%s" stroke-width="%d"%s><title>%s, %v to %v</title></line>`,
			x, x, d.y(s.at), d.y(end), colour, width, style, what, s.at, end)
		switch {
		case s.at < d.from:
		case !s.up:
			fmt.Fprintf(d, `<path class="x" d="M%.1f %.1fl8 8m0 -8l-8 8"/><text x="%.1f" y="%.1f" fill="#c22">down</text>`, x-4, d.y(s.at)-4, x+8, d.y(s.at)+4)
		case s.role == raft.Leader:
			fmt.Fprintf(d, `<text x="%.1f" y="%.1f" fill="%s">leads term %d</text>`, x+8, d.y(s.at)+4, colour, s.term)
		}
	}
	fmt.Fprintf(d, `<text x="%.1f" y="16" text-anchor="middle" font-weight="bold">%s</text>`, x, strings.Join(ids, ", then "))
}

// arrow draws one message. The arrow of a lost message ends half-way in a cross.
func (d *diagram) arrow(m drawnMessage) {
	class := "msg"
	switch m.message.Type {
	case raft.MsgAppend, raft.MsgAppendReply:
		class += " append"
	case raft.MsgVote, raft.MsgVoteReply, raft.MsgPreVote, raft.MsgPreVoteReply:
		class += " vote"
	case raft.MsgSnapshot:
		class += " snap"
	}
	x1, y1, x2, y2 := d.x(m.from), d.y(m.sent), d.x(m.to), d.y(m.arrived)
	title := html.EscapeString(fmt.Sprintf("%v to %v: %s", m.sent, m.arrived, m.message))
	if m.lost != "" {
		x2, y2 = (x1+x2)/2, max((y1+y2)/2, y1+6)
		fmt.Fprintf(d, `<g><title>%s; %s</title><line class="%s lost" x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f"/><path class="x" d="M%.1f %.1fl6 6m0 -6l-6 6"/></g>`,
			title, m.lost, class, x1, y1, x2, y2, x2-3, y2-3)
		return
	}
	head := 5.0
	if x2 < x1 {
		head = -5
	}
	fmt.Fprintf(d, `<g><title>%s</title><path class="%s" fill="none" d="M%.1f %.1fL%.1f %.1fm%.1f -3l%.1f 3l%.1f 3"/></g>`,
		title, class, x1, y1, x2, y2, -head, head, -head)
}

// notes draws the commits of a node as dots, and writes the faults of the node beside its lane. If the labels of two
// faults would overlap, the second fault gets only a dot with a tooltip.
func (d *diagram) notes(slot int) {
	free := 0.0
	for _, n := range d.p.notes {
		y, text := d.y(n.at), html.EscapeString(n.text)
		switch {
		case n.slot != slot || n.at < d.from:
			continue
		case n.commit:
			fmt.Fprintf(d, `<circle class="commit" cx="%.1f" cy="%.1f" r="2.5"><title>%v: %s</title></circle>`, d.x(slot), y, n.at, text)
			continue
		}
		label := ""
		if y >= free {
			label, free = text, y+labelHeight
		}
		fmt.Fprintf(d, `<g class="fault"><title>%v: %s</title><circle cx="%.1f" cy="%.1f" r="4"/><text x="%.1f" y="%.1f">%s</text></g>`,
			n.at, text, d.x(slot), y, d.x(slot)+14, y+12, label)
	}
}

// failure marks the end of the run, and the node that the failure message names first.
func (d *diagram) failure(f *Failure) {
	if f == nil {
		return
	}
	y := d.y(d.till)
	fmt.Fprintf(d, `<g id="failure"><line class="x" x1="%d" x2="%d" y1="%.1f" y2="%.1f"/><text x="%d" y="%.1f" fill="#c22" font-weight="bold">FAIL %s: %s</text></g>`,
		textWidth, textWidth+d.lanes*laneWidth, y, y, 4, y+22, html.EscapeString(f.Check), html.EscapeString(f.Message))
	name, _, _ := strings.Cut(f.Message, " ")
	for _, s := range slices.Backward(d.p.states) {
		if s.id.String() == name {
			fmt.Fprintf(d, `<circle cx="%.1f" cy="%.1f" r="9" fill="none" class="x"/>`, d.x(s.slot), y)
			return
		}
	}
}
