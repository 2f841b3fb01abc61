package chain

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// Item is one element of a plan. A reign has a length and any additions, as in write+kill. A step has one word, which is its whole text,
// as in cut:b. The type also serves as a set of words.
type Item []Word

// Has reports whether the item has one of the words.
func (i Item) Has(words ...Word) bool {
	for _, word := range words {
		if slices.Contains(i, word) {
			return true
		}
	}
	return false
}

// CutsOffLeader reports whether a reign ends with the isolation of its leader. It doesn't if the leader belongs to the next majority.
func (i Item) CutsOffLeader() bool { return !i.Has(Stay, Self) }

// Plan is what a chain does in one round. It is a value: no method changes it.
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

	if explains(Steps, Word(text)) && len(whole.Meanings()) == 0 {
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

// checkWord returns an error with a suggestion unless the table has the word.
func checkWord(word string, allowed []Meaning) error {
	if explains(allowed, Word(word)) {
		return nil
	}

	var names []string
	for _, m := range allowed {
		names = append(names, string(m.Word))
	}
	return fmt.Errorf("%q is not allowed here; %s", word, suggest.Hint(word, names, "use "+strings.Join(names, ", ")))
}

// explains reports whether the table has a row for the word.
func explains(table []Meaning, word Word) bool {
	return slices.ContainsFunc(table, func(m Meaning) bool { return m.Word == word })
}

// alternatives are sets of words of which an item can have only one.
var alternatives = [][]Word{
	{Kill, Pause, Stay},
	{Restart, Power, Tear, Rename, Interrupt},
	{LateReply, StaleReply},
	{Remove, RemoveTwo},
}

// atFollower are the additions that exclude Self, because the shared node must be a follower, or the leader must be isolated.
var atFollower = []Word{Stay, Narrow, Pile, Interrupt, LateRequest, LateSnapshot, LateReply, StaleReply, Remove, RemoveTwo, RemoveEarly}

func (i Item) check() error {
	for _, set := range alternatives {
		if found := sets.Intersect(i, set); len(found) > 1 {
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

// Clone returns a plan that shares nothing with p.
func (p Plan) Clone() Plan {
	clone := slices.Clone(p)
	for n, item := range clone {
		clone[n] = slices.Clone(item)
	}
	return clone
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
	return append(i.among(Lengths), i.among(Additions)...)
}

// among returns the rows of a table that explain these words.
func (i Item) among(table []Meaning) []Meaning {
	return sets.Filter(table, func(m Meaning) bool { return i.Has(m.Word) })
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

// action returns the nth item as a step, which is the zero value for a reign.
func (p Plan) action(n int) Step {
	step, _ := p[n].Step()
	return step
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
	for _, action := range p.Actions() {
		if action.Does == Replace {
			nodes++
		} else if replacesRemoved {
			nodes += removalsOf[action.Does]
		}
	}
	return nodes
}

// removalsOf says how many nodes a word removes.
var removalsOf = map[Word]int{Remove: 1, RemoveTwo: 2, RemoveEarly: 1, Shrink: 1}

// Actions returns all that the plan may do, for decisions before a run: each word with its node, and the partitions that it implies.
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
