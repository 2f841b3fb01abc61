package sequence

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// This file chooses the rows of the diagram of a cluster.

// clusterRowsMax keeps a diagram within about two screens.
const clusterRowsMax = 64

// Scene is what a run has recorded about a cluster, and the time to draw.
type Scene struct {
	control.Interval
	Traffic   traffic.Record
	Samples   map[string][]monitoring.Sample
	Elections []monitoring.Election // by time
	Notes     []Note
}

// Note is something that happened at some nodes.
type Note struct {
	Kind  Kind
	At    time.Duration
	Nodes []string
	Text  string
}

// Kind says what a row shows.
type Kind string

const (
	Fault        Kind = "fault"        // or its heal
	Proof        Kind = "proof"        // a part of the violation
	Acknowledged Kind = "acknowledged" // a write; its Note needs no text

	heading     Kind = "heading" // the beginning of a phase
	delivered   Kind = "delivered"
	refused     Kind = "refused" // delivered, and its reply says no
	undelivered Kind = "undelivered"
	closing     Kind = "closing" // the end of a phase
	omission    Kind = "omission"
)

// Cluster is the diagram of a cluster. It is small, and is stored with a finding.
type Cluster struct {
	Nodes []string `json:"nodes"`
	Rows  []Row    `json:"rows"`
	Logs  *Logs    `json:"logs,omitempty"`
}

// Row is a note, or a bundle of similar messages.
type Row struct {
	Kind Kind          `json:"kind"`
	At   time.Duration `json:"at_ns"`
	From string        `json:"from,omitempty"`
	To   []string      `json:"to,omitempty"` // the receivers, or the nodes of a note

	Text    string         `json:"text,omitempty"`
	Fate    string         `json:"fate,omitempty"` // empty for messages that arrived in time
	Detail  string         `json:"detail,omitempty"`
	Answer  string         `json:"answer,omitempty"` // the replies, which have arrived too
	Entries []traffic.Span `json:"entries,omitempty"`
	States  []State        `json:"states,omitempty"` // in the order of Cluster.Nodes

	until time.Duration // of the last message of a bundle
}

// State is the latest status of a node. It is zero if the node did not answer.
type State struct {
	Role   string `json:"role,omitempty"`
	Term   uint64 `json:"term,omitempty"`
	Commit uint64 `json:"commit,omitempty"` // the applied index, if the node tells only that
}

// phase is the time from the campaign of one leader to that of the next.
type phase struct {
	control.Interval // without its end
	title            string
}

func during(i control.Interval, at time.Duration) bool { return i.From <= at && at < i.To }

// Diagram returns nil if the run has recorded no messages.
func (s Scene) Diagram() *Cluster {
	if len(s.Traffic.Messages) == 0 {
		return nil
	}

	c := &Cluster{Nodes: s.nodes()}
	phases := s.phases()
	c.Rows = s.rows(phases, false)
	if len(c.Rows) > clusterRowsMax {
		c.Rows = shorten(s.rows(phases, true))
	}
	c.Logs = s.logs(c.Nodes, phases)

	for i := range c.Rows {
		r := &c.Rows[i]
		at := r.At
		if r.until > at { // the phase has a further row, if only its last
			at = min(r.until, c.Rows[i+1].At)
		}
		for _, node := range c.Nodes {
			r.States = append(r.States, s.stateOf(node, at))
		}
	}

	if full := s.Traffic.Full; full != 0 && full <= s.To {
		text := fmt.Sprintf("the message buffer filled up at %.3f s, so later messages are missing", full.Seconds())
		c.Rows = slices.Insert(c.Rows, 0, Row{Kind: omission, Text: text})
	}
	return c
}

