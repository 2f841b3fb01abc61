package founding

import (
	"fmt"
	"slices"
	"time"
)

// assumption is something that no node can ensure. The search takes no step that breaks one, unless a test lifts it. The package
// comment states each of them.
type assumption string

const (
	// Before a node is elected, each running node that it connects to has answered. The first node of a new cluster reaches each running
	// node that it asks, and within Patience, each old node that its data does not list has connected to it, unless it is stopped.
	nodesReachEachOther assumption = "running nodes reach each other"
	// No node of a replaced cluster is elected while the first node of the newest cluster is stopped or suspended, and no node of the old
	// cluster is elected while that node is suspended in Replace.
	firstNodeAnswers assumption = "the first node of the new cluster answers"
	// Once the first node of a new cluster has started, a node of another cluster starts only if its cluster was created earlier, and if
	// its configuration has the address of that first node.
	oneLineOfClusters assumption = "only older clusters return"
	// A node that has lost something by a rollback of its volume, which keeps creation times, takes no part in Raft before a witness has
	// answered it: a node that has admitted a lost start id, or a running leader to which it has acknowledged a lost entry.
	rollbackHasWitness assumption = "a rollback has a witness"
)

// mistake is a fault that a test plants between the steps and the real code.
type mistake int

const (
	noMistake mistake = iota
	returnsUnasked
	trustsCopies
	ignoresAcknowledged
	ignoresStartIDs
	ignoresHanging
	ignoresStrangers
	hasNoPatience
	excludesAtOnce
	excludesNoOldNode
	recoverForgets
	recoversExcluded
	backupLacksCluster
	knowsOnlyItsOrigin
)

// plan is a scenario of the search over returns. Node a has founded a cluster, and b and c have joined it.
type plan struct {
	name string
	budget
	stopped    bool // all nodes have stopped since
	earlyCopy  bool // a has a copy of its directory from before the others joined
	priorCopy  bool // b has a copy of its directory from before its last start
	allNew     bool // each node was replaced after the backup
	restored   bool // after the backup, a has restored it, and two empty nodes have joined
	earlyFile  bool // the backup is from before the others joined
	keepsTimes bool // a copy is a snapshot of the volume, so its files keep their creation times
	long       bool // does not run with -short
	reaches    goal

	lifted  assumption
	splits  bool // check only the two invariants about exclusion
	planted mistake
	loses   string // see stores.loses
}

// move describes a step. %[1]s and %[2]s in the text stand for the addresses.
type move struct {
	text string
	i, j int
}

// survey visits every site of a plan.
type survey struct {
	plan
	*stores
	backup    log
	greetings map[greeting]int
	scratch   site
}

func (s *survey) assumes(a assumption) bool { return s.lifted != a }

func (s *survey) takeCopy(w *site, i int) {
	m := &w.at[i]
	m.aside = m.directory
	if m.aside.store = s.copy(m.store); s.keepsTimes {
		m.aside.store = s.close(m.store)
	}
}

// begin returns the first site.
func (s *survey) begin() site {
	w := site{common: common{left: s.budget}}
	w.empty(0)
	w.create(0, log{})
	w.newest = w.at[0].cluster
	s.start(&w, 0)
	w.elect(0, 1)
	s.backup = w.at[0].log
	if s.earlyCopy {
		s.takeCopy(&w, 0)
	}
	s.join(&w, 1, 0, w.followers(0))
	s.join(&w, 2, 0, w.followers(0))
	if s.priorCopy {
		s.takeCopy(&w, 1)
		s.stop(&w, 1, down)
		s.start(&w, 1)
		s.connect(&w, 0, 1, true)
		s.connect(&w, 1, 0, true)
	}
	s.connect(&w, 1, 2, true)
	s.connect(&w, 2, 1, true)
	if !s.earlyFile {
		s.backup = w.at[0].log
	}
	if s.allNew {
		for i := range w.at {
			s.replace(&w, i, i)
		}
	}
	if s.restored {
		s.stopAll(&w)
		s.restore(&w, 0, s.backup)
		s.start(&w, 0)
		s.decide(&w, 0, Patience)
		w.elect(0, 1)
		s.join(&w, 1, 0, w.followers(0))
		s.join(&w, 2, 0, w.followers(0))
	}
	if s.stopped {
		s.stopAll(&w)
	}
	return w
}

