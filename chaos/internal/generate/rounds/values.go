package rounds

import (
	"slices"
	"strings"
)

// Dimension is one choice of a round. Its first value is the plain one, which a short round has wherever it can.
type Dimension struct {
	Name   string
	Values []*Value
}

// Value is a part of a round.
type Value struct {
	Name string // no two values have the same
	// Steps has X for the node of the round. In a moment, FAULT stands for the value of the next dimension, and N for a number.
	Steps string

	weight int  // how often it is drawn, if coverage does not decide; low if it costs much
	spare  bool // only for a hunt without partitions, in which a round has no other way to its type of fault
	absent bool // nothing happens, so that no pair has it

	only []string // of each dimension that it names, the round must have one of these values
	not  []string

	vote                vote
	dimension, position int
}

// vote is what a value has to do with the vote of the node.
type vote int

const (
	keepsVote vote = iota
	losesVote
	isRemoved
	gainsVote
	doubtsVotes // no bare majority is sure until all nodes have been connected
	needsVote   // a node without a vote is added first
)

// The positions of the dimensions with which the code deals.
const (
	ofCluster   = 0
	ofSize      = 1
	ofNode      = 2
	ofMeanwhile = 9
	ofMessages  = 11
	ofMoment    = 12
	ofBlow      = 13
	ofEnd       = 14
)

const (
	leader      = "leader"
	newNode     = "new node"
	newLearner  = "new learner"
	withLeader  = "cut off with the leader"
	meetsLeader = "meets the old leader first"
	largeValues = "large values"
	longBacklog = "long backlog"
	leaderChain = "chain of leaders"
)

var (
	voters     = []string{"follower", leader, "just promoted"}
	nonVoters  = []string{"learner", "just demoted", "removed", newNode, newLearner}
	nonMembers = []string{"removed", newNode}

	cutsOff       = []string{"cut", "cannot send"}
	holdsMessages = []string{"cut", "cannot send", "cannot receive", "leader cut", "leader cannot receive", withLeader}
	atLeader      = []string{"leader cut", "leader cannot receive", withLeader}
	lagging       = []string{"behind", "behind the snapshot", "longer than the snapshot"}

	// After these, the others may be no majority without the leader.
	shrinks = []string{"leader removed", "down to one node"}
)

