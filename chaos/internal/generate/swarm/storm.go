package swarm

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/sets"
)

// storm is one storm while it is drawn. Faults, commands and bursts of operations arrive independently, each at a drawn rate.
type storm struct {
	*stormDraft
	unit, length time.Duration
	// keepsMajority is the share of the outages that end older ones, so that the majority moves and is not lost.
	keepsMajority float64
	// changesLeft is small in most storms, because a further change of the members often repairs what the last one has broken.
	changesLeft int

	started time.Duration // when the new node starts, if it does in this storm
	steps   []*chain.Step
	outages []*chain.Step
}

// paces are the units of storms, in failovers. In the fastest, faults come and go between two heartbeats.
var paces = []float64{0.05, 0.2, 0.2, 0.5, 1, 1, 1, 1, 1, 2}

// drawStorm returns timed actions in their order.
func (d *stormDraft) drawStorm() []string {
	s := &storm{stormDraft: d, keepsMajority: pick(d.r, []float64{0.5, 0.9, 1}), changesLeft: pick(d.r, []int{1, 1, 2, 4, stepsMax})}
	pace := pick(d.r, paces)
	hasAbsence := oneIn(d.r, 4) && len(d.chosen[outage]) > 0
	if hasAbsence || !d.directsClients() { // timeouts and free clients keep their own pace
		pace = max(pace, 1)
	}
	s.unit = time.Duration(pace * float64(min(d.failover, unitMax)))
	s.length = s.units(2, float64(8+4*d.Age))

	s.addLoad()
	for _, text := range d.chosen[weather] {
		s.add(text, d.target(), 0, s.length)
	}
	for _, i := range d.due {
		s.addOf(i.role, pick(d.r, i.spellings), d.target(), s.units(0.1, 1))
	}

	s.arrive(s.units(0.25, 2), func(at time.Duration) { s.addOrder(s.target(), at) })

	betweenFaults := s.units(0.3, 3)
	if hasAbsence { // a further outage may stop the cluster
		betweenFaults = s.units(2, 10)
	}
	s.arrive(betweenFaults, func(at time.Duration) { s.addFault(s.target(), at) })

	s.moveMajority()
	if hasAbsence {
		s.addAbsence()
	}
	return s.finish()
}

// finish adds what follows the outages, and returns the actions in their order.
func (s *storm) finish() []string {
	for _, o := range s.outages {
		s.addAftermath(o)
	}

	slices.SortStableFunc(s.steps, byTime)
	return sets.Map(s.steps[:min(len(s.steps), stepsMax)], (*chain.Step).String)
}

// These limits keep three storms within those of a plan.
const (
	unitMax  = 10 * time.Second
	stepsMax = 300
)

func byTime(a, b *chain.Step) int { return cmp.Compare(a.Begins, b.Begins) }

// units returns a time between two multiples of the unit.
func (s *storm) units(least, most float64) time.Duration { return scaled(s.r, s.unit, least, most) }

// scaled gives each order of magnitude the same chance.
func scaled(r *rand.Rand, unit time.Duration, least, most float64) time.Duration {
	factor := least * math.Pow(most/least, r.Float64())
	return max(time.Millisecond, time.Duration(factor*float64(unit)).Round(time.Millisecond))
}

// soon is about the time of a few messages.
func (s *storm) soon() time.Duration { return scaled(s.r, time.Millisecond, 1, 50) }

// arrive calls `add` at the times of a Poisson process.
func (s *storm) arrive(mean time.Duration, add func(at time.Duration)) {
	gap := func() time.Duration { return time.Duration(s.r.ExpFloat64() * float64(mean)).Round(time.Millisecond) }
	for at := gap() / 2; at < s.length; at += gap() {
		add(at.Round(time.Millisecond))
	}
}