// nodes has n2 before n10.
func (s Scene) nodes() (names []string) {
	add := func(name string) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for name := range s.Samples {
		add(name)
	}
	for _, m := range s.Traffic.Messages {
		add(m.From)
		add(m.To)
	}

	slices.SortFunc(names, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	return names
}

func (s Scene) stateOf(node string, at time.Duration) State {
	samples := s.Samples[node]
	count := sort.Search(len(samples), func(i int) bool { return samples[i].At > at })
	if count == 0 || samples[count-1].Status == nil {
		return State{}
	}

	status := samples[count-1].Status
	state := State{Role: status.Role, Term: status.Term, Commit: max(status.Commit, status.Applied)}

	// A chain notes only the role and the term of the leader that it sees.
	before := samples[max(0, count-2)].Status
	if state.Role == "leader" && state.Commit == 0 && before != nil {
		state.Commit = max(before.Commit, before.Applied)
	}
	return state
}

// phases have letters, as the figures of the Raft paper do.
func (s Scene) phases() []phase {
	end := s.To + 1
	all := []phase{{Interval: control.Interval{From: s.From, To: end}, title: "no known leader"}}
	for _, e := range s.Elections {
		last := &all[len(all)-1]
		from := s.campaignOf(e)
		if len(all) > 1 && from <= last.From { // two campaigns overlapped
			from = e.At
		}

		title := e.Node + " is the leader"
		if e.Term > 0 {
			title += fmt.Sprintf(" in term %d", e.Term)
		}
		switch {
		case from <= s.From:
			last.title = title
		case from < end:
			last.To = from
			all = append(all, phase{Interval: control.Interval{From: from, To: end}, title: title})
		}
	}

	for i := range all {
		all[i].title = fmt.Sprintf("(%c) %s", 'a'+i%26, all[i].title)
	}
	return all
}

// campaignOf returns when a leader first named its term in a message, or else when the lab saw it lead.
func (s Scene) campaignOf(e monitoring.Election) time.Duration {
	term := strconv.FormatUint(e.Term, 10)
	for _, m := range s.Traffic.Messages {
		if m.Sent > e.At || e.At <= s.From || e.Term == 0 {
			break
		}
		if m.From == e.Node && m.Value("term") == term {
			return m.Sent
		}
	}
	return e.At
}

func (s Scene) rows(phases []phase, terse bool) (rows []Row) {
	for _, p := range phases {
		rows = append(rows, s.rowsOf(p, terse)...)
	}
	return joinBroadcasts(rows)
}

// rowsOf divides a phase at its notes, so that no bundle has arrivals from both sides of one.
func (s Scene) rowsOf(p phase, terse bool) []Row {
	notes := slices.DeleteFunc(slices.Clone(s.Notes), func(n Note) bool { return n.Kind == Acknowledged || !during(p.Interval, n.At) })
	slices.SortStableFunc(notes, func(a, b Note) int { return cmp.Compare(a.At, b.At) })

	b := newBundler(s.Traffic.Messages, p.Interval)
	rows := []Row{{Kind: heading, At: p.From, Text: p.title}}
	from := p.From
	for _, n := range notes {
		b.add(control.Interval{From: from, To: n.At})
		if n.Kind == Fault {
			b.showAgain()
		}
		rows = append(rows, Row{Kind: n.Kind, At: n.At, To: n.Nodes, Text: n.Text})
		from = n.At
	}
	b.add(control.Interval{From: from, To: p.To})

	bundles, inVain := b.rows(terse)
	rows = slices.Concat(rows, bundles, s.acknowledgements(p))
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(a.At, b.At) })

	var hidden []string
	if b.folded > 0 {
		hidden = append(hidden, humanize.Count(b.folded, "more message")+" like those above, such as heartbeats")
	}
	if inVain > 0 {
		hidden = append(hidden, humanize.Count(inVain, "rejected or undelivered message")+" not shown")
	}
	return append(rows, Row{Kind: closing, At: p.To - 1, Text: strings.Join(hidden, "; ")})
}

// acknowledgements has one row for each node, at the last write of the phase that it has acknowledged.
func (s Scene) acknowledgements(p phase) (rows []Row) {
	counts := map[string]int{}
	for _, n := range s.Notes {
		if n.Kind != Acknowledged || !during(p.Interval, n.At) {
			continue
		}

		node := n.Nodes[0]
		if counts[node] == 0 {
			rows = append(rows, Row{Kind: Acknowledged, To: n.Nodes})
		}
		counts[node]++

		r := &rows[slices.IndexFunc(rows, func(r Row) bool { return r.To[0] == node })]
		r.At = max(r.At, n.At)
		r.Text = fmt.Sprintf("%s acknowledged %s", node, humanize.Count(counts[node], "write"))
	}
	return rows
}

// shorten leaves out the middle of a long diagram, except the violation.
func shorten(rows []Row) (short []Row) {
	if len(rows) <= clusterRowsMax {
		return rows
	}

	omitted := 0
	for i, r := range rows {
		isOuter := i < clusterRowsMax/2 || i >= len(rows)-clusterRowsMax/2
		if isOuter || r.Kind == Proof {
			short = append(short, r)
			omitted = 0
			continue
		}

		if omitted == 0 {
			short = append(short, Row{Kind: omission, At: r.At})
		}
		omitted++
		short[len(short)-1].Text = "⋯ " + humanize.Count(omitted, "row") + " omitted ⋯"
	}
	return short
}
