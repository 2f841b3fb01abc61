package rounds

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/sets"
)

// This file writes the plans of the sweep. X is the victim. MINORITY cuts off as many followers as a majority can spare.

// phase is a piece of work for which a node changes its files.
type phase struct {
	name    string
	victims []string
	setups  []string // the first one that the cluster allows makes the work due
	moment  chain.Word
	code    code

	// lags means that the victim catches up in the phase, so that it holds no write that the other nodes lack.
	lags bool
}

// code is the part of a store that a phase runs. Equal calls in one part are probably the same lines.
type code int

const (
	appending  code = iota + 1
	keepingLog      // beyond plain appends
	voting
	snapshotting
	installing
	starting
)

var (
	leaderOrFollower = []string{"a", "b"}
	onlyLeader       = []string{"a"}
	onlyFollower     = []string{"b"}
)

// returns keeps the messages that wait at the cut from doing the work of the phase.
const returns = ",lose:all,MINORITY"

var phases = []*phase{
	{name: "append", code: appending, victims: leaderOrFollower, moment: chain.Call, setups: []string{"MINORITY"}},
	{name: "log rotation", code: keepingLog, victims: leaderOrFollower, moment: chain.Rare, setups: []string{"MINORITY"}},
	{name: "vote", code: voting, victims: onlyFollower, moment: chain.Call, setups: []string{"cut:a"}},

	{name: "catch-up", code: keepingLog, victims: onlyFollower, moment: chain.Call, lags: true,
		setups: []string{"cut:X,serve:leader" + returns}},
	{name: "truncation", code: keepingLog, victims: onlyLeader, moment: chain.Call, lags: true,
		setups: []string{"cut:X,pile:X,serve:leader" + returns}},

	{name: "snapshot", code: snapshotting, victims: leaderOrFollower, moment: chain.Rare,
		setups: []string{"MINORITY,write:leader,fill:X"}},
	{name: "install", code: installing, victims: onlyFollower, moment: chain.Call, lags: true,
		setups: []string{"cut:X,compact:leader,far-behind:X" + returns}},
	{name: "install over a conflict", code: installing, victims: onlyLeader, moment: chain.Call, lags: true,
		setups: []string{"fill:X,cut:X,pile:X,compact:leader,longer:X" + returns}},

	// The leader has no majority, so the change waits for the victim.
	{name: "change of members", code: keepingLog, victims: onlyFollower, moment: chain.Call, lags: true,
		setups: []string{"cut:X,MINORITY,remove:c", "cut:X,MINORITY,learner:c"}},
	// The start finds a write that only the page cache has.
	{name: "recovery", code: starting, victims: leaderOrFollower, moment: chain.Call, setups: []string{"MINORITY,kill:X@call-1"}},
}

func (p *phase) needsSnapshots() bool { return p.code == snapshotting || p.code == installing }

// repair is the start after the fault of another phase, so it has no trials of its own. The kill is for a node that has survived.
var repair = &phase{name: "recovery from another fault", code: starting, moment: chain.Call, setups: []string{"kill:X"}}

// faults are tried at each call. Only an fsync can hang.
var faults = []chain.Word{chain.Kill, chain.Power, chain.Fail, chain.Hang}

// script writes plans for a cluster of one size.
type script struct {
	Cluster
	nodes int
}

// expand returns the items of some steps. It leaves out the cuts of a minority if the hunt has no partitions.
func (s script) expand(steps, victim string) []string {
	minority := ""
	if s.Allows(mustParse("cut:b")) {
		minority = strings.Repeat("cut:follower,", (s.nodes-1)/2)
	}

	text := strings.NewReplacer("X", victim, "MINORITY", minority).Replace(steps)
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

func (s script) allows(steps string) bool {
	items := s.expand(steps, "b")
	return len(items) == 0 || s.Allows(mustParse(strings.Join(items, ",")))
}

// first returns the first of the alternatives that the cluster allows, or an empty string.
func (s script) first(alternatives ...string) string {
	return cmp.Or(sets.Filter(alternatives, s.allows)...)
}

// newcomers returns how many empty nodes some steps need.
func (s script) newcomers(steps string) int {
	return mustParse(strings.Join(s.expand(steps+",serve:X", "b"), ",")).Newcomers(!s.Rejoins)
}

func (a aim) step() string { return fmt.Sprintf("%s:X@%s-%d", a.fault, a.phase.moment, a.nth) }

// afterHang mostly cuts the power, which shows what the node has promised too early. Otherwise the fsync returns late: after an
// election timeout, or after a new leader has taken a snapshot.
func (s script) afterHang(random *rand.Rand, p *phase) string {
	const wait = "wait:X"
	others := ""
	for _, letter := range "acde"[:s.nodes-1] {
		others += fmt.Sprintf(",heal:%c", letter)
	}

	switch draw := random.IntN(8); {
	case draw == 0 && p.needsSnapshots() && slices.Equal(p.victims, onlyFollower):
		return s.first(wait+others+",restart:leader,compact:leader", wait)
	case draw <= 1:
		return wait
	}
	return s.first("power:X", "kill:X", wait)
}

// witness shows the damage. The victim serves with a bare majority, and loses its page cache. It then meets only the other nodes,
// which lack the latest writes, and so it must lead them.
//
// The first majority either has the nodes that have missed the phase, which shows a lost write. Or it keeps the leader, which
// remembers what the victim has acknowledged.
func (s script) witness(random *rand.Rand, p *phase) string {
	others := s.first("lose:all,calm:X", "heal:all,serve:all")
	first := others
	if isUsual := random.IntN(4) > 0; isUsual == p.lags {
		first = s.first("need:X", others)
	}
	return first + "," + s.first("power:X", "kill:X") + "," + others
}

// teaching lets a new node get its state from the victim, and lead with it.
const teaching = "start:new,add:new,serve:all,lead:new"
