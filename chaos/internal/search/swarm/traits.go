package swarm

import (
	"slices"

	"raftlab/chaos/fault"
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
	return slices.Contains([]fault.Kind{fault.Delay, fault.Hold, fault.DiskSlow, fault.DiskHang, fault.CPU}, kind)
}

// damages reports whether a fault changes or removes durable data.
func damages(kind fault.Kind) bool {
	return kind == fault.BitFlip || kind.Type().Impact.Forgets
}

func changesMembers(kind fault.Kind) bool {
	return kind.Type().Impact.Members != fault.Unchanged && !damages(kind)
}

// keepsAway reports whether a fault takes one node out of the cluster.
func keepsAway(f fault.Fault) bool {
	allLinks := f.Kind != fault.OneWay && f.Params["from"] == ""
	return hard(f.Kind) && allLinks && single(f.Target)
}

// deposes reports whether an election must follow the fault.
func deposes(f fault.Fault) bool {
	handsOver := f.Kind == fault.Transfer && f.Params["first"] == ""
	return f.Target == fault.Leader && (keepsAway(f) || handsOver)
}

// growing reports whether the fault is a delay that begins small.
func growing(f fault.Fault) bool { return f.Params["grow"] != "" }

// waitsForCall reports whether the fault ends a node at a call of the file system.
func waitsForCall(f fault.Fault) bool { return f.Params["before"] != "" || f.Params["after"] != "" }

// tears reports whether a fault can leave a part of a write.
func tears(f fault.Fault) bool { return f.Params["keep"] == "some" && f.Params["before"] != "" }
