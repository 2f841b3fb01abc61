package chain

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// Word is a part of an item of a plan.
type Word string

// An item begins with one of these words, which says when the leader is cut off.
const (
	Vote     Word = "vote"
	Elected  Word = "elected"
	Probe    Word = "probe"
	Append   Word = "append"
	Commit   Word = "commit"
	Write    Word = "write"
	Serve    Word = "serve"
	Snapshot Word = "snapshot"
)

// These words may follow.
const (
	Split  Word = "split"
	Back   Word = "back"
	Rival  Word = "rival"
	Read   Word = "read"
	Stay   Word = "stay"
	Self   Word = "self"
	Narrow Word = "narrow"

	Pile  Word = "pile"
	Kill  Word = "kill"
	Pause Word = "pause"

	Restart   Word = "restart"
	Power     Word = "power"
	Tear      Word = "tear"
	Rename    Word = "rename"
	Interrupt Word = "interrupt"

	LateRequest  Word = "late-request"
	LateSnapshot Word = "late-snapshot"
	LateReply    Word = "late-reply"
	StaleReply   Word = "stale-reply"

	Remove      Word = "remove"
	RemoveTwo   Word = "remove-two"
	RemoveEarly Word = "remove-early"
	Shrink      Word = "shrink"
)

// Need is a set of things that a plan needs from the backend and the system, beside its faults.
type Need uint

const (
	Messages   Need = 1 << iota // the delivery of single messages, which only virtual time has
	Commands                    // the system can add and remove members
	Learners                    // the system has the command learner
	NewNodes                    // the backend can start an empty node
	Successors                  // the command transfer names the next leader
)

// Meaning explains a word.
type Meaning struct {
	Word  Word
	Needs Need
	Text  string
}

// Lengths are the words with which an item begins.
var Lengths = []Meaning{
	{Vote, Messages, "the candidate is isolated before its voters' replies arrive; they arrive when the next leader has served"},
	{Elected, 0, "the leader is isolated immediately; in virtual time, before its first message"},
	{Probe, Messages, "the leader is isolated after its first requests and their replies"},
	{Append, Messages, "the leader gets a write, and is isolated after one to four exchanges of messages"},
	{Commit, Messages, "the leader is isolated as soon as it commits or acknowledges something"},
	{Write, 0, "clients read the latest writes, and the leader is isolated when it acknowledges a new one"},
	{Serve, 0, "like write, but the leader first serves 12 to 23 operations"},
	{Snapshot, 0, "like write, but the leader first takes writes until its status shows a new snapshot"},
}

// Additions are the words that may follow.
var Additions = []Meaning{
	{Split, Messages, "the election begins with two candidates in one term"},
	{Back, 0, "the round counts only if this leader is a node that was isolated during the previous item"},
	{Rival, Messages, "the round counts only if a node that returns asks for votes in the term of the previous leader"},
	{Read, 0, "the round counts only if a client reads at the deposed leader, after the new leader has acknowledged a write"},
	{Stay, 0, "the leader is not isolated, and the next item has the same majority"},
	{Self, 0, "the leader itself is the shared node, and its followers are isolated"},
	{Narrow, Messages, "the new leader loses a voter at once, which hears nothing from it, and joins the nodes that are isolated"},
	{Pile, 0, "clients write to the leader after it is isolated, and wait long for the answers; its log gets uncommitted entries"},
	{Kill, 0, "the nodes that are isolated are also killed, and start when a majority needs them"},
	{Pause, 0, "the nodes that are isolated are also paused, and resume when the next leader has served"},
	{Restart, 0, "the shared node is killed and restarts"},
	{Power, 0, "the shared node loses power; if the leader has served already, clients are writing at that moment"},
	{Tear, 0, "the shared node loses power before an fsync, and keeps some sectors of the write"},
	{Rename, 0, "the shared node is killed after it renames a file during a snapshot; each round takes the next rename"},
	{Interrupt, Messages, "the shared node is behind the leader's snapshot, and is killed at one of its next fsyncs"},
	{LateRequest, Messages, "a request to the shared node is delayed until newer ones have arrived, or else until the next term"},
	{LateSnapshot, Messages, "the shared node is behind the leader's snapshot, and the first large request to it arrives late"},
	{LateReply, Messages, "the last replies of the shared node arrive when the next leader has served"},
	{StaleReply, Messages, "the last replies of the shared node arrive when the leader is elected again"},
	{Remove, Commands, "the leader is asked to remove a node after it is isolated"},
	{RemoveTwo, Commands, "the leader is asked to remove two nodes after it is isolated"},
	{RemoveEarly, Messages | Commands, "the leader is asked to remove a node before its first message"},
	{Shrink, Commands, "the leader removes a node that is isolated, and commits this change"},
}

// Item is what happens under one leader: a length, and any additions. Or it has one word, which is the text of a Step.
type Item []Word

// Has reports whether the item has one of the words.
func (i Item) Has(words ...Word) bool {
	return slices.ContainsFunc(i, func(w Word) bool { return slices.Contains(words, w) })
}

// CutsOffLeader is false if the leader belongs to the next majority.
func (i Item) CutsOffLeader() bool { return !i.Has(Stay, Self) }

// Plan is one round of a chain. Before and after each round, all nodes are connected and catch up.
type Plan []Item

const itemsMax = 1000

