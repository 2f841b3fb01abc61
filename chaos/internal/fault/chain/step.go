package chain

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftlab/internal/sets"
)

// Step is an item of a plan that does one thing to one node. It is written WORD:NODE, as in cut:b. A fault can wait for a moment, as in
// kill:b@vote-2, and a command or a link can go to another node than the leader, as in remove:c@a.
// The word may also be a type of fault, with parameters as in delay:b+delay=80ms.
type Step struct {
	Does, Node Word
	At         Word   // a moment or a node; may be empty
	Nth        int    // of the moment
	Params     string // NAME=VALUE, separated by spaces
	Timing
}

// Steps have these words, and some of those of a reign.
const (
	Cut      Word = "cut"
	Deaf     Word = "deaf"
	Mute     Word = "mute"
	Link     Word = "link"
	Fast     Word = "fast"
	Throttle Word = "throttle"
	Fail     Word = "fail"
	Hang     Word = "hang"
	Lose     Word = "lose"
	Heal     Word = "heal"

	Load    Word = "load"
	Fill    Word = "fill"
	Compact Word = "compact"
	Wait    Word = "wait"

	Start    Word = "start"
	Add      Word = "add"
	Learner  Word = "learner"
	Transfer Word = "transfer"

	Depend Word = "need"
	Lead   Word = "lead"
	Calm   Word = "calm"

	Behind    Word = "behind"
	FarBehind Word = "far-behind"
	Longer    Word = "longer"
	Compacted Word = "compacted"
	OlderTerm Word = "older-term"
	NewerTerm Word = "newer-term"
	Campaigns Word = "campaigns"
)

// Only records have these words.
const (
	Bare     Word = "bare"    // the partition that leaves a reign its bare majority
	Expel    Word = "expel"   // the step remove
	Replace  Word = "replace" // at the end of a round
	Injected Word = "fault"   // a step that names a type
	Spared   Word = "spared"  // a fault has waited in vain for its disk call
)

// Steps are the words with which a step begins.
var Steps = []Meaning{
	{Cut, 0, "the node is isolated from all other nodes"},
	{Deaf, 0, "the node can send, but not receive"},
	{Mute, 0, "the node can receive, but not send"},
	{Link, 0, "the node and the leader reach each other despite their partitions, until one of them is isolated again; link:b@c connects b with c"},
	{Kill, 0, "the node is killed"},
	{Power, 0, "the node loses power"},
	{Pause, 0, "the node is paused"},
	{Restart, 0, "the node is killed and restarted"},
	{Fast, Messages, "the node's clocks run four times as fast, until the end of the round"},
	{Fail, Messages, "a write or fsync on the node returns EIO; needs a moment, as in fail:b@vote-1"},
	{Hang, Messages, "the node's fsyncs block; needs a moment, as in hang:b@vote-1"},
	{Throttle, Messages, "each connection buffers only 16 KiB, until the end of the last round; only as throttle:all"},
	{Lose, Messages, "the node's messages that a partition holds back are dropped, in both directions; without lose, they arrive at the heal"},
	{Heal, 0, "all faults on the node heal, except a fast clock"},

	{Write, 0, "the lab waits until the healthy nodes have a leader; then all clients but five send a write to the node"},
	{Pile, 0, "all clients but five send a write to a node that cannot commit, and wait long for the answers; its log gets uncommitted entries"},
	{Read, 0, "a client reads the latest write at the node"},
	{Load, 0, "with at=, clients send operations to the node, and read each acknowledged write at once at another node"},
	{Fill, 0, "clients write until the next snapshot is nearly due; does nothing if the store has a snapshot command"},
	{Compact, 0, "clients write until the node shows a new snapshot"},
	{Wait, 0, "the lab waits until the node begins an election, or for as long as one takes"},

	{Start, Commands | NewNodes, "an empty node starts; only as start:new"},
	{Add, Commands, "the leader is asked to make the node a voter"},
	{Learner, Commands | Learners, "the leader is asked to make the node a learner"},
	{Remove, Commands, "the leader is asked to remove the node, whose process keeps running"},
	{Transfer, 0, "the leader is asked to transfer leadership to the node"},

	{Serve, 0, "the healthy nodes must make progress, and clients then read at the node"},
	{Depend, 0, "the node is healed, and followers are isolated until the majority needs it; this majority must make progress"},
	{Lead, 0, "like need; then the node is connected only to the voters that were isolated, whose logs are older, so it must become their leader; " +
		"a second lead connects it to the other voters"},
	{Calm, 0, "all faults end, but only a bare majority is connected, and must make progress; it has the node, and preferably others that had a fault"},

	{Behind, 0, "the round counts only if the node has applied less than the leader"},
	{FarBehind, 0, "the round counts only if the node's applied index is below that of the leader's snapshot"},
	{Longer, 0, "the round counts only if the node is far-behind, but its log goes beyond the leader's snapshot; " +
		"if the status has no last_index, the lab estimates the log's length from the uncommitted writes"},
	{Compacted, 0, "the round counts only if the node's log ends at its own snapshot"},
	{OlderTerm, 0, "the round counts only if the node has an older term than the leader"},
	{NewerTerm, 0, "the round counts only if the node has a newer term than the leader"},
	{Campaigns, 0, "the round counts only if the node has a newer term than the leader, or is a candidate"},
}

