package fault

import "raftlab/chaos/internal/chain"

type params = map[string]string

// faultOfWord has the fault for each word of a plan that is not itself the name of one.
var faultOfWord = map[chain.Word]Fault{
	chain.Bare: {Kind: Partition},
	chain.Cut:  {Kind: Partition},
	chain.Deaf: {Kind: OneWay, Params: params{"direction": "in"}},
	chain.Mute: {Kind: OneWay},

	chain.Kill:      {Kind: Crash},
	chain.Restart:   {Kind: Crash},
	chain.Rename:    {Kind: Crash, Params: params{"after": "rename"}},
	chain.Interrupt: {Kind: Crash, Params: params{"after": "fsync"}},
	chain.Pause:     {Kind: Pause},
	chain.Fast:      {Kind: ClockRate, Params: params{"rate": "4"}},

	chain.Power: {Kind: PowerCut},
	chain.Tear:  {Kind: PowerCut, Params: params{"before": "fsync", "keep": "some"}},
	chain.Fail:  {Kind: DiskError},
	chain.Hang:  {Kind: DiskHang},

	chain.Transfer:    {Kind: Transfer},
	chain.Start:       {Kind: Replace},
	chain.Add:         {Kind: Leave},
	chain.Learner:     {Kind: Leave},
	chain.Expel:       {Kind: Leave},
	chain.Remove:      {Kind: Leave},
	chain.RemoveEarly: {Kind: Leave},
	chain.Shrink:      {Kind: Leave},
}
