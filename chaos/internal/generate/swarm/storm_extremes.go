package swarm

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/sets"
)

// This file draws the rounds for the extremes: conditions that real clusters meet, but that independent faults hardly ever produce.
// Each round fixes only its condition. The nodes, the times and the further faults are drawn as in any storm.

// extreme is one such condition.
type extreme struct {
	name string
	// needs has groups of spellings. The store must allow one of each group.
	needs [][]string
	draw  func(*stormDraft) (items []string)
}

var (
	absences  = []string{"cut:X", "cut:X", "kill:X", "pause:X"}
	demotions = []string{"remove:X", "learner:X"}
	slowness  = []string{"delay:X+delay=BRIEF", "disk-slow:X+delay=BRIEF", "bandwidth:X"}
)

const (
	gracefulStop = "kill:X+signal=TERM"
	unevenSyncs  = "disk-slow:X+delay=LONG+spread=random"
)

var (
	youngCluster = extreme{"faults in a cluster with only a few entries", nil, (*stormDraft).drawYouth}
	openWrites   = extreme{"SIGTERM with open writes", [][]string{{gracefulStop}}, (*stormDraft).drawStops}
	twoSnapshots = extreme{"a node that takes a snapshot while it receives one",
		[][]string{{"cut:X"}, {"link:X"}, {unevenSyncs}, {"kill:X"}}, (*stormDraft).drawSnapshotRace}
	mildSlowness = extreme{"slow links or disks while the cluster must serve", [][]string{slowness}, (*stormDraft).drawSlowness}
	faultyMentor = extreme{"a join under a leader that has had faults",
		[][]string{{"start:new,add:new"}, {"cut:X"}}, (*stormDraft).drawJoin}
	twoChanges = extreme{"two membership changes at once", [][]string{demotions}, (*stormDraft).drawTwoChanges}
	lastChange = extreme{"faults during the change from two voters to one", [][]string{demotions}, (*stormDraft).drawLastChange}
	oneVoter   = extreme{"faults in a cluster that has shrunk to one voter", [][]string{{"remove:X"}}, (*stormDraft).drawOneVoter}
	oneLearner = extreme{"faults at one voter with a learner", [][]string{{"learner:X"}}, (*stormDraft).drawOneVoterWithLearner}
	backlog    = extreme{"a backlog of megabytes", [][]string{absences}, (*stormDraft).drawBacklog}
	posixDisk  = extreme{"power cuts on a disk that keeps no name without an fsync of its directory",
		[][]string{{"power:X"}}, (*stormDraft).drawLostNames}
)

// newQuietStorm returns a storm of so many failovers, which has no action yet, and changes no member by itself.
func (d *stormDraft) newQuietStorm(least, most float64) *storm {
	s := &storm{stormDraft: d, unit: min(d.failover, unitMax), keepsMajority: 1}
	s.length = s.units(least, most)
	return s
}

// anyOf returns a spelling that the store allows, or an empty string.
func (d *stormDraft) anyOf(spellings ...string) string {
	allowed := where(spellings, d.allowsInStorm)
	if len(allowed) == 0 {
		return ""
	}
	return pick(d.r, allowed)
}

// addAny adds one of the spellings, if the store allows any.
func (s *storm) addAny(spellings []string, node chain.Word, at, lasts time.Duration) {
	if spelling := s.anyOf(spellings...); spelling != "" {
		s.add(spelling, node, at, lasts)
	}
}

// addWrites sends so many writes at once. Clients that choose their own operations get a moment for them.
func (s *storm) addWrites(node chain.Word, count int, at time.Duration) {
	if s.directsClients() {
		s.add("write:X+count="+strconv.Itoa(count), node, at, 0)
	} else {
		s.add("load:all", "", at, s.unit/4)
	}
}

// addFaults adds faults at the given mean distance, of which half hit one node.
func (s *storm) addFaults(node chain.Word, between time.Duration) {
	s.arrive(between, func(at time.Duration) { s.addFault(pick(s.r, []chain.Word{node, s.target()}), at) })
	s.moveMajority()
}

// followers returns the letters of the nodes that do not lead when the round begins, in a random order.
func (d *stormDraft) followers() []chain.Word {
	all := []chain.Word{"b", "c", "d", "e"}[:min(len(d.nodes)-1, 4)]
	d.r.Shuffle(len(all), reflect.Swapper(all))
	return all
}