func (s *survey) stopAll(w *site) {
	for i := range w.at {
		s.stop(w, i, down)
	}
}

// steps calls `visit` with each site that can follow w.
func (s *survey) steps(w *site, visit func(move, *site)) {
	n := &s.scratch
	*n = *w
	done := func(text string, i, j int) {
		if *n != *w {
			visit(move{text, i, j}, n)
			*n = *w
		}
	}
	if w.left.outages > 0 {
		n.left.outages, n.left.replacements = w.left.outages-1, 0
		s.stopAll(n)
		done("all nodes stop%.0[1]s", 0, 0)
	}
	for i := range w.at {
		s.operate(w, n, i, done)
		if w.at[i].awake() {
			s.talk(w, n, i, done)
			s.raft(w, n, i, done)
		}
	}
}

// operate takes the steps of the operator and of the machine at address i. Each step changes n, which equals w, and then calls `done`.
func (s *survey) operate(w, n *site, i int, done func(string, int, int)) {
	m := &w.at[i]
	if w.left.copies > 0 && m.aside.id == 0 {
		n.left.copies--
		s.takeCopy(n, i)
		done("the directory of %[1]s is copied", i, i)
	}
	if m.state != down && w.left.stops > 0 {
		n.left.stops--
		s.stop(n, i, down)
		done("%[1]s stops", i, i)
	}
	if m.suspended {
		n.at[i].suspended = false
		done("%[1]s resumes", i, i)
	} else if m.up() && w.left.suspensions > 0 {
		n.left.suspensions--
		n.at[i].suspended = true
		done("%[1]s is suspended", i, i)
	}
	for leader := range w.at {
		if w.left.replacements > 0 && w.followers(leader) == 7 && w.linked((i+1)%3, (i+2)%3) {
			n.left.replacements--
			s.replace(n, i, leader)
			done("%[1]s is replaced", i, i)
		}
	}
	if m.up() {
		return
	}
	if m.state == down && s.mayStart(w, i) {
		s.start(n, i)
		done("%[1]s starts", i, i)
	}
	if w.left.returns > 0 && m.aside.id != 0 {
		n.left.returns--
		n.at[i].directory, n.at[i].aside, n.at[i].state = m.aside, m.directory, down
		n.at[i].unnoticed = s.assumes(rollbackHasWitness) && m.aside.stale && s.all[m.aside.store].kept.volume == s.all[0].kept.volume
		done("%[1]s gets the directory that was aside", i, i)
	}
	if w.left.restores > 0 && w.left.outages == 0 && s.backup.voters[i] != 0 { // at a new address, a second cluster is what the operator wants
		n.left.restores--
		s.restore(n, i, s.backup)
		done("the backup is restored at %[1]s", i, i)
	}
	if w.left.recovers > 0 {
		if s.recover(n, i); *n != *w {
			n.left.recovers--
		}
		done("%[1]s is recovered", i, i)
	}
	for leader := range w.at {
		if followers := w.followers(leader); w.left.joins > 0 && followers != 0 {
			n.left.joins--
			s.join(n, i, leader, followers)
			done("an empty node at %[1]s joins %[2]s", i, leader)
		}
	}
}

// mayStart reports whether a start keeps to the assumptions.
func (s *survey) mayStart(w *site, i int) bool {
	m := &w.at[i]
	precedes := func(cluster uint8, first int) bool {
		return m.cluster < cluster && m.voters[first] != 0
	}
	if !s.assumes(oneLineOfClusters) || m.cluster != w.newest && !w.replaced.has(int(m.cluster)) { // its cluster has never led
		return true
	}
	for j, other := range w.at {
		if other.state == replacing && other.cluster != m.cluster && !precedes(other.cluster, j) {
			return false
		}
	}
	return m.cluster == w.newest || precedes(w.newest, int(w.first))
}

