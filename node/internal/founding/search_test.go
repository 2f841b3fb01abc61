package founding

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
)

// scenario is a group of nodes that start together. The search tries every order in which they ask, answer, decide, stop and restart.
type scenario struct {
	name     string
	nodes    []Options           // Address and Number are filled in
	leads    map[string][]string // the addresses to which a shared name leads; any other name is an address
	restarts int                 // how many processes end and start again
	copied   bool                // the first node starts on a copy of its directory from before the others joined
	moved    bool                // the first node starts on a copy of its directory, and no other node has ever joined
	rollback bool                // at any time, the founder can restart on a copy of its directory from before the others joined
	gone     string              // at any time, a process can learn that this name does not exist any more
	refuses  bool                // no cluster may start at all
}

// phase is the state of a process, apart from its Search.
type phase uint8

const (
	searching phase = iota
	founding        // has decided to found a cluster, but has written nothing yet
	joining         // has found a cluster and created its data directory, and waits until the cluster accepts it
	member
	stopped // a member that does not answer
)

// process is the state of one process. Search writes each state once into `all`, so a world needs only their numbers.
type process struct {
	node   int
	phase  phase
	life   uint8 // number of restarts
	search *Search
	asks   []string // search.Ask(), which explorer.place stores
}

// world is one state of all processes.
type world struct {
	processes [4]int32 // places in explorer.all
	clusters  uint8    // number of clusters that were founded
	restarts  uint8
	founder   uint8 // with scenario.rollback: 1 + the node that has founded the cluster, until it restarts on the copy
}

// explorer visits every world of a scenario.
type explorer struct {
	*scenario
	planted fault
	all     []process
	number  map[string]int32 // place in `all`, by process.key
	steps   map[step]int32   // the results of steps, because most worlds repeat steps of others
}

// step is a question of one process and its answer, or a decision if `asked` is empty.
type step struct {
	process  int32
	asked    string
	answerer int32
}

var letters = []string{"a", "b", "c", "d"}

// begin returns a process that starts without a cluster, or on a copy of its directory in which it is the only voter.
func (e *explorer) begin(node int, life uint8, before []string, onCopy bool) process {
	o := e.nodes[node]
	o.Before = before
	o.Address = letters[node]
	if o.Number != "-" {
		o.Number = fmt.Sprintf("%s%d", letters[node], life)
	} else {
		o.Number = ""
	}
	if e.copied && node > 0 {
		return process{node: node, phase: stopped}
	}
	if onCopy {
		o.Cluster, o.Number = "1", ""
	}
	s := New(o)
	s.fault = e.planted
	return process{node: node, life: life, search: s}
}

func (s *Search) clone() *Search {
	c := *s
	c.names, c.nodes, c.silent = map[string]*name{}, maps.Clone(s.nodes), maps.Clone(s.silent)
	for k, v := range s.names {
		n := *v
		c.names[k] = &n
	}
	return &c
}

// key identifies the state of a process.
func (p process) key() string {
	b := []byte{byte(p.node), byte(p.phase)}
	if p.phase != searching && p.phase != founding {
		return string(b)
	}
	s := p.search
	b = append(append(append(b, p.life), s.Cluster+s.choice...), strings.Join(s.group, "")...)
	for _, n := range s.Names {
		at := s.names[n]
		b = append(append(b, ';', byte(min(at.answers, s.Repeat))), at.node...)
		if at.err != nil {
			b = append(b, '!')
		}
	}
	for _, a := range letters {
		if r, ok := s.nodes[a]; ok {
			b = append(append(append(b, '|'), r.Number...), r.Choice...)
			b = append(append(b, r.Cluster...), r.ID...)
			for _, n := range r.Nodes {
				b = append(b, n...)
			}
			if s.silent[a] != nil {
				b = append(b, '!')
			}
		}
	}
	return string(b)
}

func (e *explorer) place(p process) int32 {
	key := p.key()
	at, known := e.number[key]
	if !known {
		if p.phase == searching {
			p.asks = p.search.Ask()
		}
		at = int32(len(e.all))
		e.number[key], e.all = at, append(e.all, p)
	}
	return at
}