// forNode fills in the node of a spelling that needs no storm.
func forNode(spelling string, node chain.Word) string {
	return strings.ReplaceAll(spelling, ":X", ":"+string(node))
}

// restarted returns actions that let some nodes read their disks, if the store promises to survive that.
func (d *stormDraft) restarted(nodes chain.Word) []string {
	ending := d.anyOf("kill:X", "power:X")
	if ending == "" {
		return nil
	}
	return []string{forNode(ending, nodes), forNode("heal:X", nodes)}
}

// drawYouth is the first round of its run. It writes too little for a snapshot, so the log still has the first configuration.
func (d *stormDraft) drawYouth() []string {
	d.compacts = false
	d.chosen[order] = where(d.chosen[order], func(text string) bool { return !strings.HasPrefix(text, "compact") })

	s := d.newQuietStorm(1, 4)
	s.changesLeft = 1
	s.addWrites(chain.TheLeader, 2, s.units(0.01, 1))
	for _, i := range d.due {
		s.addOf(i.role, pick(d.r, i.spellings), d.target(), s.units(0.01, 1))
	}
	s.addOrder(d.target(), s.units(0.01, 1))
	s.addFaults(d.victim, s.units(0.3, 1))

	return slices.Concat(s.finish(), []string{"heal:all"}, d.restarted(pick(d.r, []chain.Word{d.victim, chain.AllNodes})), d.drawCalm())
}

// drawStops stops nodes whose writes are on their way. Most stores stop too quickly to have any by chance. The first node is a leader
// that cannot hear its followers, so that its writes commit although it never learns of that.
func (d *stormDraft) drawStops() []string {
	items := d.drawStop("a", cmp.Or(d.anyOf("deaf:X"), "cut:X"))
	if oneIn(d.r, 2) {
		return items
	}

	obstacle := d.anyOf("deaf:X", "cut:X", "delay:X+delay=LONG+direction=in", "disk-slow:all+delay=LONG")
	node := pick(d.r, []chain.Word{chain.TheLeader, d.anyLetter()})
	return slices.Concat(items, []string{"heal:all", "serve:all"}, d.drawStop(node, cmp.Or(obstacle, "cut:X")))
}

func (d *stormDraft) drawStop(node chain.Word, obstacle string) []string {
	s := d.newQuietStorm(0.5, 1.5)
	stop := 4*time.Millisecond + s.soon()

	s.addAny([]string{obstacle}, node, 0, 0)
	s.addWrites(node, 8+d.r.IntN(8), (stop / 4).Round(time.Millisecond))
	s.add(gracefulStop, node, stop, 0)
	return append(s.finish(), d.drawCalm()...)
}

// drawSnapshotRace lets a node begin a snapshot of its old state just before it gets a newer one. Each of its fsyncs has a delay of its
// own, so either can finish first. A restart then shows which one the node has kept.
func (d *stormDraft) drawSnapshotRace() []string {
	node := d.followers()[0]
	s := d.newQuietStorm(1, 1.5)
	back := s.soon()
	delay := s.units(0.05, 0.3)

	s.add(strings.Replace(unevenSyncs, "LONG", delay.String(), 1), node, 0, s.length)
	s.add("compact:X", node, back, 0)
	s.add("link:X", node, back+scaled(d.r, delay, 0.01, 1), 0)

	absence := []string{forNode("cut:X", node), "compact:leader"}
	if d.allowsInStorm("lose:all") {
		absence = append(absence, "lose:all")
	}
	return slices.Concat(absence, s.finish(), []string{"heal:all", "serve:all"}, d.restarted(node), []string{forNode("need:X", node)})
}