// talk takes the steps in which node i uses the network, apart from Raft.
func (s *survey) talk(w, n *site, i int, done func(string, int, int)) {
	m := &w.at[i]
	for j := range w.at {
		if other := &w.at[j]; w.dials(i, j) == 0 || !other.up() || other.accepts.has(i) {
			continue
		} else if other.suspended || other.state == returning {
			s.announce(n, i)
			done("%[1]s connects to %[2]s, which reads no Hello", i, j)
			continue
		}
		s.connect(n, i, j, true)
		opened := n.at[j].accepts.has(i)
		done("%[1]s connects to %[2]s", i, j)
		if !opened {
			s.connect(n, i, j, false)
			done("%[1]s connects to %[2]s, and the refusal gets lost", i, j)
		}
	}
	switch m.state {
	case returning:
		s.search(n, i)
		done("%[1]s has the answers of all nodes in --join", i, i)
	case replacing:
		for _, old := range s.all[m.store].Predecessor().Others(letters[i]) {
			j := slices.Index(letters, old.Address)
			s.ask(n, i, j, old.ID, true)
			done("%[1]s asks at %[2]s", i, j)
			if !s.assumes(nodesReachEachOther) {
				s.ask(n, i, j, old.ID, false)
				done("%[1]s does not reach %[2]s", i, j)
			}
		}
		for _, waited := range []time.Duration{0, Patience, HangPatience} {
			if m.asked == s.oldMembers(w, i) && (waited == 0 || s.allHaveConnected(w, i)) {
				s.decide(n, i, waited)
				done("%[1]s decides whether it may lead", i, i)
			}
		}
	}
}

// allHaveConnected reports whether Patience can be over for the first node of a new cluster.
func (s *survey) allHaveConnected(w *site, i int) bool {
	for j := range w.at {
		if !w.listed[w.at[i].cluster].has(j) && w.dials(j, i) != 0 && !w.at[j].answered.has(i) && s.assumes(nodesReachEachOther) {
			return false
		}
	}
	return true
}

// raft takes the steps of Raft at node i.
func (s *survey) raft(w, n *site, i int, done func(string, int, int)) {
	m, followers := &w.at[i], w.followers(i)
	if m.state != running {
		return
	}
	for j := range w.at {
		switch other := &w.at[j]; {
		case !w.linked(i, j):
		case other.term > m.term && m.leads:
			n.at[i].term, n.at[i].leads = other.term, false
			done("%[1]s learns the term of %[2]s", i, j)
		case i != j && m.leads && m.voters[j] == other.id && (other.term != m.term || other.log != m.log):
			n.replicate(i, j)
			done("%[1]s replicates to %[2]s", i, j)
		case followers.has(j) && s.all[other.store].Copied():
			s.confirm(n, j)
			done("%[2]s has caught up with %[1]s", i, j)
		}
	}
	for voters := set(1); voters < 8; voters++ {
		if voters&^followers == 0 && voters.has(i) && 2*voters.len() > m.members().len() && w.left.writes > 0 {
			n.left.writes--
			n.at[i].writes |= 1 << n.left.writes
			n.written[m.cluster] |= 1 << n.left.writes
			n.commit(i, voters)
			done("%[1]s acknowledges a write", i, i)
		}
		if !m.leads && s.wins(w, i, voters) && s.mayElect(w, i) {
			n.elect(i, voters)
			done("%[1]s is elected", i, i)
		}
	}
}

// mayElect reports whether an election keeps to the assumptions.
func (s *survey) mayElect(w *site, i int) bool {
	m := &w.at[i]
	for j := range w.at {
		other := &w.at[j]
		awaited := other.state == replacing || m.cluster != w.newest && j == int(w.first)
		switch {
		case s.assumes(nodesReachEachOther) && w.dials(i, j) != 0 && other.awake() && other.state != returning && !m.answered.has(j),
			s.assumes(firstNodeAnswers) && awaited && (!other.awake() || other.state != replacing && (other.cluster != w.newest || other.state != running)):
			return false
		}
	}
	return true
}