// A step names its node by one of these words.
const (
	TheLeader  Word = "leader"
	AFollower  Word = "follower"
	TheNewNode Word = "new"
	TheFormer  Word = "former"
	Followers  Word = "followers"
	AllNodes   Word = "all"
)

// letters name the voters at the start of a round, and first their leader.
var letters = []Word{"a", "b", "c", "d", "e"}

// Targets are the words for nodes.
var Targets = []Meaning{
	{"a", 0, "the leader at the start of the round"},
	{"b", 0, "its first follower, in a random order"},
	{"c", 0, "its second follower"},
	{"d", 0, "its third follower"},
	{"e", 0, "its fourth follower"},
	{TheLeader, 0, "the current or most recent leader"},
	{AFollower, 0, "a healthy voter other than the leader; if there are several, the last of a to e"},
	{TheFormer, 0, "a former leader: the node that a timed action last hit as `leader`, with a fault or a membership change"},
	{TheNewNode, 0, "the node that start:new has started"},
	{AllNodes, 0, "all nodes; only with a fault type, kill, power, restart, fast, throttle, lose, heal, load, read and serve"},
	{Followers, 0, "like all, but without the most recent leader"},
}

// A fault can wait for one of these moments, or for Vote or Snapshot.
const (
	CatchUp Word = "catch-up"
	Receive Word = "receive"
	Call    Word = "call"
	Rare    Word = "rare"
)

// Moments are what a step brings about, to inject its fault in the middle of it.
var Moments = []Meaning{
	{Vote, Messages, "the lab heals the node, and isolates the leader to force an election; the fault comes at the Nth disk call of the node"},
	{Snapshot, Messages, "the lab heals the node, and makes it take a snapshot; the fault comes at the Nth disk call, " +
		"counted from the first call that ordinary writes do not make"},
	{CatchUp, Messages, "the lab heals the node, which then truncates its log, installs a snapshot or appends entries; the fault comes at the Nth disk call"},
	{Receive, Messages, "the lab heals the node; the fault comes when it has received N times 48 KiB, and has not caught up yet"},
	{Call, Messages, "the fault comes at the Nth call from now with which the node changes a file; " +
		"without at=, the actions before it decide what the node does"},
	{Rare, Messages, "like call, but does not count the calls that the node keeps repeating, such as the appends to its log"},
}