// add fills in a spelling, and returns its actions.
func (s *storm) add(spelling string, node chain.Word, at, lasts time.Duration) (added []*chain.Step) {
	if node == chain.TheNewNode && at < s.started {
		node = s.anyLetter()
	}
	peer := s.target()
	for peer == node {
		peer = s.target()
	}
	values := strings.NewReplacer(
		":X", ":"+string(node), ":Y", ":"+string(peer), "@Y", "@"+string(peer), "-N", "-"+strconv.Itoa(1+s.r.IntN(1+s.r.IntN(10))),
		"BRIEF", scaled(s.r, s.failover, 0.002, 0.06).String(), "LONG", s.units(0.05, 1.5).String())

	for text := range strings.SplitSeq(values.Replace(spelling), ",") {
		step, _ := chain.Item{chain.Word(text)}.Step()
		step.Timed = true
		step.Begins = at
		if step.Does != chain.Link {
			step.Lasts = lasts
		}
		added = append(added, &step)
	}

	s.steps = append(s.steps, added...)
	return added
}

func (s *storm) addOf(role stormRole, spelling string, node chain.Word, at time.Duration) {
	switch role {
	case weather:
		s.add(spelling, node, 0, s.length)
	case order:
		s.addCommand(spelling, node, at)
	case outage:
		s.outages = append(s.outages, where(s.add(spelling, node, at, s.duration(at)), isFault)...)
	default:
		s.add(spelling, node, at, s.duration(at))
	}
}

func (s *storm) orLeader(node chain.Word) chain.Word {
	return pick(s.r, []chain.Word{node, chain.TheLeader})
}

// later returns the word for the same node after an election.
func later(node chain.Word) chain.Word {
	if node == chain.TheLeader {
		return chain.TheFormer
	}
	return node
}

func isFault(step *chain.Step) bool { return step.Does != chain.Link }

// duration is zero for a fault that outlasts the storm.
func (s *storm) duration(at time.Duration) time.Duration {
	lasts := s.units(0.5, 5)
	if oneIn(s.r, 4) {
		lasts = s.units(0.01, 0.5)
	}
	if at+lasts > s.length {
		return 0
	}
	return lasts
}

func (s *storm) addLoad() {
	if !s.directsClients() {
		s.add("load:all", "", 0, s.length)
		return
	}

	every := s.units(0.04, 0.5)
	if oneIn(s.r, 7) { // an idle store sends nothing that could repair a node
		every = s.length
	}
	s.add("load:all+every="+every.String(), "", 0, s.length)

	if !oneIn(s.r, 3) {
		s.arrive(s.units(0.5, 4), func(at time.Duration) { s.addBurst(chain.TheLeader, at) })
	}
}

// addBurst sends operations at once, or in so quick a row that each meets others halfway.
func (s *storm) addBurst(node chain.Word, at time.Duration) {
	count := 2 + s.r.IntN(14)
	every := scaled(s.r, time.Millisecond, 1, 20)

	switch {
	case !s.directsClients():
	case oneIn(s.r, 3):
		s.add("load:X+every="+every.String(), node, at, time.Duration(count)*every)
	case oneIn(s.r, 5):
		s.add("read:X+count=2", node, at, 0)
	default:
		s.add("write:X+count="+strconv.Itoa(count), node, at, 0)
	}
}

// addFault often adds work for a cluster that has not yet noticed the fault.
func (s *storm) addFault(node chain.Word, at time.Duration) {
	faults := slices.Concat(s.chosen[outage], s.chosen[disturbance])
	if len(faults) == 0 {
		return
	}

	n := s.r.IntN(len(faults))
	role := disturbance
	if n < len(s.chosen[outage]) {
		role = outage
	}
	s.addOf(role, faults[n], node, at)

	switch {
	case strings.Contains(faults[n], "@rare") && !oneIn(s.r, 3):
		s.add("compact:X", node, at+s.soon(), 0)
	case oneIn(s.r, 4):
		s.addOrder(pick(s.r, []chain.Word{node, s.target()}), at+s.soon())
	case oneIn(s.r, 3):
		s.addBurst(s.orLeader(node), at+s.soon())
	}
	if role == disturbance {
		s.addRestart(later(node), at+s.units(0.1, 2))
	}
}

