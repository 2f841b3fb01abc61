package swarm

import (
	"slices"

	"raftlab/chaos/fault"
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
	flood    = schedule.Load{Clients: 18, Keys: 30, Rate: 1500}
)

// virtualRateMax limits the rate in virtual time, where the operations are most of the cost of a run.
const virtualRateMax = 200

// virtualClientsMax suffices for virtualRateMax. Further clients would only raise the calm rate, because each must probe its node, and
// connect again after each restart. Clients that wait for an old leader are not limited.
const virtualClientsMax = 18

// calmParts is how many times lower the rate is while operations can see little.
const calmParts = 10

// loads returns the loads that suit the faults of the run. A restart shows most if many writes are on their way, and a cut if clients still
// ask the old leader. Damage shows only in data that is old, but still in use.
func (d *drawer) loads() []schedule.Load {
	forms := slices.Concat(d.openers, d.threat, d.free)
	switch first := forms[0]; {
	case d.flood:
		return []schedule.Load{flood}
	case d.state == Receiving:
		return []schedule.Load{usual}
	case damages(first.Kind) && first.Params["file"] != "":
		return []schedule.Load{light}
	case damages(first.Kind):
		return []schedule.Load{bulky, bulky, bulky, light}
	case slices.ContainsFunc(forms, tears):
		return []schedule.Load{sectors}
	case kills(first.Kind):
		return []schedule.Load{heavy, heavy, heavy, crowded, usual, usual, light}
	}
	return []schedule.Load{atLeader, atLeader, atLeader, crowded, crowded, crowded, usual, light}
}

// tears reports whether a fault can leave a part of a write.
func tears(f fault.Fault) bool { return f.Params["keep"] == "some" && f.Params["before"] != "" }

// load draws the clients.
func (d *drawer) load() schedule.Load {
	load := pick(d.r, d.loads())
	size := pick(d.r, []int{600, 5 << 10, 16 << 10}) // more than a sector, more than a page, and many packets
	if d.r.IntN(5) == 0 && load.Rate < flood.Rate && load.ValueSize == 0 {
		load.ValueSize = size
	}
	if d.SmallValues {
		load.ValueSize = 0
	}
	if !d.Leader {
		load.AtLeader = 0
	}
	if d.Virtual && d.state != Receiving {
		load.Rate = min(load.Rate, virtualRateMax)
	}
	if d.Virtual && load.AtLeader == 0 {
		load.Clients = min(load.Clients, virtualClientsMax)
	}
	if d.Load.Rate == 0 { // a long absence gets the full rate
		load.Calm = load.Rate / calmParts
	}
	if d.Load.Rate == 0 && d.state == Receiving { // clients must meet the node while its snapshot arrives, at a time that no plan knows
		load.Calm = load.Rate / 3
	}
	if d.SlowClients && load.Clients > FewClients {
		load = schedule.Candidate{Schedule: schedule.Schedule{Load: load}, Clients: FewClients}.Loaded().Load
	}
	return load
}

// fix replaces the values of a drawn load that the user has fixed. The same share of the clients still asks only the leader.
func (s *Subject) fix(drawn schedule.Load) schedule.Load {
	load := s.Load.Or(drawn)
	switch {
	case s.Load.AtLeader == 0 && !s.ExactAtLeader:
		load.AtLeader = drawn.AtLeaderOf(load.Clients)
	case s.Load.Clients == 0:
		load.AtLeader, load.Clients = s.Load.AtLeader, max(load.Clients, s.Load.AtLeader)
	default:
		load.AtLeader = s.Load.AtLeader
	}
	return load
}

// background adds the latency of the network and the time of an fsync. They last for the whole run. On one machine both are almost zero,
// so the moments between two steps of a protocol would be too short for a client or a fault to hit.
func (d *drawer) background() {
	add := func(share int, kind fault.Kind, delays ...string) {
		f := fault.Fault{Kind: kind, Target: fault.All, Params: map[string]string{"delay": pick(d.r, delays)}}
		if d.r.IntN(100) >= share || len(d.forms[kind]) == 0 || d.refuses(f, d.nodes) != "" {
			return
		}
		with := d.s
		with.Events = append([]schedule.Event{{For: d.s.End - quiet, Fault: f}}, d.s.Events...)
		if with.Validate() == nil {
			d.s = with
		}
	}
	switch {
	case d.state == Receiving: // latency would limit the rate
		return
	case d.state == InCommand: // the command then spends most of its time between two of its steps on the disk
		add(100, fault.DiskSlow, "5ms", "20ms")
		return
	case d.Virtual:
		add(70, fault.Delay, "5ms", "20ms", "20ms", "40ms")
	case d.restartTime() > d.Length/4: // a container that restarts needs another container that delays its packets
		add(15, fault.Delay, "20ms")
	case d.s.Load.Rate < 1000: // latency would limit the rate
		add(40, fault.Delay, "2ms", "10ms", "20ms", "40ms")
	}
	if d.s.BreaksDisks() || d.r.IntN(3) == 0 {
		add(40, fault.DiskSlow, "2ms", "5ms", "20ms")
	}
}

// Background reports whether an event is a property of the run, such as its latency, and no fault that the search has aimed.
func Background(e schedule.Event) bool {
	return e.Fault.Kind == fault.Idle || e.When == schedule.At(0) && (e.Fault.Kind == fault.Delay || e.Fault.Kind == fault.DiskSlow)
}