func (p process) report() (Report, error) {
	switch address := letters[p.node]; p.phase {
	case member:
		return Report{Address: address, ID: address, Cluster: "1"}, nil
	case joining:
		return Report{Address: address, ID: address}, nil
	case stopped:
		return Report{}, errors.New("no answer")
	default:
		return p.search.Report(), nil
	}
}

// after returns the process after a step.
func (e *explorer) after(s step) int32 {
	if result, known := e.steps[s]; known {
		return result
	}
	p := e.all[s.process]
	p.search = p.search.clone()
	if s.asked == e.gone && s.asked != "" && s.answerer < 0 {
		p.search.SetNames(slices.DeleteFunc(slices.Clone(p.search.Names), func(n string) bool { return n == e.gone }))
	} else if s.asked != "" {
		r, err := e.all[s.answerer].report()
		p.search.Hear(s.asked, r, err)
	} else {
		switch verdict, _ := p.search.Decide(); verdict {
		case Join:
			p.phase = joining
		case Found:
			p.phase = founding
		}
	}
	e.steps[s] = e.place(p)
	return e.steps[s]
}

// some reports whether a process is in this phase.
func (e *explorer) some(w world, in phase) bool {
	return slices.ContainsFunc(w.processes[:len(e.nodes)], func(at int32) bool { return e.all[at].phase == in })
}

// settled reports whether all nodes are members, except a node on a copy that the members have left behind.
func (e *explorer) settled(w world) bool {
	return e.some(w, member) && !slices.ContainsFunc(w.processes[:len(e.nodes)], func(at int32) bool {
		p := e.all[at]
		return p.phase != member && (p.phase != searching || p.search.Cluster == "")
	})
}

// next appends to `all` the other worlds that can follow a world.
func (e *explorer) next(all []world, w world) []world {
	for i := range e.nodes {
		at := w.processes[i]
		p := e.all[at]
		becomes := func(n world, at int32) {
			n.processes[i] = at
			if n != w {
				all = append(all, n)
			}
		}
		if int(w.restarts) < e.restarts && (p.phase == searching || p.phase == founding) { // the others keep their data
			n := w
			n.restarts++
			becomes(n, e.place(e.begin(i, p.life+1, p.search.Report().Nodes, p.search.Cluster != "")))
		}
		if int(w.founder) == 1+i {
			n := w
			n.founder = 0
			becomes(n, e.place(e.begin(i, 0, nil, true)))
		}
		switch p.phase {
		case stopped, joining:
			if p.phase == stopped || e.some(w, member) {
				becomes(w, e.place(process{node: i, phase: member}))
			}
		case founding:
			n := w
			if p.search.Cluster == "" || e.some(w, member) || e.some(w, stopped) { // a node on a copy leads alone, beside the others
				n.clusters++
			}
			if e.rollback && p.search.Cluster == "" {
				n.founder = uint8(1 + i)
			}
			becomes(n, e.place(process{node: i, phase: member}))
		case searching:
			for _, ask := range p.asks {
				if ask == letters[i] { // no other node answers at the address of this node
					continue
				}
				leads := e.leads[ask]
				if leads == nil {
					leads = []string{ask}
				}
				for _, to := range leads {
					becomes(w, e.after(step{at, ask, w.processes[slices.Index(letters, to)]}))
				}
			}
			becomes(w, e.after(step{process: at}))
			if slices.Contains(p.search.Names, e.gone) {
				becomes(w, e.after(step{at, e.gone, -1}))
			}
		}
	}
	return all
}

