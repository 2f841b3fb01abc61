package swarm

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
)

// This file says what a fault does to its nodes, as far as the search must know it.

// hard reports whether the fault takes its nodes out of the cluster at once.
func hard(kind fault.Kind) bool {
	return slices.Contains([]fault.Kind{fault.Crash, fault.PowerCut, fault.Pause, fault.Partition, fault.OneWay}, kind)
}

// kills reports whether the fault ends processes, and starts them again.
func kills(kind fault.Kind) bool { return kind.Type().Impact.Nodes == fault.Ended }

// slows reports whether a fault leaves its nodes running and connected, but late.
func slows(kind fault.Kind) bool {
	return slices.Contains([]fault.Kind{fault.Delay, fault.Hold, fault.CPU}, kind) || kind.DiskHarm().DelaysSyncs()
}

// damages reports whether a fault changes or removes durable data.
func damages(kind fault.Kind) bool {
	return kind.DiskHarm() == fault.DamagedFiles || kind.Type().Impact.Forgets
}

func changesMembers(kind fault.Kind) bool {
	return kind.Type().Impact.Members != fault.Unchanged && !damages(kind)
}

// NewNodes returns how many new nodes the events need at least.
func NewNodes(events ...schedule.Event) (nodes int) {
	for _, e := range events {
		switch e.Fault.Kind {
		case fault.Add:
			nodes += int(e.Fault.Value("count"))
		case fault.Remove, fault.Replace:
			nodes += max(1, len(e.Fault.Target.Names()))
		case fault.Chain: // it goes on with a smaller cluster if it gets no more
			nodes += min(1, e.Fault.Plan().Newcomers(e.Fault.Word("removed") == "replaced"))
		}
	}
	return nodes
}

// keepsAway reports whether a fault takes one node out of the cluster.
func keepsAway(f fault.Fault) bool {
	allLinks := f.Kind != fault.OneWay && f.Params["from"] == ""
	return hard(f.Kind) && allLinks && single(f.Target)
}

// needsLeader reports whether a fault waits for a leader, to select its target or to change the members.
func needsLeader(f fault.Fault) bool {
	return f.Target.NeedsLeader() || f.Kind.Type().Impact.Members != fault.Unchanged
}

// leavesNoLeader reports whether a cluster may have no leader until the fault ends. A leader whose disk hangs may give up its role, and
// unlike after a kill, the lab does not keep the fault in force until the next election.
func leavesNoLeader(f fault.Fault) bool {
	takesMajority := f.Target == fault.Majority || f.Target == fault.All
	if f.Kind.DiskHarm() == fault.HeldSyncs {
		return takesMajority || f.Target == fault.Leader
	}
	stopsNodes := hard(f.Kind) && f.Kind.Type().Impact.StopsProcess()
	return takesMajority && stopsNodes
}

// growing reports whether the fault is a delay that begins small.
func growing(f fault.Fault) bool { return f.Params["grow"] != "" }

// waitsForCall reports whether the fault ends a node at a call of the file system.
func waitsForCall(f fault.Fault) bool { return f.Params["before"] != "" || f.Params["after"] != "" }

// tears reports whether a fault can leave a part of a write.
func tears(f fault.Fault) bool { return f.Params["keep"] == "some" && f.Params["before"] != "" }