var (
	several      = Item{AllNodes, Followers}
	commandSteps = Item{Add, Learner, Remove, Transfer}
	stepsAtDisk  = Item{Kill, Power, Fail, Hang}
	stepsInData  = Item{Kill, Power, Pause, Cut}
	stepsAtAll   = Item{Kill, Power, Restart, Fast, Throttle, Lose, Heal, Load, Read, Serve}
)

// Step returns false if the item is a reign.
func (i Item) Step() (Step, bool) {
	does, rest, isStep := strings.Cut(string(i[0]), ":")
	if !isStep {
		return Step{}, false
	}

	rest, params, _ := strings.Cut(rest, "+")
	node, at, _ := strings.Cut(rest, "@")
	step := Step{Does: Word(does), Node: Word(node), At: Word(at)}
	step.readParams(params)
	if step.Does == Kill && step.Params != "" { // only the type of faults has parameters
		step.Does = "crash"
	}
	dash := strings.LastIndex(at, "-")
	if nth, err := strconv.Atoi(at[dash+1:]); err == nil && dash > 0 && nth > 0 {
		step.At = Word(at[:dash])
		step.Nth = nth
	}
	return step, true
}

// NamesType reports whether the word is none of a plan. Only package fault can then check the step.
func (s Step) NamesType() bool {
	isWritten := !Item{"", TheShared, TheRest}.Has(s.Node)
	return isWritten && !slices.ContainsFunc(Steps, func(m Meaning) bool { return m.Word == s.Does })
}

// AtDisk reports whether the fault of the step waits for a disk call.
func (s Step) AtDisk() bool { return s.Nth > 0 && s.At != Receive }

// AwaitsDue reports whether the fault waits for a disk call of what the steps before it have made due, such as a start or an election.
func (s Step) AwaitsDue() bool { return !s.Timed && s.Nth > 0 && timedCalls.Has(s.At) }

func (s Step) check() error {
	if err := checkWord(string(s.Node), Targets); err != nil {
		return fmt.Errorf("%w (a is the first leader, and b to e are its followers)", err)
	}
	if err := s.checkTiming(); err != nil {
		return err
	}

	mayNamePeer := commandSteps.Has(s.Does) || s.Does == Link || s.Timed && cutWords.Has(s.Does)
	switch {
	case s.Params != "" && !s.NamesType():
		return fmt.Errorf("%s has no parameters", s.Does)
	case several.Has(s.Node) && !stepsAtAll.Has(s.Does) && !s.NamesType():
		return fmt.Errorf("%s is for one node, not for %s", s.Does, s.Node)
	case s.Does == Start && s.Node != TheNewNode:
		return errors.New("only an empty node can start: write start:new, or heal a node that was killed")
	case s.Does == Throttle && s.Node != AllNodes:
		return errors.New("all nodes have the same buffers: write throttle:all")
	case s.At == "" && s.Does != Fail && s.Does != Hang:
		return nil
	case mayNamePeer && s.Nth == 0 && !several.Has(s.At):
		return checkWord(string(s.At), Targets)
	}
	return s.checkMoment()
}

func (s Step) checkMoment() error {
	if s.Nth == 0 || several.Has(s.Node) {
		return errors.New("a fault at a moment needs one node, the moment and a number from 1, as in kill:b@vote-2")
	}
	if err := checkWord(string(s.At), Moments); err != nil {
		return err
	}

	possible := stepsAtDisk
	if s.At == Receive {
		possible = stepsInData
	}
	if !possible.Has(s.Does) && !s.NamesType() {
		return fmt.Errorf("%s cannot wait for the moment %s; use one of %v", s.Does, s.At, possible)
	}
	return nil
}

func (s Step) meanings() []Meaning {
	is := func(word Word) func(Meaning) bool {
		return func(m Meaning) bool { return m.Word == word }
	}

	all := slices.Concat(sets.Filter(Steps, is(s.Does)), sets.Filter(Moments, is(s.At)), s.timings())
	if s.Does == Transfer && s.Node != AFollower {
		all[0].Needs |= Successors
	}
	return all
}
