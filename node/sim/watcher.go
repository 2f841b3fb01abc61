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

// watcher is a client that follows a watch from node to node, and compares each line with the ledger. It changes only itself and its
// stream, and asks nodes for reads.
type watcher struct {
	env
	rng     dice
	cluster *cluster
	ledger  *ledger

	filter watch.Filter
	pause  time.Duration // longest time between two reads
	buffer []byte        // empty; with a small capacity, keys change while the state is sent

	// The connection:
	node   *node // nil without a connection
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

// beginWatchers starts the watchers of a plan.
func beginWatchers(e env, nodes *cluster, l *ledger) {
	d := newDice(e.plan.Seed, watcherStream)
	below := func(prefix string) watch.Filter { return watch.Filter{Key: prefix, Prefix: true} }

	for range e.plan.Watchers {
		c := &watcher{env: e, rng: d, cluster: nodes, ledger: l, pause: pick(d, 20*time.Millisecond, 100*time.Millisecond, time.Second)}
		c.filter = pick(d, below(""), below(""), below("t"), below("e"), watch.Filter{Key: "k1"})
		if c.plan.Trees > 0 && d.oneIn(2) {
			c.filter = pick(d, below("p/"), below("p/a/"), watch.Filter{Key: "p/b/1"})
		}
		c.buffer = make([]byte, 0, pick(d, 64, watch.BufferBytes))
		c.filter.Renewals = d.oneIn(3)
		c.clock.later(d.between(0, c.pause), c.step)
	}
}

// step runs at random intervals: the watcher connects, disconnects or reads.
func (c *watcher) step() {
	d := c.rng
	c.clock.later(d.between(time.Millisecond, c.pause), c.step)
	switch m := c.node; {
	case m == nil:
		c.connect(c.cluster.random(d))
	case !m.runs(c.life) || d.oneIn(40):
		c.disconnect()
	case !m.paused:
		if d.oneIn(4) {
			c.stream.Report()
		}
		c.read()
	}
}

// connect begins like a read, as the server does. The watcher takes the first node that answers.
func (c *watcher) connect(m *node) {
	if !m.up || m.hub == nil {
		return
	}
	life, floor, asked := m.life, c.cluster.committed(), c.asked
	m.read(func(_ raft.Index, err error) {
		if err == nil && m.runs(life) && c.asked == asked {
			c.asked++
			c.node, c.life, c.floor, c.ready = m, life, floor, true
			c.stream = m.hub.Watch(watch.Request{Filter: c.filter, Cluster: clusterID, Cursor: c.cursor, Wake: func() { c.ready = true }})
		}
	})
}

func (c *watcher) disconnect() {
	c.stream.Close()
	c.node, c.stream, c.text, c.state = nil, nil, nil, nil
}

func (c *watcher) read() {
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

	for c.failure == nil {
		line, rest, complete := bytes.Cut(c.text, []byte("\n"))
		if !complete {
			return
		}
		c.text = rest
		c.check(line)
	}
}

// check checks one line of the stream.
func (c *watcher) check(text []byte) {
	var line struct {
		Type, Reason, Cursor string
		Index                raft.Index
		Changes              []change
	}
	if err := json.Unmarshal(text, &line); err != nil || line.Index > c.ledger.last() {
		c.fail(wrongEvent, "%v sent a line that is not JSON, or refers to an entry that no node has applied: %.200s", c.node.id, text)
		return
	}

	if line.Index < c.at || line.Index == c.at && line.Type == "change" || line.Index < c.floor && line.Type != "change" {
		c.fail(reorderedEvent, "%v went back in time: it sent the line %s for entry %d, but the watcher had entry %d, and entry %d was committed before it asked",
			c.node.id, line.Type, line.Index, c.at, c.floor)
	}

	switch line.Type {
	case "reset":
		c.mark("watch-reset-" + line.Reason)
		if c.state != nil {
			c.fail(wrongEvent, "%v restarted a state before completing it", c.node.id)
		}
		if line.Reason == "other_cluster" {
			c.fail(needlessReset, "%v does not know the cursor of entry %d", c.node.id, c.cursor.Index)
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
		c.mark("watch-progress-checked")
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
	return slices.DeleteFunc(slices.Clone(c.ledger.model.changes[index]), func(other change) bool {
		return !c.follows(other.Key) || other.Renewed && !c.filter.Renewals
	})
}

func (c *watcher) checkNothingUpTo(index raft.Index, claim string) {
	for i := c.at + 1; i <= index; i++ {
		if lost := c.expected(i); len(lost) > 0 {
			c.fail(missedEvent, "a watcher at %v %s %d, but lacks the change of the key %s in entry %d", c.node.id, claim, index, lost[0].Key, i)
		}
	}
}

func (c *watcher) checkChanges(index raft.Index, got []change) {
	c.mark("watch-change-checked")
	want := c.expected(index)
	if len(want) > 0 && want[0].Expired { // the keys of a tick have no promised order
		byKey := func(a, b change) int { return strings.Compare(a.Key, b.Key) }
		slices.SortFunc(want, byKey)
		slices.SortFunc(got, byKey)
	}
	if len(want) == 0 || !slices.Equal(got, want) {
		c.fail(wrongEvent, "%v sent the changes %+v for entry %d; expected %+v", c.node.id, got, index, want)
	}
}

func (c *watcher) checkState(index raft.Index) {
	c.mark("watch-state-checked")
	if slices.ContainsFunc(c.ledger.model.deletions, c.awaits) {
		c.mark("watch-state-met-a-deleted-prefix")
	}

	for _, key := range slices.Sorted(maps.Keys(c.ledger.model.versions)) {
		var want change
		if v := c.ledger.model.valueAt(key, index); v.here && c.follows(key) {
			want = v.change(key)
		}
		if got := c.state[key]; got != want {
			c.fail(wrongEvent, "%v sent the key %s as %+v in the state after entry %d; expected %+v", c.node.id, key, got, index, want)
		}
	}
	c.state = nil
}

// checkPrefixReset checks that a deletion has concerned the watcher since its last line. A reset for the keys of others would cost each
// application its whole state.
func (c *watcher) checkPrefixReset() {
	if !slices.ContainsFunc(c.ledger.model.deletions, c.awaits) {
		c.fail(needlessReset, "%v has reset a watcher of %q for a deleted prefix, but none concerns it after entry %d", c.node.id, c.filter.Key, c.at)
	}
}

// awaits reports whether a deletion concerns the watcher, and comes after its last line.
func (c *watcher) awaits(d deletion) bool {
	return d.index > c.at && (c.follows(d.prefix) || strings.HasPrefix(c.filter.Key, d.prefix))
}
