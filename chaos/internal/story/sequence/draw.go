package sequence

import (
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
)

// This file gives the rows their places. All lengths are in pixels.

const (
	widthMin   = 560 // two such diagrams fit next to each other
	timesWidth = 58
	laneMin    = 70
	headHeight = 34
	letter     = 7 // about the width of a character
	labelMax   = 52
)

// diagram is what the template draws.
type diagram struct {
	Caption       string
	Request       int64
	List          string
	Width, Height int
	Lifelines     []lifeline
	Rows          []placed
}

type lifeline struct {
	Name, Short    string
	X, Left, Width int
}

// placed is a row with its place. Its other lengths are relative to Y.
type placed struct {
	Class     string
	Y, Height int
	Time      string
	Late      bool // a pause lies before it

	Label, Tag, Title string
	LabelX            int
	Arrow, Answer     string // paths
	Note              string
	NoteY             int
}

func (r row) height() int {
	switch {
	case r.Message == "":
		return 26
	case r.Note != "":
		return 50
	case r.answered:
		return 33
	}
	return 28
}

// heightBefore returns the height of the rows above the pivot.
func heightBefore(rows []row) (height int) {
	pivot := max(0, slices.IndexFunc(rows, func(r row) bool { return r.pivot }))
	for _, r := range rows[:pivot] {
		height += r.height()
	}
	return height
}

// draw places the rows. The pivot comes to lie at `level`, so that the eye finds it in both diagrams.
func draw(rows []row, containers []string, level int, fault steps.Fault) diagram {
	d := diagram{Width: max(widthMin, timesWidth+laneMin*len(containers))}
	lane := (d.Width - timesWidth) / max(1, len(containers))
	xOf := map[string]int{}
	d.Lifelines = placeLifelines(containers, lane)
	for _, l := range d.Lifelines {
		xOf[l.Name] = l.X
	}

	y := headHeight + level - heightBefore(rows)
	var previous time.Duration
	for i, r := range rows {
		p := placed{Class: r.class(), Y: y, Height: r.height(), Note: r.noteText(), NoteY: r.height() - 9}
		p.Note = fit(p.Note, (d.Width-timesWidth)/letter)
		if r.folded == 0 {
			p.Time = fmt.Sprintf("%.3f s", r.At.Seconds())
			p.Late = i > 0 && rows[i-1].folded == 0 && r.At-previous >= pause
			previous = r.At
		}
		if r.Message != "" {
			p.message(r, xOf[r.Sender], xOf[r.Receiver], d.Width, fault)
		}

		d.Rows = append(d.Rows, p)
		y += p.Height
	}
	d.Height = y + 4
	return d
}

func placeLifelines(names []string, lane int) (lifelines []lifeline) {
	for i, name := range names {
		x := timesWidth + lane*i + lane/2
		width := min(lane-4, 150)
		lifelines = append(lifelines, lifeline{Name: name, Short: fit(name, width/letter), X: x, Left: x - width/2, Width: width})
	}
	return lifelines
}

// message adds the arrow and its label. A label may be longer than its arrow, but stays within the diagram.
func (p *placed) message(r row, from, to, width int, fault steps.Fault) {
	p.Title = humanize.Printable(r.Sender + " → " + r.Receiver + ": " + r.Message)
	p.Tag = r.tag()
	p.Label = fit(r.Message, labelMax-utf8.RuneCountInString(p.Tag))
	length := letter * utf8.RuneCountInString(p.Label+"  "+p.Tag)
	p.LabelX = max(timesWidth, min(min(from, to)+6, width-length))

	const y = 20
	isLost := r.Fault && fault.Type().Loses
	switch {
	case from == to:
		p.Arrow = fmt.Sprintf("M%d %dh22v6", from, y-2) + arrow(from+22, from, y+4)
	case isLost:
		p.Arrow = lostArrow(from, from+(to-from)*3/4, y+2)
	default:
		p.Arrow = arrow(from, to, y)
	}
	if r.answered && from != to {
		p.Answer = arrow(to, from, y+7)
	}
}

func arrow(from, to, y int) string {
	back := -6
	if to < from {
		back = 6
	}
	return fmt.Sprintf("M%d %dH%dm%d -3L%[3]d %[2]dl%[4]d 3", from, y, to, back)
}

// lostArrow ends in a cross.
func lostArrow(from, to, y int) string {
	return fmt.Sprintf("M%d %dH%dm-5 -5l10 10m0 -10l-10 10", from, y, to)
}

func (r row) class() string {
	switch {
	case r.folded > 0:
		return "fold"
	case r.Fault:
		return "struck"
	case r.Message == "":
		return "remark"
	case r.pivot:
		return "counterpart"
	case r.times > 0 || r.unseen:
		return "differs"
	case r.Reply || r.Setup || r.other != 0:
		return "minor"
	}
	return "call"
}

// tag says in words what the colour of a row says.
func (r row) tag() string {
	switch {
	case r.other != 0:
		return fmt.Sprintf("· request %d", r.other)
	case r.times == 2:
		return "· sent again"
	case r.times > 2:
		return fmt.Sprintf("· sent %d times", r.times)
	case r.unseen:
		return "· new"
	case r.pivot && !r.Fault:
		return "· the same step"
	}
	return ""
}

func (r row) noteText() string {
	switch {
	case r.folded > 0 && r.other != 0:
		return fmt.Sprintf("⋯ %s, with those of request %d ⋯", humanize.Count(r.folded, "message"), r.other)
	case r.folded > 0:
		return "⋯ " + humanize.Count(r.folded, "message") + " ⋯"
	case r.Fault:
		return "✕ " + r.Note
	}
	return r.Note
}

// fit returns a text on one line of at most `most` characters.
func fit(text string, most int) string {
	runes := []rune(humanize.Printable(text))
	if len(runes) <= most {
		return string(runes)
	}
	return string(runes[:most-1]) + "…"
}