// Parse reads a plan such as write+kill,elected+restart,serve, or cut:b,compact:leader,need:b.
func Parse(text string) (Plan, error) {
	var plan Plan
	for part := range strings.SplitSeq(text, ",") {
		item, err := parseItem(part)
		if err != nil {
			return nil, fmt.Errorf("plan item %q: %w", part, err)
		}
		plan = append(plan, item)
	}

	if len(plan) > itemsMax {
		return nil, fmt.Errorf("the plan has %d items, and the limit is %d; repeat a shorter one with rounds=N", len(plan), itemsMax)
	}
	if plan[0].Has(Vote, Split, Back, Rival) {
		return nil, errors.New("a plan's first item is for the current leader, so it cannot have vote, split, back or rival")
	}
	return plan, plan.checkOrder()
}

func parseItem(text string) (item Item, _ error) {
	whole := Item{Word(text)}
	if step, ok := whole.Step(); ok {
		return whole, step.check()
	}

	isText := func(m Meaning) bool { return m.Word == Word(text) }
	if slices.ContainsFunc(Steps, isText) && !slices.ContainsFunc(slices.Concat(Lengths, Additions), isText) {
		return nil, fmt.Errorf("this action needs a node, as in %s:b", text)
	}

	allowed := Lengths
	for word := range strings.SplitSeq(text, "+") {
		if err := checkWord(word, allowed); err != nil {
			return nil, err
		}
		item = append(item, Word(word))
		allowed = Additions
	}
	return item, item.check()
}

func checkWord(word string, allowed []Meaning) error {
	if slices.ContainsFunc(allowed, func(m Meaning) bool { return m.Word == Word(word) }) {
		return nil
	}

	var names []string
	for _, m := range allowed {
		names = append(names, string(m.Word))
	}
	return fmt.Errorf("%q is not allowed here; %s", word, suggest.Hint(word, names, "use "+strings.Join(names, ", ")))
}

// alternatives are sets of words of which an item can have only one.
var alternatives = [][]Word{
	{Kill, Pause, Stay},
	{Restart, Power, Tear, Rename, Interrupt},
	{LateReply, StaleReply},
	{Remove, RemoveTwo},
}

// atFollower are the words for which the shared node must be a follower, or the leader must be cut off.
var atFollower = []Word{Stay, Narrow, Pile, Interrupt, LateRequest, LateSnapshot, LateReply, StaleReply, Remove, RemoveTwo, RemoveEarly}

func (i Item) check() error {
	for _, set := range alternatives {
		found := slices.DeleteFunc(slices.Clone(i), func(w Word) bool { return !slices.Contains(set, w) })
		if len(found) > 1 {
			return fmt.Errorf("%s and %s are mutually exclusive", found[0], found[1])
		}
	}

	for _, word := range atFollower {
		if i.Has(Self) && i.Has(word) {
			return fmt.Errorf("%s and %s are mutually exclusive", Self, word)
		}
	}
	return nil
}

func (p Plan) String() string {
	var text strings.Builder
	for _, item := range p {
		separator := ","
		for _, word := range item {
			text.WriteString(separator + string(word))
			separator = "+"
		}
	}
	return strings.TrimPrefix(text.String(), ",")
}

// Meanings explains the words of the item.
func (i Item) Meanings() []Meaning {
	if step, ok := i.Step(); ok {
		return step.meanings()
	}
	return sets.Filter(slices.Concat(Lengths, Additions), func(m Meaning) bool { return i.Has(m.Word) })
}

// Needs reports whether the plan needs one of these things.
func (p Plan) Needs(some Need) bool { return p.AllNeeds()&some != 0 }

// AllNeeds returns what the plan needs.
func (p Plan) AllNeeds() (all Need) {
	for _, item := range p {
		for _, m := range item.Meanings() {
			all |= m.Needs
		}
	}
	return all
}

// HasSteps reports whether an item is a Step.
func (p Plan) HasSteps() bool {
	return slices.ContainsFunc(p, func(item Item) bool {
		_, isStep := item.Step()
		return isStep
	})
}

// Newcomers returns how many empty nodes a round needs at most.
func (p Plan) Newcomers(replacesRemoved bool) (nodes int) {
	if p.Needs(NewNodes) {
		nodes++
	}
	nodes += len(sets.Filter(p.Actions(), func(s Step) bool { return s.Does == Replace }))
	if !replacesRemoved {
		return nodes
	}

	for _, item := range p {
		step, _ := item.Step()
		for _, word := range slices.Concat(item, Item{step.Does}) {
			nodes += removalsOf[word]
		}
	}
	return nodes
}

var removalsOf = map[Word]int{Remove: 1, RemoveTwo: 2, RemoveEarly: 1, Shrink: 1}

// The words of a reign mean one of these nodes.
const (
	TheShared Word = "shared"
	TheRest   Word = "rest" // those outside of the majority
)

// Actions returns each word of the plan with its node, and the cuts that the chain makes for it.
func (p Plan) Actions() (all []Step) {
	for _, item := range p {
		step, isStep := item.Step()
		if isStep {
			all = append(all, step)
			if (Item{Depend, Lead, Calm}).Has(step.Does) || step.At == Vote {
				all = append(all, Step{Does: Cut, Node: TheRest})
			}
			continue
		}

		all = append(all, Step{Does: Bare, Node: TheRest})
		for _, word := range item[1:] {
			node := TheShared
			if word == Kill || word == Pause {
				node = TheRest
			}
			all = append(all, Step{Does: word, Node: node})
		}
	}
	return all
}