// explore visits every state of a scenario. It returns the number of states, and the first violation: a second cluster, or a state from
// which the nodes can never all be in one cluster.
func (c *scenario) explore(planted fault) (states int, broken string) {
	e := &explorer{scenario: c, planted: planted, number: map[string]int32{}, steps: map[step]int32{}}
	first := world{}
	for i := range c.nodes {
		first.processes[i] = e.place(e.begin(i, 0, nil, i == 0 && (c.copied || c.moved)))
	}
	if c.copied || c.moved {
		first.clusters = 1
	}
	number := map[world]int32{first: 0}
	queue, before, done := []world{first}, [][]int32{nil}, []int32{}
	var following []world
	for at := 0; at < len(queue); at++ {
		w := queue[at]
		if w.clusters > 1 || c.refuses && w.clusters > 0 {
			return len(queue), "a cluster too many was founded: " + e.path(queue, before, int32(at))
		}
		if e.settled(w) {
			done = append(done, int32(at))
		}
		following = e.next(following[:0], w)
		for _, n := range following {
			id, known := number[n]
			if !known {
				id = int32(len(queue))
				number[n] = id
				queue, before = append(queue, n), append(before, nil)
			}
			before[id] = append(before[id], int32(at))
		}
	}
	if c.refuses {
		return len(queue), ""
	}
	reaches := make([]bool, len(queue))
	for len(done) > 0 {
		at := done[len(done)-1]
		if done = done[:len(done)-1]; !reaches[at] {
			reaches[at] = true
			done = append(done, before[at]...)
		}
	}
	if i := slices.Index(reaches, false); i >= 0 {
		return len(queue), "the nodes can get stuck before all are in one cluster: " + e.path(queue, before, int32(i))
	}
	return len(queue), ""
}

// path describes the shortest way to a world: each process that changed, with its choice and the nodes that it had found.
func (e *explorer) path(queue []world, before [][]int32, to int32) string {
	if to == 0 {
		return ""
	}
	from := before[to][0]
	text := e.path(queue, before, from)
	for i, at := range queue[to].processes {
		if p := e.all[at]; at != queue[from].processes[i] {
			text += fmt.Sprintf("\n\t%s: %s", letters[i], [...]string{"searches", "founds a cluster", "joins", "is a member", "is stopped"}[p.phase])
			if s := p.search; s != nil {
				text += fmt.Sprintf(", choice %q, nodes %q", s.choice, slices.Sorted(maps.Keys(s.nodes)))
			}
		}
	}
	return text
}

func list(names ...string) Options { return Options{Names: names, Listed: true} }

func behindOneName(nodes, expect int) []Options {
	return slices.Repeat([]Options{{Names: []string{"kv"}, Expect: expect}}, nodes)
}

func oneName(nodes int) map[string][]string { return map[string][]string{"kv": letters[:nodes]} }

var (
	twoListed   = []Options{list("b"), list("a")}
	threeListed = []Options{list("b", "c"), list("a", "c"), list("a", "b")}
	withoutSelf = []Options{{Names: []string{"b", "c"}}, {Names: []string{"a", "c"}}, {Names: []string{"a", "b"}}}
	aliases     = []Options{{Names: []string{"x", "y"}}, {Names: []string{"x", "y"}}}
	differing   = []Options{list("b"), list("c"), list("b")}
	meetAtC     = []Options{{Names: []string{"c"}, Expect: 2}, {Names: []string{"c"}, Expect: 2}, {Names: []string{"kv"}, Expect: 2}}
	onlyOne     = []Options{{Names: []string{"b", "c"}, Number: "-"}, {Names: []string{"a", "c"}}, {Names: []string{"a", "b"}, Number: "-"}}
)

