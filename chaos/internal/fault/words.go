package fault

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/suggest"
)

type params = map[string]string

// faultOfWord has the fault for each word of a plan that disturbs the cluster.
var faultOfWord = map[chain.Word]Fault{
	chain.Bare: {Kind: Partition},
	chain.Cut:  {Kind: Partition},
	chain.Deaf: {Kind: OneWay, Params: params{"direction": "in"}},
	chain.Mute: {Kind: OneWay, Params: params{"direction": "out"}},

	chain.Kill:      {Kind: Crash},
	chain.Restart:   {Kind: Crash},
	chain.Rename:    {Kind: Crash, Params: params{"after": "rename", "within": "4s"}},
	chain.Interrupt: {Kind: Crash, Params: params{"after": "fsync", "within": "4s"}},
	chain.Pause:     {Kind: Pause},
	chain.Fast:      {Kind: ClockRate, Params: params{"rate": "4"}},

	chain.Power: {Kind: PowerCut},
	chain.Tear:  {Kind: PowerCut, Params: params{"before": "fsync", "keep": "some", "within": "4s"}},
	chain.Fail:  {Kind: DiskError},
	chain.Hang:  {Kind: DiskHang},

	chain.Transfer:    {Kind: Transfer},
	chain.Start:       {Kind: Replace},
	chain.Add:         {Kind: Leave},
	chain.Learner:     {Kind: Leave},
	chain.Expel:       {Kind: Leave},
	chain.Remove:      {Kind: Leave},
	chain.RemoveTwo:   {Kind: Leave},
	chain.RemoveEarly: {Kind: Leave},
	chain.Shrink:      {Kind: Leave},
}

// targetOfWord describes the nodes of a plan before a run. Any other word stands for one node throughout a round, like a name.
var targetOfWord = map[chain.Word]Target{
	chain.TheLeader: Leader,
	chain.AFollower: Follower,
	chain.Followers: Majority,
	chain.AllNodes:  All,
	chain.TheRest:   Minority,
}

// Planned returns the faults that f may inject: those in the plan of a chain, or else f itself. It is for decisions before a run.
// After a run, use a record.Timeline.
func (f Fault) Planned() (all []Fault) {
	if f.Kind != Chain {
		return []Fault{f}
	}

	for _, step := range f.Plan().Actions() {
		part, disturbs := f.faultOf(step)
		if disturbs {
			all = append(all, part)
		}
	}
	return all
}

// faultOf returns the fault of a word in the plan of f.
func (f Fault) faultOf(s chain.Step) (part Fault, disturbs bool) {
	if s.NamesType() {
		part, err := namedBy(s) // Check reports the error
		return f.passNames(part), err == nil
	}

	part, disturbs = faultOfWord[s.Does]
	part.Target = cmp.Or(targetOfWord[s.Node], Target(s.Node))
	if isOneLink := s.Timed && s.At != "" && s.Nth == 0 && !isCommand(s.Does); isOneLink && disturbs {
		part = part.with(fromParam.Name, string(s.At))
	}
	if part.Kind == Leave && f.Word("removed") == byNewNode {
		part.Kind = Replace
	}
	return f.passNames(part), disturbs
}

// passNames gives the parameter `names` of a chain to a power cut that has none.
func (f Fault) passNames(part Fault) Fault {
	if part.Kind != PowerCut || part.Params[namesParam.Name] != "" {
		return part
	}
	return part.WithNames(f.Params[namesParam.Name])
}

// namedBy returns the fault of a step that names a type.
func namedBy(s chain.Step) (Fault, error) {
	kind := Kind(s.Does)
	_, known := types[kind]

	switch {
	case !known:
		words := printedKinds()
		for _, m := range chain.Steps {
			words = append(words, string(m.Word))
		}
		hint := suggest.Hint(string(kind), words, "see "+ownname.Command()+" list")
		return Fault{}, fmt.Errorf("%q is neither an action nor a fault type; %s", kind, hint)
	case kind == Chain, kind == Idle, kind.FollowsGuide():
		return Fault{}, fmt.Errorf("%s cannot be in a plan, because the plan controls the clients", kind)
	case s.Timed && kind.needsCalm():
		return Fault{}, fmt.Errorf("%s waits for the cluster, so it cannot be timed with at=", kind)
	}
	return ParseFault(fmt.Sprintf("%s %s %s", kind, cmp.Or(targetOfWord[s.Node], Target(s.Node)), s.Params))
}

// Plan returns the items of a chain, for the lab's own use. It is empty for other faults.
func (f Fault) Plan() chain.Plan {
	if f.Kind != Chain {
		return nil
	}
	plan, _ := recentPlans.parse(f.Word("plan")) // Check reports the error
	return plan
}

// parsePlan checks the steps that name a type. If a word means the same fault, it takes its place, so that crash:b can do all that kill:b can.
func parsePlan(text string) (chain.Plan, error) {
	plan, err := chain.Parse(text)
	if err != nil {
		return nil, err
	}

	for _, item := range plan {
		step, _ := item.Step()
		if !step.NamesType() {
			continue
		}
		named, err := namedBy(step)
		if err != nil {
			return nil, fmt.Errorf("plan item %q: %w", item[0], err)
		}

		synonym, found := synonymOf(step, named)
		if found {
			copy(item, synonym)
		} else if step.AtDisk() {
			return nil, fmt.Errorf("plan item %q: only kill, power-cut, disk-error and disk-hang, without parameters, "+
				"can wait for a disk call", item[0])
		}
	}
	return plan, nil
}

func synonymOf(s chain.Step, named Fault) (_ chain.Item, found bool) {
	s.Params = ""
	for _, word := range (chain.Item{chain.Cut, chain.Deaf, chain.Mute, chain.Kill, chain.Power, chain.Fail, chain.Hang}) {
		meant := faultOfWord[word]
		differs := func(p Param) bool { return meant.Word(p.Name) != named.Word(p.Name) }
		if meant.Kind != named.Kind || slices.ContainsFunc(named.Kind.Type().Params, differs) {
			continue
		}

		s.Does = word
		plan, err := chain.Parse(s.String()) // the word may not fit this place
		if err == nil {
			return plan[0], true
		}
	}
	return nil, false
}

// isCommand reports whether the store executes the fault of a word, so that it may refuse it.
func isCommand(word chain.Word) bool {
	return slices.Contains([]Kind{Leave, Replace, Transfer}, faultOfWord[word].Kind)
}