const (
	twoClusters    = "two clusters serve clients"
	excludedServes = "an excluded node serves clients"
	healthyRefused = "a healthy node is excluded"
	writeLost      = "a leader lacks an acknowledged write"
)

// violation returns the invariant that does not hold, or an empty string.
func (p *plan) violation(w *site) string {
	serving := 0
	for i := range w.at {
		m := &w.at[i]
		if m.refused && (m.state == running || m.state == replacing) { // also without a leader, it would serve stale reads
			return excludedServes
		}
		if w.followers(i) == 0 || p.splits {
			continue
		}
		if serving++; serving > 1 {
			return twoClusters
		}
		if w.written[m.cluster]&^m.writes != 0 {
			return writeLost
		}
	}
	if w.wronged {
		return healthyRefused
	}
	return ""
}

// goal is something that some state of a search must show. Otherwise, nodes that never serve would pass.
type goal uint8

const (
	excludes    goal = 1 << iota // a node is excluded
	refusesNew                   // the first node of a new cluster has stopped itself
	newServes                    // a restored or recovered cluster serves clients
	staleServes                  // a node on a stale directory has returned, and counts for a majority
)

func (w *site) goals() (reached goal) {
	for i := range w.at {
		m, followers := &w.at[i], w.followers(i)
		if m.state == excluded {
			reached |= excludes
		}
		if m.state == failed {
			reached |= refusesNew
		}
		if followers != 0 && m.cluster > 1 {
			reached |= newServes
		}
		for j := range w.at {
			if followers.has(j) && w.at[j].stale {
				reached |= staleServes
			}
		}
	}
	return reached
}

// finding is the result of a search over returns.
type finding struct {
	states    int
	violation string
	path      string // the shortest way to the violation
	reached   goal
}

// compact has the numbers of the three machines of a site, and that of its common part.
type compact [4]int32

// numbering gives a number to each value.
type numbering[T comparable] struct {
	all    []T
	number map[T]int32
}

func (n *numbering[T]) of(value T) int32 {
	at, known := n.number[value]
	if !known {
		if n.number == nil {
			n.number = map[T]int32{}
		}
		at = int32(len(n.all))
		n.number[value], n.all = at, append(n.all, value)
	}
	return at
}

func (p plan) explore() finding {
	s := &survey{plan: p, stores: newStores(p.loses), greetings: map[greeting]int{}}
	type visited struct {
		compact
		from int32
		by   move
	}
	var machines numbering[machine]
	var commons numbering[common]
	first := s.begin()
	c := compact{machines.of(first.at[0]), machines.of(first.at[1]), machines.of(first.at[2]), commons.of(first.common)}
	queue, known := []visited{{compact: c}}, map[compact]struct{}{c: {}}
	var f finding
	for at := 0; at < len(queue); at++ {
		c := queue[at].compact
		w := site{[3]machine{machines.all[c[0]], machines.all[c[1]], machines.all[c[2]]}, commons.all[c[3]]}
		if f.violation = p.violation(&w); f.violation != "" {
			for ; at != 0; at = int(queue[at].from) {
				by := queue[at].by
				f.path = fmt.Sprintf("\n\t"+by.text+"%.0[2]s", letters[by.i], letters[by.j]) + f.path
			}
			break
		}
		f.reached |= w.goals()
		s.steps(&w, func(by move, n *site) {
			c := c
			for i := range n.at {
				if n.at[i] != w.at[i] {
					c[i] = machines.of(n.at[i])
				}
			}
			if n.common != w.common {
				c[3] = commons.of(n.common)
			}
			if _, old := known[c]; !old {
				known[c], queue = struct{}{}, append(queue, visited{c, int32(at), by})
			}
		})
	}
	f.states = len(queue)
	return f
}
