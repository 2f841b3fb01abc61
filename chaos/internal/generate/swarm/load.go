package swarm

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
)

var (
	heavy    = schedule.Load{Clients: 48, Keys: 48, Rate: 4000}
	atLeader = schedule.Load{Clients: 32, Keys: 16, Rate: 600, AtLeader: 20}
	crowded  = schedule.Load{Clients: 20, Keys: 4, Rate: 200, AtLeader: 8}
	usual    = schedule.Load{Clients: 16, Keys: 16, Rate: 300}
	light    = schedule.Load{Clients: 6, Keys: 10, Rate: 60}
	bulky    = schedule.Load{Clients: 8, Keys: 300, Rate: 80, ValueSize: 16 << 10} // fills several files
	sectors  = schedule.Load{Clients: 12, Keys: 12, Rate: 150, ValueSize: 3 << 10} // a write has several sectors
	flood    = schedule.Load{Clients: 30, Keys: 30, Rate: 2100}                    // clients that wait for a stream or the absent node write nothing
)

// virtualRateMax limits the rate in virtual time, where the operations are most of the cost of a run.
const virtualRateMax = 200

// virtualClientsMax suffices for virtualRateMax. Further clients would only raise the calm rate, because each must probe its node, and
// connect again after each restart. Clients that wait for an old leader are not limited.
const virtualClientsMax = 18

// calmParts is how many times lower the rate is while operations can see little.
const calmParts = 10

// suitedLoads returns the loads that suit the faults of the run, each as often as its weight says. A restart shows most if many writes are
// on their way, and a cut if clients still ask the old leader. Damage shows only in data that is old, but still in use.
func (d *draft) suitedLoads() []schedule.Load {
	first := d.chosen()[0]
	switch {
	case d.hasAbsence(): // the lab keeps the full rate while a node is away
		return []schedule.Load{light}
	case d.flood:
		return []schedule.Load{flood}
	case d.rule.state == Receiving:
		return []schedule.Load{usual}
	case damages(first.Kind) && first.Params["file"] != "":
		return []schedule.Load{light}
	case damages(first.Kind):
		return []schedule.Load{bulky, bulky, bulky, light}
	case slices.ContainsFunc(d.chosen(), tears):
		return []schedule.Load{sectors}
	case kills(first.Kind):
		return []schedule.Load{heavy, heavy, heavy, crowded, usual, usual, light}
	}
	return []schedule.Load{atLeader, atLeader, atLeader, crowded, crowded, crowded, usual, light}
}

// largeValues are more than a sector, more than a page, and many packets.
var largeValues = []int{600, 5 << 10, 16 << 10}

// drawLoad draws the clients.
func (d *draft) drawLoad() schedule.Load {
	load := pick(d.r, d.suitedLoads())
	size := pick(d.r, largeValues)
	if oneIn(d.r, 5) && load.Rate < flood.Rate && load.ValueSize == 0 {
		load.ValueSize = size
	}

	if d.Virtual && d.rule.state != Receiving {
		load.Rate = min(load.Rate, virtualRateMax)
	}
	if d.Virtual && !d.flood && (load.AtLeader == 0 || !d.Leader) {
		load.Clients = min(load.Clients, virtualClientsMax)
	}
	load.Calm = d.calmRate(load.Rate)
	return d.bearable(load)
}

// bearable returns the load without what the system or its clients cannot do.
func (s *Subject) bearable(load schedule.Load) schedule.Load {
	if s.SmallValues {
		load.ValueSize = 0
	}
	if !s.Leader {
		load.AtLeader = 0
	}
	if s.SlowClients && load.Clients > FewClients {
		load.AtLeader = load.AtLeaderOf(FewClients)
		load.Clients = FewClients
	}
	return load
}

// calmRate returns the rate between the faults, or zero if the user has fixed the rate.
func (d *draft) calmRate(full float64) float64 {
	switch {
	case d.Load.Rate != 0:
		return 0
	case d.rule.state == Receiving: // clients must meet the node while its snapshot arrives, at a time that no plan knows
		return full / 3
	}
	return full / calmParts
}

// withFixedValues replaces the values of a drawn load that the user has fixed. The same share of the clients still asks only the leader.
func (s *Subject) withFixedValues(drawn schedule.Load) schedule.Load {
	load := s.Load.Or(drawn)
	if s.Load.AtLeader == 0 && !s.ExactAtLeader {
		load.AtLeader = drawn.AtLeaderOf(load.Clients)
		return load
	}

	load.AtLeader = s.Load.AtLeader
	if s.Load.Clients == 0 {
		load.Clients = max(load.Clients, load.AtLeader)
	}
	return load
}

// addBackground adds the latency of the network and the time of an fsync. They last as long as the faults. On one machine both are almost
// zero, so the moments between two steps of a protocol would be too short for a client or a fault to hit.
func (d *draft) addBackground() {
	switch {
	case d.rule.state == Receiving: // latency would limit the rate
		return
	case d.rule.state == InCommand: // the command then spends most of its time between two of its steps on the disk
		d.addLatency(100, fault.DiskSlow, "5ms", "20ms")
		return
	case d.Virtual:
		d.addLatency(70, fault.Delay, "5ms", "20ms", "20ms", "40ms")
	case d.restartTime() > d.Length/4: // a container that restarts needs another container that delays its packets
		d.addLatency(15, fault.Delay, "20ms")
	case d.plan.Load.Rate < 1000: // latency would limit a higher rate
		d.addLatency(40, fault.Delay, "2ms", "10ms", "20ms", "40ms")
	}

	if d.plan.BreaksDisks() || oneIn(d.r, 3) {
		d.addLatency(40, fault.DiskSlow, "2ms", "5ms", "20ms")
	}
}

// addLatency gives all nodes one of the delays, in so many percent of the runs.
func (d *draft) addLatency(percent int, kind fault.Kind, delays ...string) {
	f := fault.Fault{Kind: kind, Target: fault.All, Params: map[string]string{"delay": pick(d.r, delays)}}
	if d.r.IntN(100) >= percent || !d.has(kind) || d.refuses(f, d.nodes) != "" {
		return
	}

	slower := d.plan
	slower.Events = append([]schedule.Event{{For: d.lastHeal(), Fault: f}}, d.plan.Events...)
	if slower.Validate() == nil {
		d.plan = slower
	}
}

// Background reports whether an event is a property of the run, such as its latency, and no fault that the search has aimed.
func Background(e schedule.Event) bool {
	isLatency := e.Fault.Kind == fault.Delay || e.Fault.Kind.DiskHarm() == fault.SlowSyncs
	fromTheStart := e.When == schedule.At(0)
	return e.Fault.Kind == fault.Idle || isLatency && fromTheStart
}