// drawSlowness keeps a mild condition in force while the cluster must serve, so that it lasts for the whole bound if the store stalls.
// A node has been away before, and the majority often needs it.
func (d *stormDraft) drawSlowness() []string {
	followers := d.followers()
	s := d.newQuietStorm(1.5, 4)
	if oneIn(d.r, 4) { // a queue that only grows needs time
		s.length = max(s.length, d.Bound+s.unit)
	}

	for _, spelling := range d.mildConditions() {
		s.add(spelling, followers[0], 0, 0)
	}
	if d.directsClients() {
		s.add("load:all+every="+(s.length/30).Round(time.Millisecond).String(), "", 0, s.length)
	}

	away := pick(d.r, []chain.Word{followers[0], followers[0], "a"})
	s.addAny(absences, away, 0, s.length)
	s.addWrites(chain.TheLeader, 14, s.length/2)
	if oneIn(d.r, 2) {
		s.addCompaction(0, s.length)
	}
	if oneIn(d.r, 2) {
		s.addAny([]string{"cut:X"}, pick(d.r, []chain.Word{chain.TheLeader, followers[1]}), s.length, 0)
	}
	return append(s.finish(), "serve:all", "heal:all", "serve:all")
}

// These limits keep a condition mild. Raft needs a broadcast time well below its election timeout (paper, §5.6), which is about two
// thirds of a failover. A vote can take a dozen fsyncs, and a transfer can hold up the heartbeats of its connection.
const (
	mildDelayMax = 80 * time.Millisecond // below the delay from which the judge excuses a stall
	mildRateMin  = 256 << 10             // bytes a second
	// quickFailover stands for one that no run has measured.
	quickFailover = 300 * time.Millisecond
)

// mildConditions returns one or two spellings.
func (d *stormDraft) mildConditions() []string {
	failover := cmp.Or(d.Failover, quickFailover)
	part := func(least, most float64) string {
		return min(mildDelayMax, scaled(d.r, failover, least, most)).String()
	}

	stateBytes := 2 * d.load.Keys * d.load.ValueSize // an encoding may double it
	rate := max(mildRateMin, int(float64(4*stateBytes)/failover.Seconds()))

	ofLinks := d.anyOf("delay:all+delay="+part(0.04, 0.07), "delay:all+delay="+part(0.04, 0.07), fmt.Sprintf("bandwidth:X+rate=%dKiB", rate>>10))
	ofDisks := d.anyOf("disk-slow:all+delay="+part(0.01, 0.03), "disk-slow:X+delay="+part(0.03, 0.06))
	conditions := sets.Without([]string{ofLinks, ofDisks}, "")
	if len(conditions) == 2 && !oneIn(d.r, 3) {
		return []string{pick(d.r, conditions)}
	}
	return conditions
}

// drawJoin lets a node lead right after its faults, and pass what they have left to an empty node, before a snapshot repairs it.
func (d *stormDraft) drawJoin() []string {
	d.compacts = true
	s := d.newQuietStorm(1.5, 4)
	s.addLoad()
	s.addFault(d.victim, s.units(0.05, 0.5))
	s.addFaults(d.victim, s.units(0.7, 2))

	d.spares--
	return append(s.finish(), "heal:all", forNode("lead:X", d.victim), "heal:all", "start:new", "add:new", "serve:all", "lead:new")
}

// drawTwoChanges gives the leader two changes at once, and separates it from the other nodes while it works on them. A store may first
// confirm with a round of heartbeats that it still leads. So replies are slow, a read keeps both changes waiting for the same next
// round, and the cut comes in the middle of the first or the second round.
func (d *stormDraft) drawTwoChanges() []string {
	s := d.newQuietStorm(2, 3)
	trip := s.units(0.05, 0.1)
	cut := 2*trip + trip/2
	if oneIn(d.r, 6) { // the scenario overlapping-changes has the early cut too
		cut -= trip
	}

	s.addAny([]string{"delay:X+direction=in+delay=" + trip.String()}, "a", 0, cut+2*trip)
	if d.directsClients() {
		s.add("read:X", "a", trip, 0)
	}
	for _, node := range d.followers()[:2] {
		s.addAny(demotions, node, trip+trip/4, 0)
		d.spendSpare()
	}
	s.addAny([]string{cmp.Or(d.anyOf("mute:X"), "cut:X")}, "a", cut, 0) // a full cut also holds the replies
	s.addWrites("a", 4, cut+2*trip)
	s.addWrites("b", 2, s.length)
	s.addWrites("c", 2, s.length)
	return append(s.finish(), d.drawCalm()...)
}

// spendSpare counts the node that replaces a removed one. Without a spare, the run goes on with a smaller cluster.
func (d *stormDraft) spendSpare() {
	if !d.rejoins {
		d.spares--
	}
}

