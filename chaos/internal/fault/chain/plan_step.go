package chain

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Step is an item of a plan that does one thing to one node. It is written WORD:NODE, as in cut:b. A fault can wait for a moment, as in
// kill:b@vote-2, and a command or a link can go to another node than the leader, as in remove:c@a.
// The word may also be a fault type, with parameters as in delay:b+delay=80ms. If a word such as pause is both, the action wins.
type Step struct {
	Does, Node Word
	At         Word   // a moment or a node; may be empty
	Nth        int    // the number after the moment; zero if there is none
	Params     string // NAME=VALUE, separated by spaces
	Timing
}

// Step parses the item as a step. It returns false if the item is a reign.
func (i Item) Step() (Step, bool) {
	does, rest, isStep := strings.Cut(string(i[0]), ":")
	if !isStep {
		return Step{}, false
	}

	rest, params, _ := strings.Cut(rest, "+")
	node, at, _ := strings.Cut(rest, "@")
	step := Step{Does: Word(does), Node: Word(node), At: Word(at)}
	step.readParams(params)
	if step.Does == Kill && step.Params != "" { // only the fault type has parameters
		step.Does = "crash"
	}
	dash := strings.LastIndex(at, "-")
	if nth, err := strconv.Atoi(at[dash+1:]); err == nil && dash > 0 && nth > 0 {
		step.At = Word(at[:dash])
		step.Nth = nth
	}
	return step, true
}

// NamesType reports whether the step names a fault type rather than one of Steps. Only package fault can then validate it.
func (s Step) NamesType() bool {
	isWritten := !Item{"", TheShared, TheRest}.Has(s.Node)
	return isWritten && !explains(Steps, s.Does)
}

// peer returns the name after the @ of a command or a link, or else the leader's.
func (s Step) peer() Word { return cmp.Or(s.At, TheLeader) }

// AtDisk reports whether the fault of the step waits for a disk call.
func (s Step) AtDisk() bool { return s.Nth > 0 && s.At != Receive }

// AwaitsDue reports whether the fault waits for a disk call of whatever work the earlier steps have left to the node, such as a start or
// an election.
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
	all := slices.Concat(Item{s.Does}.among(Steps), Item{s.At}.among(Moments), s.timings())
	if s.Does == Transfer && s.Node != AFollower {
		all[0].Needs |= Successors
	}
	return all
}
