package sequence

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"raftlab/chaos/internal/record/traffic"
)

// This file finds what the messages show of the logs. A node has an entry if it sends it, or if it accepts a request with it.

const (
	panelsMax  = 5
	columnsMax = 6
	indexesMax = 1 << 16 // of one span, and of all columns
)

// Logs shows the logs of all nodes at the end of some phases, as Figures 7 and 8 of the Raft paper do. In the last, an entry is replaced.
type Logs struct {
	Columns []traffic.Span `json:"columns"` // indexes that look the same in all panels; they have no term
	Panels  []Panel        `json:"panels"`
}

// Panel has one row of cells for each node.
type Panel struct {
	Title string   `json:"title"`
	Cells [][]Cell `json:"cells"`
}

// Cell is what a node has in a column.
type Cell struct {
	Term      uint64 `json:"term,omitempty"`      // zero if no message has shown an entry
	Committed bool   `json:"committed,omitempty"` // according to the status of this node
	Replaced  bool   `json:"replaced,omitempty"`  // the node had an entry of another term at the end of the phase before
}

// replica is what is known of one node.
type replica struct {
	terms  map[uint64]uint64 // by index
	term   uint64            // of the latest request with entries
	commit uint64
}

// view has the replicas at the end of a phase.
type view struct {
	title    string
	replicas []replica
}

// logs returns nil unless a node replaces an entry. It prefers an entry that was committed.
func (s Scene) logs(nodes []string, phases []phase) (logs *Logs) {
	replicas := make([]replica, len(nodes))
	for i := range replicas {
		replicas[i].terms = map[uint64]uint64{}
	}

	var views []view
	record := s.Traffic.Messages
	next := 0
	for _, p := range phases {
		for ; next < len(record) && record[next].Sent < p.To; next++ {
			m := record[next]
			sender := &replicas[slices.Index(nodes, m.From)]
			if 0 < m.Answers && m.Answers <= next {
				sender.answer(record[m.Answers-1], m)
			} else {
				sender.learn(m)
			}
		}

		v := view{title: p.title}
		for i, node := range nodes {
			v.replicas = append(v.replicas, replica{terms: maps.Clone(replicas[i].terms), commit: s.stateOf(node, p.To-1).Commit})
		}
		views = append(views[max(0, len(views)+1-panelsMax):], v)
		if len(views) == 1 {
			continue
		}

		all, committed := v.replaced(views[len(views)-2])
		if len(committed) > 0 {
			return logsAround(views, slices.Min(committed))
		}
		if len(all) > 0 {
			logs = logsAround(views, slices.Min(all))
		}
	}
	return logs
}

// answer forgets the log after a request that may have changed it in an unknown way.
func (r *replica) answer(request, reply traffic.Message) {
	isSnapshot := strings.Contains(strings.ToLower(request.Name), "snap")
	isUnread := request.Bytes > traffic.BodyMax
	switch {
	case reply.Refuses():
	case isSnapshot || isUnread:
		clear(r.terms)
	case reply.Accepts():
		r.learn(request)
	case len(request.Entries) > 0:
		clear(r.terms)
	}
}

// learn ignores a request of an earlier term, which may have waited in its sender while the log changed.
func (r *replica) learn(request traffic.Message) {
	term, _ := strconv.ParseUint(request.Value("term"), 10, 64)
	if len(request.Entries) == 0 || term < r.term {
		return
	}
	r.term = term

	for _, span := range request.Entries {
		for index := span.First; span.First > 0 && index < span.First+min(span.Count, indexesMax); index++ {
			if old := r.terms[index]; old != 0 && old != span.Term { // nothing is known any more of the entries behind it (§5.3)
				maps.DeleteFunc(r.terms, func(later, _ uint64) bool { return later > index })
			}
			r.terms[index] = span.Term
		}
	}
}

// replaced returns the indexes at which a node has another entry than before, and those at which any node had committed the old one.
func (v view) replaced(before view) (all, committed []uint64) {
	for node, r := range before.replicas {
		for index, old := range r.terms {
			if !v.cell(before, node, index).Replaced {
				continue
			}

			all = append(all, index)
			if slices.ContainsFunc(before.replicas, func(r replica) bool { return r.terms[index] == old && index <= r.commit }) {
				committed = append(committed, index)
			}
		}
	}
	return all, committed
}

// cell calls no entry committed that a node has just replaced below its commit index.
func (v view) cell(before view, node int, index uint64) Cell {
	now, then := v.replicas[node], before.replicas[node]
	term, old := now.terms[index], then.terms[index]
	if term == 0 {
		return Cell{}
	}

	c := Cell{Term: term, Replaced: old != 0 && old != term}
	c.Committed = index <= now.commit && !(c.Replaced && index <= then.commit)
	return c
}

// logsAround begins with the entry before an index.
func logsAround(views []view, first uint64) *Logs {
	logs := &Logs{}
	nodes := len(views[0].replicas)
	for _, v := range views {
		logs.Panels = append(logs.Panels, Panel{Title: v.title, Cells: make([][]Cell, nodes)})
	}

	var previous []Cell
	for index := max(1, first-1); index < first+indexesMax; index++ {
		var column []Cell
		for i, v := range views {
			for node := range nodes {
				column = append(column, v.cell(views[max(0, i-1)], node, index))
			}
		}

		if slices.Equal(column, previous) {
			logs.Columns[len(logs.Columns)-1].Count++
			continue
		}
		isEmpty := !slices.ContainsFunc(column, func(c Cell) bool { return c.Term > 0 })
		if len(logs.Columns) == columnsMax || isEmpty && index > first {
			break
		}

		logs.Columns = append(logs.Columns, traffic.Span{First: index, Count: 1})
		for i, cell := range column {
			cells := logs.Panels[i/nodes].Cells
			cells[i%nodes] = append(cells[i%nodes], cell)
		}
		previous = column
	}
	return logs
}
