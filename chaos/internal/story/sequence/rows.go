package sequence

import (
	"slices"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
)

// This file chooses the lines that a diagram shows.

// row is a message, a note, or a fold.
type row struct {
	steps.Line
	answered bool // the row stands for the reply too
	pivot    bool // the struck message, or its counterpart in the request without the fault

	other  int64 // the id of another request that the message has
	aside  bool  // it probably belongs to another request
	times  int   // how often the request has sent it by now, if this is more often than without the fault
	unseen bool  // the request without the fault has no such message

	folded int // in a fold: the number of its messages
}

const (
	before = 5  // rows before the fault
	after  = 11 // rows of the same request after it
	// marksMax limits the rows further away that are shown because they differ. A loop can make hundreds.
	marksMax = 8
	// pause is the time between two lines from which a reader must see both.
	pause = 100 * time.Millisecond
)

// rows returns the rows of both diagrams.
func (p Pair) rows() (struck, usual []row) {
	all := plainRows(p.Lines, slices.IndexFunc(p.Lines, func(l steps.Line) bool { return l.Fault }))
	setAside(all, requestOf(p.Lines))
	if len(p.Usual) > 0 {
		p.markDifferences(all)
	}
	return p.fold(all), p.fold(plainRows(p.Usual, p.counterpart()))
}

// counterpart returns the index of the struck step among the lines without the fault, or -1.
func (p Pair) counterpart() int {
	seen := 0
	for i, l := range p.Usual {
		if p.kindOf(l) != p.Strike.Kind {
			continue
		}
		if seen++; seen == p.Strike.Nth {
			return i
		}
	}
	return -1
}

// plainRows returns a row for each line. A reply that comes at once, and says nothing but that it is one, joins the row of its call.
func plainRows(lines []steps.Line, pivot int) (rows []row) {
	for i, l := range lines {
		if i > 0 && i != pivot && l.Note == "" {
			call := &rows[len(rows)-1]
			isPlain := l.Answer == protocol.Answer{To: call.Message, Outcome: protocol.Done}
			answers := isPlain && l.Sender == call.Receiver && l.Receiver == call.Sender
			if answers && !call.answered && !call.Fault && l.At-call.At < pause {
				call.answered = true
				continue
			}
		}
		rows = append(rows, row{Line: l, pivot: i == pivot})
	}
	return rows
}

// setAside finds the rows of other requests. A message without an id, such as COMMIT, probably belongs to the request that its client has
// dealt with last. That is a guess, so it decides only what is folded.
func setAside(rows []row, request int64) {
	if request == 0 {
		return
	}

	latest := map[string]int64{}
	for i := range rows {
		r := &rows[i]
		client := r.Sender
		if r.Reply {
			client = r.Receiver
		}
		if r.ID != 0 {
			latest[r.Sender] = r.ID
			latest[r.Receiver] = r.ID
		}

		r.aside = r.Message != "" && latest[client] != 0 && latest[client] != request
		if r.ID != request {
			r.other = r.ID
		}
	}
}

// markDifferences marks what the request without the fault does not send, or less often. Only messages with the id of the request are
// counted, because a second request may run meanwhile.
func (p Pair) markDifferences(rows []row) {
	usual := map[steps.Kind]int{}
	for _, l := range p.Usual {
		usual[p.kindOf(l)]++
	}

	request := requestOf(p.Lines)
	sent := map[steps.Kind]int{}
	for i := range rows {
		r := &rows[i]
		if r.Message == "" || r.Setup {
			continue
		}

		kind := p.kindOf(r.Line)
		r.unseen = usual[kind] == 0
		if request != 0 && r.ID == request {
			sent[kind]++
			if !r.unseen && sent[kind] > usual[kind] {
				r.times = sent[kind]
			}
		}
	}
}

// shown tells for each row whether a reader needs it.
func (p Pair) shown(rows []row) []bool {
	pivot := max(0, slices.IndexFunc(rows, func(r row) bool { return r.pivot }))
	repeats := slices.ContainsFunc(rows, func(r row) bool { return r.times > 0 })

	shown := make([]bool, len(rows))
	near := map[steps.Kind]bool{}
	for i := max(0, pivot-before); i <= pivot; i++ {
		shown[i] = true
		near[p.kindOf(rows[i].Line)] = true
	}

	following, marks := 0, 0
	for i, r := range rows {
		kind := p.kindOf(r.Line)
		switch {
		case r.Note != "":
			shown[i] = true
		case i <= pivot || r.Setup:
		case r.aside && !r.unseen:
			// If the request repeats nothing, the cause may be that another one has done the same work meanwhile.
			shown[i] = !repeats && near[kind] && r.other != 0
			near[kind] = near[kind] && !shown[i]
		case following < after:
			shown[i] = true
			following++
		case (r.times > 0 || r.unseen) && marks < marksMax:
			shown[i] = true
			marks++
		}
	}
	return shown
}

// fold replaces each run of rows that no reader needs with one row.
func (p Pair) fold(rows []row) (folded []row) {
	if len(rows) == 0 {
		return nil
	}

	shown := p.shown(rows)
	for i, r := range rows {
		continues := i > 0 && !shown[i-1]
		isAlone := !continues && (i == len(rows)-1 || shown[i+1])
		if shown[i] || isAlone {
			folded = append(folded, r)
			continue
		}

		if !continues {
			folded = append(folded, row{})
		}
		fold := &folded[len(folded)-1]
		fold.folded++
		if r.answered {
			fold.folded++
		}
		if fold.other == 0 {
			fold.other = r.other
		}
	}
	return folded
}