// shrunkTo returns calm changes that leave so many voters, and the followers that keep their votes. The last change has the given spelling.
func (d *stormDraft) shrunkTo(voters int, last string) (items []string, rest []chain.Word) {
	followers := d.followers()
	for n, node := range followers[voters-1:] {
		spelling := d.anyOf(demotions...)
		if n == len(followers)-voters || last == "remove:X" {
			spelling = last
		}

		items = append(items, forNode(spelling, node), "serve:all")
		d.changed = append(d.changed, node)
		d.voteless[node] = true
		d.spendSpare()
	}
	return items, followers[:voters-1]
}

// drawLastChange takes the vote from one of two voters, often from the leader. Clients go on to use both.
func (d *stormDraft) drawLastChange() []string {
	items, rest := d.shrunkTo(2, d.anyOf(demotions...))
	node := pick(d.r, []chain.Word{"a", "a", rest[0]})
	d.victim = node

	s := d.newQuietStorm(2, 4)
	change := s.units(0.1, 0.5)
	s.addLoad()
	s.addAny([]string{"delay:all+delay=BRIEF"}, "", 0, s.length)
	s.addAny(demotions, node, change, 0)
	d.spendSpare()

	hit := change + scaled(d.r, d.failover, 0.002, 0.3)
	if oneIn(d.r, 2) {
		s.addAny([]string{"cut:X", "deaf:X", "mute:X"}, "a", hit, 0)
	} else {
		s.addFault(pick(d.r, []chain.Word{"a", rest[0]}), hit)
	}

	for _, voter := range []chain.Word{rest[0], "a"} {
		s.addWrites(voter, 2, s.length)
	}
	return slices.Concat(items, s.finish(), d.drawCalm())
}

func (d *stormDraft) drawOneVoter() []string { return d.drawLoneVoter("remove:X") }

func (d *stormDraft) drawOneVoterWithLearner() []string { return d.drawLoneVoter("learner:X") }

// drawLoneVoter aims a storm at a leader that is a majority by itself, for which many stores have shortcuts. At times the cluster grows
// again meanwhile.
func (d *stormDraft) drawLoneVoter(demotion string) []string {
	items, _ := d.shrunkTo(1, demotion)
	last := d.changed[len(d.changed)-1]
	d.victim = "a"

	s := d.newQuietStorm(2, 5)
	s.addLoad()
	s.addFaults("a", s.units(0.7, 2))

	// A write must be durable when it is acknowledged, although no follower's reply makes it wait.
	end := s.units(0.1, 2)
	s.addAny([]string{"disk-slow:X+delay=BRIEF"}, "a", 0, s.length)
	s.addWrites("a", 8, end)
	s.addAny([]string{"power:X", "power:X", "kill:X"}, "a", end+s.soon(), s.soon())

	mayReturn := d.rejoins || demotion == "learner:X"
	if mayReturn && oneIn(d.r, 2) {
		growth := s.units(0.1, 2)
		s.add("add:X", last, growth, 0)
		s.addFault(s.orLeader(last), growth+s.soon())
	}
	return slices.Concat(items, s.finish(), d.drawCalm())
}

// drawBacklog is for a run with backlogLoad. A node must fetch, commit or replay megabytes of entries at once.
func (d *stormDraft) drawBacklog() []string {
	node := d.followers()[0]
	items := []string{forNode(d.anyOf(absences...), node), "write:leader", forNode("heal:X", node)}
	if d.allowsInStorm("mute:X") && oneIn(d.r, 2) { // the leader commits all of them in one step
		items = []string{"mute:a", "pile:a", "heal:a"}
	}
	return slices.Concat(items, []string{"serve:all"}, d.restarted(chain.AllNodes), []string{"serve:all"})
}

// drawLostNames cuts the power soon after nodes have created, renamed or removed files: for a vote, and for a snapshot.
func (d *stormDraft) drawLostNames() []string {
	d.compacts = true
	s := d.newQuietStorm(2, 4)
	s.addLoad()
	s.addAny(absences, "a", 0, s.length/2)
	s.addAny([]string{"power:X@rare-N"}, d.victim, s.length/2, s.length/4)
	for _, node := range []chain.Word{"a", "b", "c"} {
		s.add("compact:X", node, s.length/2+s.units(0.05, 0.5), 0)
	}
	return slices.Concat(s.finish(), []string{"power:all"}, d.drawCalm())
}