// Dimensions are in the order of their steps. All rounds of a run have the same values of the first two.
var Dimensions = []Dimension{
	{"the cluster", []*Value{
		{Name: "3 nodes", weight: 4},
		{Name: "4 nodes", weight: 1},
		{Name: "5 nodes", weight: 1},
	}},
	{"sizes", []*Value{
		{Name: "small", weight: 4, absent: true},
		{Name: largeValues, weight: 2, Steps: "throttle:all", only: lagging},
		{Name: longBacklog, weight: 1, only: []string{"behind", "longer than the snapshot"}},
	}},
	{"the node", []*Value{
		{Name: "follower", weight: 10},
		{Name: leader, weight: 8},
		{Name: "learner", weight: 2, Steps: "learner:X,serve:all", vote: losesVote},
		{Name: "just demoted", weight: 1, Steps: "learner:X", vote: losesVote},
		{Name: "just promoted", weight: 1, Steps: "learner:X,serve:all,add:X,serve:all"},
		{Name: "removed", weight: 1, Steps: "remove:X,serve:all", vote: isRemoved},
		{Name: newLearner, weight: 2, Steps: "start:new,learner:new,serve:all", vote: losesVote},
		{Name: newNode, weight: 1, Steps: "start:new", vote: losesVote},
	}},
	{"its clock", []*Value{
		{Name: "right clock", weight: 9, absent: true},
		{Name: "fast clock", weight: 1, Steps: "fast:X"},
	}},
	{"its snapshot", []*Value{
		{Name: "any snapshot", weight: 8, absent: true},
		{Name: "log ends at its snapshot", weight: 2, Steps: "fill:X,compact:X,compacted:X", not: nonMembers},
		{Name: "snapshot is due", weight: 1, Steps: "fill:X", not: nonMembers},
	}},
	{"the fault", []*Value{
		{Name: "cut", weight: 10, Steps: "cut:X"},
		{Name: "kill", weight: 3, Steps: "kill:X"},
		{Name: "power cut", weight: 2, Steps: "power:X"},
		{Name: "pause", weight: 2, Steps: "pause:X"},
		{Name: "cannot send", weight: 2, Steps: "mute:X"},
		{Name: "cannot receive", weight: 2, Steps: "deaf:X", not: []string{leader}},
		{Name: "leader cut", weight: 3, Steps: "cut:a", not: slices.Concat(lagging, []string{leader})},
		{Name: "leader cannot receive", weight: 1, Steps: "deaf:a", not: slices.Concat(lagging, []string{leader, "it campaigns"}),
			only: []string{"all heals", "is needed for an election", meetsLeader, leaderChain}},
		{Name: withLeader, weight: 6, Steps: "cut:a,cut:X,link:X@a,pile:a", only: []string{newLearner}, not: lagging},
		{Name: "disk error", weight: 2, Steps: "disk-error:X", spare: true, not: []string{leader}},
		{Name: "disk delay", weight: 2, Steps: "disk-hang:X", spare: true, not: []string{leader}},
	}},
	{"its last entries", []*Value{
		{Name: "committed", weight: 10, absent: true},
		{Name: "conflicting", weight: 3, Steps: "pile:X", only: slices.Concat(cutsOff, lagging, []string{leader})},
		{Name: "uncommitted change", weight: 2, Steps: "remove:c@X", vote: doubtsVotes,
			only: slices.Concat(cutsOff, lagging, []string{leader})},
	}},
	{"its log", []*Value{
		{Name: "current", weight: 3, absent: true},
		{Name: "behind", weight: 3, Steps: "write:leader,behind:X"},
		{Name: "behind the snapshot", weight: 3, Steps: "compact:leader,far-behind:X"},
		{Name: "longer than the snapshot", weight: 3, Steps: "compact:leader,longer:X",
			only: []string{"conflicting", "snapshot is due", longBacklog}},
	}},
	{"its term", []*Value{
		{Name: "same term", weight: 6, absent: true},
		{Name: "it campaigns", weight: 4, Steps: "wait:X,campaigns:X", only: slices.Concat(holdsMessages, voters)},
		// With PreVote, only an offer to lead raises the term of a node that nobody hears.
		{Name: "newer term, by a transfer", weight: 2, Steps: "transfer:X,cut:X,write:leader,newer-term:X",
			only: []string{"cannot send", "current", "lost", "follower", "just promoted"}},
		{Name: "older term, by elections", weight: 1, not: atLeader,
			Steps: "restart:leader,serve:leader,restart:leader,serve:leader,older-term:X"},
		{Name: "older term, by transfers", weight: 2, not: atLeader,
			Steps: "serve:leader,transfer:follower,transfer:follower,serve:leader,older-term:X"},
	}},
	{"meanwhile", []*Value{
		{Name: "nothing", weight: 16, absent: true},
		{Name: "transfer to it", weight: 3, Steps: "transfer:X"},
		{Name: "it is added", weight: 5, Steps: "add:X,serve:leader", only: nonVoters, not: atLeader, vote: gainsVote},
		{Name: "it is demoted", weight: 1, Steps: "learner:X", only: voters, vote: losesVote},
		{Name: "it is removed", weight: 2, Steps: "remove:X", not: nonMembers, vote: isRemoved},
		{Name: "transfer during its promotion", weight: 1, Steps: "add:X,transfer:X", only: nonVoters, vote: gainsVote},
		{Name: "transfer during its demotion", weight: 1, Steps: "learner:X,transfer:X", only: voters, vote: losesVote},
		{Name: "transfer during its removal", weight: 2, Steps: "remove:X,transfer:X", only: voters, vote: isRemoved},
		{Name: "another is added", weight: 1, Steps: "start:new,add:new,serve:leader", only: voters, not: atLeader},
		{Name: "leader removed", weight: 2, Steps: "remove:leader"},
		{Name: "down to one node", weight: 1, Steps: "serve:leader,remove:X,serve:leader,remove:follower,serve:leader",
			only: slices.Concat(voters, []string{"3 nodes"}), not: atLeader, vote: isRemoved},
	}},
	{"after that", []*Value{
		{Name: "nothing more", weight: 6, absent: true},
		{Name: "a later snapshot", weight: 1, Steps: "compact:leader,far-behind:X", only: lagging},
	}},
	{"held messages", []*Value{
		{Name: "none held", weight: 1, absent: true, not: holdsMessages},
		{Name: "delivered", weight: 1, only: holdsMessages},
		{Name: "lost", weight: 1, Steps: "lose:all", only: holdsMessages},
	}},
	{"the moment", []*Value{
		{Name: "no moment", weight: 14, absent: true, only: []string{"no second fault"}},
		{Name: "in a snapshot's transfer", weight: 5, Steps: "FAULT:X@receive-N", only: []string{"behind the snapshot", largeValues},
			not: []string{"delivered"}}, // their bytes would pass for the snapshot
	}},
	{"the fault at the moment", []*Value{
		{Name: "no second fault", weight: 1, absent: true, only: []string{"no moment"}},
		{Name: "killed then", weight: 3, Steps: "kill"},
		{Name: "power cut then", weight: 3, Steps: "power"},
		{Name: "cut then", weight: 2, Steps: "cut"},
	}},
	{"the end", []*Value{
		{Name: "all heals", weight: 5},
		{Name: "stays faulty", weight: 3, Steps: "serve:all"},
		{Name: "a bare majority serves", weight: 1, Steps: "serve:all,need:leader"},
		{Name: meetsLeader, weight: 3, Steps: "link:X@a,read:all", only: []string{"leader cut", "leader cannot receive"}},
		{Name: "is needed", weight: 3, Steps: "need:X", vote: needsVote},
		{Name: "is needed for an election", weight: 5, Steps: "cut:leader,need:X", not: shrinks, vote: needsVote},
		{Name: "leads", weight: 3, Steps: "lead:X,lead:X", not: shrinks, vote: needsVote},
		{Name: "restarts", weight: 2, Steps: "need:X,cut:leader,restart:X,heal:followers,serve:all", not: shrinks, vote: needsVote},
		{Name: "loses power", weight: 1, Steps: "need:X,cut:leader,power:X,heal:followers,serve:all", not: shrinks, vote: needsVote},
		{Name: leaderChain, weight: 3, not: shrinks, vote: needsVote},
	}},
}