var scenarios = []scenario{
	{name: "two listed nodes", nodes: twoListed, restarts: 3},
	{name: "three listed nodes", nodes: threeListed, restarts: 1},
	{name: "only the second of three nodes has --bootstrap", nodes: onlyOne},
	{name: "two nodes listed by other names", nodes: aliases, leads: map[string][]string{"x": {"a"}, "y": {"b"}}, restarts: 2},
	{name: "one name for two nodes, --bootstrap-expect 2", nodes: behindOneName(2, 2), leads: oneName(2), restarts: 2},
	{name: "one name for three nodes, --bootstrap-expect 3", nodes: behindOneName(3, 3), leads: oneName(3)},
	{name: "two nodes that only a third one can find, --bootstrap-expect 2", nodes: meetAtC, leads: oneName(2)},
	{name: "one name for three nodes, no --bootstrap-expect", nodes: behindOneName(3, 0), leads: oneName(3), refuses: true},
	{name: "one name for three nodes, --bootstrap-expect 1", nodes: behindOneName(3, 1), leads: oneName(3), refuses: true},
	{name: "the first node returns on a copy from before the others joined", nodes: threeListed, copied: true, restarts: 2},
	{name: "the same behind one name", nodes: behindOneName(3, 0), leads: oneName(3), copied: true, restarts: 2},
	{name: "the same behind one name, --bootstrap-expect 3", nodes: behindOneName(3, 3), leads: oneName(3), copied: true, restarts: 2},
	{name: "three listed nodes, and the founder is rolled back at any time", nodes: threeListed, rollback: true},
	{name: "the only node moves on a copy of its data, and two empty nodes join it", nodes: threeListed, moved: true, restarts: 1},
	{name: "three listed nodes, and the third one is scaled away", nodes: threeListed, gone: "c"},
}

var longScenarios = []scenario{
	{name: "three listed nodes, and the founder is rolled back at any time", nodes: threeListed, rollback: true, restarts: 1},
	{name: "one name for three nodes, --bootstrap-expect 3, and the founder is rolled back", nodes: behindOneName(3, 3), leads: oneName(3), rollback: true},
	{name: "each of three nodes lists the two others", nodes: withoutSelf, restarts: 1},
	{name: "one name for three nodes, --bootstrap-expect 2", nodes: behindOneName(3, 2), leads: oneName(3)},
	{name: "three listed nodes", nodes: threeListed, restarts: 2},
	{name: "three nodes with different lists", nodes: differing, restarts: 3},
	{name: "one name for three nodes, --bootstrap-expect 3", nodes: behindOneName(3, 3), leads: oneName(3), restarts: 1},
	{name: "two nodes that only a third one can find, --bootstrap-expect 2", nodes: meetAtC, leads: oneName(2), restarts: 1},
}

func TestNoOrderOfStartsGivesTwoClustersOrGetsStuck(t *testing.T) {
	all := scenarios
	if !testing.Short() {
		all = slices.Concat(scenarios, longScenarios)
	}
	for _, c := range all {
		began := time.Now()
		states, broken := c.explore(correct)
		t.Logf("%s, %d restarts: %d states, %.1f s", c.name, c.restarts, states, time.Since(began).Seconds())
		if broken != "" {
			t.Errorf("%s: %s", c.name, broken)
		}
	}
}

func TestTheSearchFindsPlantedFaults(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		name    string
		planted fault
		in      scenario
	}{
		{"one name that leads to this node is enough", countsNothing, scenario{nodes: behindOneName(2, 0), leads: oneName(2), refuses: true}},
		{"a node on an old copy leads alone before the others have answered", returnsAlone, scenario{nodes: threeListed, copied: true}},
		{"the same, if the founder is rolled back at any time", returnsAlone, scenario{nodes: threeListed, rollback: true}},
		{"a node on an old copy trusts one name that leads to itself", countsNothing, scenario{nodes: behindOneName(3, 0), leads: oneName(3), copied: true}},
		{"the lowest address founds a cluster without the agreement of the others", lowestFounds, scenario{nodes: meetAtC, leads: oneName(2)}},
		{"a node on a copied directory waits for the nodes that want to join it", waitsForJoining, scenario{nodes: twoListed, moved: true}},
		{"a process forgets what it had found before it restarted", forgets, scenario{nodes: meetAtC, leads: oneName(2), restarts: 1}},
		{"a process ignores the nodes that only others have found", ignoresOthers, scenario{nodes: meetAtC, leads: oneName(2)}},
	} {
		if states, broken := c.in.explore(c.planted); broken == "" {
			t.Errorf("%s: the search visited %d states, and found no violation", c.name, states)
		} else {
			t.Logf("%s: %s, after %d states", c.name, broken, states)
		}
	}
}
