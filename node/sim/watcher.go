package sim

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/node/internal/watch"
	"raftlab/raft"
)

// watcher is a client that follows a watch from node to node, and compares each line with the ledger.
type watcher struct {
	w      *world
	filter watch.Filter
	pause  time.Duration // longest time between two reads
	buffer []byte        // empty; with a small capacity, keys change while the state is sent

	// The connection:
	node   *simNode // nil without a connection
	life   uint32
	stream *watch.Watcher
	asked  int        // number of attempts to connect
	floor  raft.Index // the commit index when the client asked
	ready  bool       // the hub has woken the stream, or the stream has more
	text   []byte     // an incomplete line

	cursor watch.Cursor
	at     raft.Index        // the watcher has all changes up to this entry
	state  map[string]change // not nil between the lines reset and synced
}

// change is an element of a line, and of the ledger.
type change struct {
	Key, Value       string
	Version          raft.Index
	Deleted, Expired bool
	Renewed          bool
}

func (w *world) beginWatchers() {
	d := draw{w.chance.watchers}
	for range w.plan.Watchers {
		c := &watcher{w: w, pause: pick(d, 20*time.Millisecond, 100*time.Millisecond, time.Second)}
		c.filter = pick(d, watch.Filter{Prefix: true}, watch.Filter{Prefix: true}, watch.Filter{Key: "t", Prefix: true}, watch.Filter{Key: "e", Prefix: true}, watch.Filter{Key: "k1"})
		if w.plan.Trees > 0 && d.IntN(2) == 0 {
			c.filter = pick(d, watch.Filter{Key: "p/", Prefix: true}, watch.Filter{Key: "p/a/", Prefix: true}, watch.Filter{Key: "p/b/1"})
		}
		c.buffer = make([]byte, 0, pick(d, 64, watch.BufferBytes))
		c.filter.Renewals = d.IntN(3) == 0
		w.later(d.between(0, c.pause), c.step)
	}
}

func (c *watcher) step() {
	w, d := c.w, draw{c.w.chance.watchers}
	w.later(d.between(time.Millisecond, c.pause), c.step)
	switch m := c.node; {
	case m == nil:
		c.connect(w.members[d.IntN(len(w.members))])
	case !m.up || m.life != c.life || d.IntN(40) == 0:
		c.disconnect()
	case !m.paused:
		if d.IntN(4) == 0 {
			c.stream.Report()
		}
		c.read()
	}
}

// connect begins like a read, as the server does. The watcher takes the first node that answers.
func (c *watcher) connect(m *simNode) {
	if !m.up || m.hub == nil {
		return
	}
	life, floor, asked := m.life, c.w.watch.Committed(), c.asked
	m.inbox.Reads = append(m.inbox.Reads, once(c.w, m, func(_ raft.Index, err error) {
		if err == nil && m.up && m.life == life && c.asked == asked {
			c.asked++
			c.node, c.life, c.floor, c.ready = m, life, floor, true
			c.stream = m.hub.Watch(watch.Request{Filter: c.filter, Cluster: cluster, Cursor: c.cursor, Wake: func() { c.ready = true }})
		}
	}))
	c.w.scheduleWake(m)
}

func (c *watcher) disconnect() {
	c.stream.Close()
	c.node, c.stream, c.text, c.state = nil, nil, nil, nil
}

func (c *watcher) read() {
	w := c.w
	if !c.ready {
		if at := c.node.store.Applied(); !c.node.store.Unloaded(kv.Position{Index: at}) {
			c.checkNothingUpTo(at, "is not woken after entry")
		}
		return
	}
	b, more, err := c.stream.Next(c.buffer)
	if c.text, c.ready = append(c.text, b...), more; err != nil {
		c.disconnect()
		return
	}
	for w.failure == nil {
		line, rest, complete := bytes.Cut(c.text, []byte("\n"))
		if !complete {
			return
		}
		c.text = rest
		c.check(line)
	}
}