// addAbsence keeps one node away for the whole storm, so that queues fill, and requests to it time out and are repeated.
func (s *storm) addAbsence() {
	isAtOnce := func(text string) bool { return !strings.Contains(text, "@") && !strings.Contains(text, ":all") }
	spellings := where(s.chosen[outage], isAtOnce)
	if len(spellings) == 0 {
		return
	}

	node := s.victim
	s.outages = append(s.outages, s.add(pick(s.r, spellings), node, s.started, 0)...)
	s.arrive(s.units(0.5, 2), func(at time.Duration) { s.addOrder(node, at) })
}

// moveMajority ends the oldest outages when a new one begins. It cannot know who leads, so it takes the leader for a further node.
func (s *storm) moveMajority() {
	slices.SortStableFunc(s.outages, byTime)
	for n, next := range s.outages {
		if s.r.Float64() >= s.keepsMajority {
			continue
		}

		inForce := where(s.outages[:n], func(o *chain.Step) bool {
			isOther := o.Node != next.Node || o.Node == chain.TheLeader && next.Begins-o.Begins > s.failover
			return isOther && o.Begins < next.Begins && (o.Lasts == 0 || o.Begins+o.Lasts > next.Begins)
		})
		tolerated := (len(s.nodes) - 1) / 2
		for _, o := range inForce[:max(0, len(inForce)+1-tolerated)] {
			o.Lasts = next.Begins - o.Begins
		}
	}
}

// addAftermath decides whether the messages of a cut arrive late or never, and how soon a node is back, or gone again.
func (s *storm) addAftermath(o *chain.Step) {
	end := s.length
	if o.Lasts > 0 {
		end = o.Begins + o.Lasts
	}

	switch o.Does {
	case chain.Cut, chain.Deaf, chain.Mute:
		if oneIn(s.r, 3) && s.allowsInStorm("lose:all") {
			s.add("lose:all", o.Node, pick(s.r, []time.Duration{end, min(end, o.Begins+s.units(0.05, 1))}), 0)
		}
	case chain.Kill, chain.Power:
		if o.Nth == 0 && (o.Node == chain.AllNodes || oneIn(s.r, 3)) {
			o.Lasts = s.soon()
			return
		}
	}

	if o.Node == chain.AllNodes {
		return
	}
	if s.compacts && oneIn(s.r, 2) {
		s.addCompaction(o.Begins, end)
	}
	if o.Lasts > 0 {
		s.addReturn(later(o.Node), end)
	}
}

// addCompaction lets the leader drop entries that an absent node lacks. It comes late, because an election may come first.
func (s *storm) addCompaction(from, to time.Duration) {
	part := (max(0, to-from) / 8).Truncate(time.Millisecond)
	if s.directsClients() {
		s.add("write:leader+count=14", "", to-3*part, 0)
	}
	s.add("compact:leader", "", to-part, 0)
}

// addReturn often adds something that meets a node while it catches up.
func (s *storm) addReturn(node chain.Word, at time.Duration) {
	then := at + scaled(s.r, s.failover, 0.002, 0.3)

	switch s.r.IntN(6) {
	case 0:
		s.addFault(s.orLeader(node), then)
	case 1:
		s.addOrder(node, then)
	case 2:
		s.addBurst(s.orLeader(node), at)
	}
	s.addRestart(node, at+s.units(0.005, 0.5))
}

// addRestart at times lets a node read its disk soon after a fault, before a snapshot replaces what the fault has left there.
func (s *storm) addRestart(node chain.Word, at time.Duration) {
	spelling := pick(s.r, []string{"kill:X", "power:X"})
	if !s.allowsInStorm(spelling) {
		spelling = "kill:X"
	}
	if s.restartsSoon && oneIn(s.r, 2) && s.allowsInStorm(spelling) {
		s.add(spelling, node, min(at, s.length), s.soon())
	}
}
