package rounds

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftlab/chaos/internal/fault/chain"
)

// Round is a generated plan.
type Round struct {
	Plan chain.Plan

	values  choice
	owners  []*Value // of each item of the plan
	isShort bool

	injections []injection // only a trial of the sweep has them, and it has no values
}

// newRound writes the plan. `piece` is for a fault in a transfer, and `reigns` for a round that ends with a chain of leaders.
func newRound(values choice, piece int, reigns string) Round {
	r := Round{values: values}
	fill := strings.NewReplacer("X", nodeOf(values[ofNode]), "FAULT", values[ofBlow].Steps, "N", strconv.Itoa(piece))

	var items []string
	add := func(v *Value, steps string) {
		for item := range strings.FieldsFuncSeq(fill.Replace(steps), func(r rune) bool { return r == ',' }) {
			items = append(items, item)
			r.owners = append(r.owners, v)
		}
	}

	var preparation string
	for _, v := range values {
		switch v.vote {
		case losesVote, isRemoved:
			preparation = addsNode
		case gainsVote:
			preparation = ""
		case doubtsVotes:
			preparation = endsDoubt
		case needsVote:
			add(v, preparation)
		}

		switch {
		case v.Name == leaderChain:
			add(v, reigns)
		case v.dimension == ofBlow:
			add(v, afterBlow[v.Steps])
		default:
			add(v, v.Steps)
		}
	}

	r.Plan = mustParse(strings.Join(items, ","))
	return r
}

// afterBlow has what makes a fault at a moment matter: a cut must end the transfer.
var afterBlow = map[string]string{"cut": "lose:X"}

func nodeOf(v *Value) string {
	switch v.Name {
	case leader:
		return "a"
	case newNode, newLearner:
		return "new"
	}
	return "b"
}

func mustParse(text string) chain.Plan {
	plan, err := chain.Parse(text)
	if err != nil {
		panic(fmt.Sprintf("rounds: %s: %v", text, err))
	}
	return plan
}

// shown returns the values whose steps have all met their conditions. A round that has ended early shows none.
func (r Round) shown(executed chain.Round) choice {
	if len(executed.Met) != len(r.Plan) {
		return nil
	}

	shown := slices.Clone(r.values)
	for n, owner := range r.owners {
		if !executed.Met[n] {
			shown[owner.dimension] = nil
		}
	}
	if shown[ofMoment] == nil {
		shown[ofBlow] = nil
	}
	return shown
}