func (c *watcher) check(text []byte) {
	w := c.w
	var line struct {
		Type, Reason, Cursor string
		Index                raft.Index
		Changes              []change
	}
	if err := json.Unmarshal(text, &line); err != nil || line.Index > w.ledger.last() {
		w.fail("watch", "%v sent a line that is not JSON, or refers to an entry that no node has applied: %.200s", c.node.id, text)
		return
	}
	if line.Index < c.at || line.Index == c.at && line.Type == "change" || line.Index < c.floor && line.Type != "change" {
		w.fail("watch", "%v went back in time: it sent the line %s for entry %d, but the watcher had entry %d, and entry %d was committed before it asked",
			c.node.id, line.Type, line.Index, c.at, c.floor)
	}
	switch line.Type {
	case "reset":
		w.mark("watch-reset-" + line.Reason)
		if c.state != nil {
			w.fail("watch", "%v restarted a state before completing it", c.node.id)
		}
		if line.Reason == "other_cluster" {
			w.fail("watch", "%v does not know the cursor of entry %d", c.node.id, c.cursor.Index)
		}
		if line.Reason == "prefix_deleted" {
			c.checkPrefixReset()
		}
		c.state, c.cursor = map[string]change{}, watch.Cursor{}
	case "state":
		for _, found := range line.Changes {
			c.state[found.Key] = found
		}
	case "synced":
		c.checkState(line.Index)
	case "change":
		c.checkNothingUpTo(line.Index-1, "got a later change, which follows entry")
		c.checkChanges(line.Index, line.Changes)
	case "progress":
		w.mark("watch-progress-checked")
		c.checkNothingUpTo(line.Index, "was told that it has all changes up to entry")
	}
	if c.at = line.Index; line.Cursor != "" {
		c.cursor, _ = watch.ParseCursor(line.Cursor)
	}
}

func (c *watcher) follows(key string) bool {
	return key == c.filter.Key || c.filter.Prefix && strings.HasPrefix(key, c.filter.Key)
}

// expected returns the changes of an entry that concern the watcher.
func (c *watcher) expected(index raft.Index) []change {
	return slices.DeleteFunc(slices.Clone(c.w.ledger.changes[index]), func(other change) bool {
		return !c.follows(other.Key) || other.Renewed && !c.filter.Renewals
	})
}

func (c *watcher) checkNothingUpTo(index raft.Index, claim string) {
	for i := c.at + 1; i <= index; i++ {
		if lost := c.expected(i); len(lost) > 0 {
			c.w.fail("watch", "a watcher at %v %s %d, but lacks the change of the key %s in entry %d", c.node.id, claim, index, lost[0].Key, i)
		}
	}
}

func (c *watcher) checkChanges(index raft.Index, got []change) {
	c.w.mark("watch-change-checked")
	want := c.expected(index)
	if len(want) > 0 && want[0].Expired { // the keys of a tick have no promised order
		byKey := func(a, b change) int { return strings.Compare(a.Key, b.Key) }
		slices.SortFunc(want, byKey)
		slices.SortFunc(got, byKey)
	}
	if len(want) == 0 || !slices.Equal(got, want) {
		c.w.fail("watch", "%v sent the changes %+v for entry %d; expected %+v", c.node.id, got, index, want)
	}
}

func (c *watcher) checkState(index raft.Index) {
	c.w.mark("watch-state-checked")
	if slices.ContainsFunc(c.w.ledger.deletions, c.awaits) {
		c.w.mark("watch-state-met-a-deleted-prefix")
	}
	for _, key := range slices.Sorted(maps.Keys(c.w.ledger.versions)) {
		var want change
		if v := c.w.ledger.valueAt(key, index); v.here && c.follows(key) {
			want = v.change(key)
		}
		if got := c.state[key]; got != want {
			c.w.fail("watch", "%v sent the key %s as %+v in the state after entry %d; expected %+v", c.node.id, key, got, index, want)
		}
	}
	c.state = nil
}

func (v version) change(key string) change {
	if !v.here {
		return change{Key: key, Deleted: true, Expired: v.expired}
	}
	return change{Key: key, Value: v.value, Version: v.index}
}