// These steps come before a value that needs the vote of the node, if there is a doubt, or if the node has none.
const (
	endsDoubt = "heal:all,serve:all"
	addsNode  = endsDoubt + ",add:X,serve:all"
)

// A drawn leader of a chain has one of the lengths, and at most one word of each group.
var (
	reignLengths   = []string{"write", "write", "serve", "elected", "elected", "append", "commit", "probe", "snapshot"}
	reignAdditions = [][]string{
		{"pile"},
		{"kill", "pause"},
		{"restart", "power"},
		{"remove", "remove", "late-request", "late-reply"},
	}
)

var named = map[string]*Value{}

func init() {
	for d, dimension := range Dimensions {
		for position, v := range dimension.Values {
			v.dimension = d
			v.position = position
			named[v.Name] = v
		}
	}
}

// allows reports whether the constraints of v let a round have the other value too.
func (v *Value) allows(other *Value) bool {
	restricts := slices.ContainsFunc(v.only, func(name string) bool { return named[name].dimension == other.dimension })
	return !slices.Contains(v.not, other.Name) && (!restricts || slices.Contains(v.only, other.Name))
}

// needsSnapshots reports whether the steps wait until a status shows a snapshot.
func (v *Value) needsSnapshots() bool {
	return !v.absent && (strings.Contains(v.Name, "snapshot") || strings.Contains(v.Steps, "compact:"))
}
