package sim

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// This file turns a seed into a plan. It runs before the world exists, and changes only the plan.

const ms = time.Millisecond

// Seed returns a number as it is, and computes a seed from any other word, such as a git hash.
func Seed(word string) (uint64, error) {
	if word == "" {
		return 0, fmt.Errorf("sim: a seed must be a number or a word, such as a git hash")
	}
	if n, err := strconv.ParseUint(word, 10, 64); err == nil {
		return n, nil
	}
	// Without this check, a mistyped number such as 1_000 would count as a word, and would silently select another seed.
	if strings.Trim(word, "+-.,_0123456789") == "" {
		return 0, fmt.Errorf("sim: %q is not a seed; use a whole number from 0 to 2^64-1, or a word, such as a git hash", word)
	}
	h := fnv.New64a()
	h.Write([]byte(word))
	return h.Sum64(), nil
}

// Draw returns the plan of a seed. Each plan has random sizes and delays, and only a few types of faults. Many runs with different small
// sets of fault types reach more states than runs with all types (Groce et al., "Swarm Testing", ISSTA 2012).
func Draw(seed uint64) Plan {
	d := newDice(seed, planStream)
	p := Plan{
		Seed: seed, Members: pick(d, 1, 2, 3, 3, 3, 3, 4, 4, 4, 5, 5, 5, 6, 7), Clients: pick(d, 1+d.IntN(8), 1+d.IntN(8), 1+d.IntN(20)), Keys: 1 + d.IntN(4),
		Ops: 50 + d.IntN(400), Value: pick(d, 16, 60, 300, 2000), Until: d.between(2*time.Second, 11*time.Second),
		Tick: 10 * ms, Heartbeat: pick(d, 1, 2, 5), Tail: pick(d, 1, 5, 20, 200), AppendBytes: pick(d, 1, 64, 500, 4000, 1<<20),
		Inflight: pick(d, 1, 2, 8, 256), InflightBytes: pick(d, 1000, 16<<20), Uncommitted: pick(d, 2000, 20000, 64<<20),
		Snapshot: pick(d, 0, 10, 30, 100), Segment: pick(d, 4096, 16384, 65536), Chunk: 4096,
		LatencyMin: d.between(50*time.Microsecond, ms), Loop: pick(d, 0, 20*time.Microsecond, 500*time.Microsecond),
		Ordered: d.oneIn(3), SyncMin: d.between(20*time.Microsecond, ms),
		Think: d.between(0, 40*ms), Patience: d.between(pick(d, 10*ms, 200*ms, 200*ms), pick(d, 200*ms, 2*time.Second)),
		Sessions: pick(d, 0, 0.3, 1), Remembered: pick(d, 0, 0, 0, 1, 4, 20),
		Near: d.oneIn(3), Uneven: pick(d, 0, 0, 20, 200), Burst: pick(d, 0, 0, d.between(5*ms, 100*ms)),
	}
	p.Election = p.Heartbeat * pick(d, 4, 10)
	p.LatencyMax = p.LatencyMin + d.between(0, pick(d, ms, 10*ms))
	p.SyncMax = p.SyncMin + d.between(0, pick(d, ms, 20*ms))
	if d.oneIn(2) {
		p.Loss = pick(d, 0.01, 0.05, 0.2)
	}
	if d.oneIn(2) {
		p.Duplicate = pick(d, 0.01, 0.1)
	}
	if d.oneIn(2) {
		p.Late, p.LateMax = pick(d, 0.01, 0.1), d.between(10*ms, time.Second)
	}
	if d.oneIn(2) { // the calls are spread over the whole run
		p.Think = min(2*p.Until*time.Duration(p.Clients)/time.Duration(p.Ops), 500*ms)
	}
	p.Stream = d.between(0, pick(d, 10*ms, time.Second))
	p.Since = pick(d, 0, 0.5, 1)
	p.Faults = d.faults(&p)
	p.SnapshotBytes = pick(d, 0, 0, 100, 5000)
	p.Txns = pick(d, 0.8, 0.2, 0)
	for i := range p.Faults { // the releases without transactions and without expiry
		if f := &p.Faults[i]; f.Kind == Release && f.N == uint64(format.First) && d.oneIn(2) {
			f.N = uint64(format.Since) + uint64(i%2)
		}
	}
	p.CatchUp = d.oneIn(2)
	if d.oneIn(8) {
		p.Memory = (2 + d.IntN(4)) * (p.Value + 200)
	}
	p.Expiring = pick(d, 0, 0, 0, 0, 0.1, 0.6)
	if d.oneIn(4) {
		p.Watchers, p.History = 1+d.IntN(4), pick(d, 1000, 10_000, 1<<20)
	}
	if d.oneIn(6) {
		d.trees(&p)
	}
	if d.oneIn(3) {
		d.routine(&p)
	}
	return p
}

// routine turns a plan into a small, busy cluster that goes through everyday events in quick succession: leadership transfers,
// restarts, snapshots and brief partitions. The cluster keeps serving, so these events meet live TTLs, retries and watches, and each
// node is the leader several times. Bugs that need a rare order of such events hardly show among severe faults, which stall the cluster.
func (d dice) routine(p *Plan) {
	p.Members = pick(d, 2, 3, 3, 3)
	p.Heartbeat = 5
	p.Election = 15
	p.Loss = pick(d, 0, 0, 0.01)
	p.Slow = 0
	p.Stream = d.between(0, 50*ms)
	p.Apply = pick(d, 0, 0, d.between(0, 20*ms))
	p.Snapshot = pick(d, 5, 10, 30, 100)
	p.SnapshotBytes = 0
	p.Tail = pick(d, 1, 1, 20)
	p.Uneven = 0
	p.Old = 0

	p.Until = d.between(4*time.Second, 8*time.Second)
	p.Clients = 2 + d.IntN(4)
	p.Ops = pick(d, 60, 150, 250)
	p.Think = 2 * p.Until * time.Duration(p.Clients) / time.Duration(p.Ops)
	p.Patience = d.between(20*ms, 400*ms)
	p.Value = pick(d, 16, 60)
	p.Memory = pick(d, 0, 0, 0, 0, (2+d.IntN(8))*(p.Value+200))
	p.Sessions = pick(d, 0.3, 1)
	p.Expiring = pick(d, 0, 0.2, 0.6, 0.9)
	p.Trees = pick(d, 0, 0, 0.1, 0.5)
	p.Watchers = pick(d, 0, 1, 3)
	p.History = pick(d, 1000, 10_000, 1<<20)

	p.Faults = d.routineFaults(p)
}

// routineFaults returns a steady stream of brief faults. Each plan has leadership transfers, and about half of the other types.
func (d dice) routineFaults(p *Plan) (faults []Fault) {
	kinds := []FaultKind{Transfer, Transfer}
	for _, kind := range []FaultKind{Stop, Kill, Crash, CrashAll, Isolate, Isolate, Pause, Snapshot, ClientsCut, Rest} {
		if d.oneIn(2) {
			kinds = append(kinds, kind)
		}
	}

	gapMax := pick(d, 300*ms, 800*ms)
	for at := 400 * ms; at < p.Until; at += d.between(10*ms, gapMax) {
		f := Fault{At: at, Kind: pick(d, kinds...), For: d.between(ms, gapMax)}
		if f.Kind == Transfer {
			f.N = d.Uint64N(uint64(p.Members))
		} else {
			f.Who = pick(d, 0, 1+d.IntN(p.Members))
		}
		faults = append(faults, f)
	}
	return faults
}

// trees adds deletions of prefixes to a plan, often with watchers.
func (d dice) trees(p *Plan) {
	p.Trees = pick(d, 0.1, 0.6)
	if d.oneIn(2) {
		p.Watchers, p.History = 1+d.IntN(4), pick(d, 4000, 10_000, 1<<20)
	}
}

func (d dice) faults(p *Plan) []Fault {
	switch d.IntN(8) {
	case 0, 1:
		faults := d.toppling(p)
		if d.oneIn(3) {
			d.slowEntries(p)
		}
		return faults
	case 2, 3:
		return d.slowTransfers(p)
	}
	return d.mixed(p)
}

// slowTransfers makes snapshot transfers slow, and draws faults that change logs, leaders and members during a transfer.
func (d dice) slowTransfers(p *Plan) []Fault {
	p.Snapshot, p.Tail, p.Stream = pick(d, 3, 5, 10, 30), pick(d, 1, 5), d.between(0, pick(d, 10*ms, time.Second, time.Second))
	p.Uneven = pick(d, 20, 200)
	p.Ops = max(p.Ops, 200)
	kinds := []FaultKind{Isolate, Deaf, Crash, Kill, CrashInstall, CrashInstall, Add, Add, Remove, Remove, Churn, Wipe, Transfer, Snapshot, Full, Clog, Rot}
	meanwhile := Fault{At: d.between(100*ms, p.Until/2), Kind: Churn, Who: 1, For: p.Until, N: duringTransfers}
	if d.IntN(2) > 0 { // leaders also fail, so a node that receives a snapshot may have entries that the new leader lacks
		topple := Fault{At: d.between(100*ms, p.Until/2), Kind: Topple, Who: 1, For: p.Until, N: withFollowers | duringSnapshots | pick(d, 0, uint64(withWrites))}
		return append(d.randomFaults(p, kinds, 80), pick(d, []Fault{topple}, []Fault{topple, meanwhile})...)
	}
	// In the other plans, append messages overtake each other, so the follower rejects some of them. The leader has already
	// deleted the entries that the follower needs. The leader therefore sends a second snapshot while the first is still in
	// transit.
	p.Ordered, p.Snapshot, p.Tail, p.Uneven, p.AppendBytes = false, pick(d, 3, 5), 1, 0, pick(d, 1, 64)
	p.Stream = d.between(50*ms, 500*ms)
	p.LatencyMax = p.LatencyMin + d.between(ms, 10*ms)
	faults := append(d.randomFaults(p, kinds, pick(d, 4, 20, 40)), meanwhile)
	for slot := range p.Members { // near the end, so that the last leader must continue after each interrupted transfer
		faults = append(faults, Fault{At: d.between(p.Until/2, p.Until), Kind: CrashInstall, Who: 1 + slot, For: d.between(ms, 100*ms)})
	}
	return faults
}

// toppling makes many leaders fail one after the other. The election timeouts are short, so that a run has many elections.
func (d dice) toppling(p *Plan) []Fault {
	p.Heartbeat, p.Election = 1, pick(d, 4, 10)
	faults := []Fault{{At: d.between(100*ms, p.Until/2), Kind: Topple, Who: 1, For: p.Until, N: d.Uint64N(2) | pick[uint64](d, 0, withWrites, toOneFollower, withWrites|toOneFollower)}}
	if d.oneIn(2) {
		faults = append(faults, d.mixed(p)...)
	}
	return faults
}

// slowEntries delays the entries of a new leader, so that its heartbeats arrive first. A follower then replies to a
// heartbeat while the last entries in its log still come from an earlier leader.
func (d dice) slowEntries(p *Plan) {
	p.Ordered, p.Slow = d.IntN(4) > 0, d.between(25*ms, 250*ms)
	p.Value, p.Ops, p.Snapshot, p.Tail, p.Uneven = 2000, max(p.Ops, 300), pick(d, 3, 5), 1, 0
	p.AppendBytes, p.Inflight, p.InflightBytes = pick(d, 4000, 1<<20), 256, 16<<20
}

func (d dice) mixed(p *Plan) []Fault {
	if p.Since > 0 && d.oneIn(5) {
		p.Old = 1 + d.IntN(p.Members)
	}
	p.Apply = pick(d, 0, 0, d.between(0, 2*ms), d.between(0, 300*ms))
	var kinds []FaultKind
	few := pick(d, 3, 3, 10) // the plan contains one third or one tenth of the fault types, on average
	for k := range faultKinds {
		if d.oneIn(few) {
			kinds = append(kinds, k)
		}
	}
	if len(kinds) == 0 {
		return nil
	}
	most := pick(d, 4, 12, 40, 40)
	if few == 10 {
		most = pick(d, 40, 150)
	}
	return d.randomFaults(p, kinds, most)
}

// The variable `parameters` contains the smallest and the largest value of Fault.N for a fault type. For the fault types that are
// missing here, randomFaults chooses N in another way, or N has no meaning.
var parameters = [faultKinds]struct{ least, most uint64 }{
	Lossy: {5, 94}, Crash: {0, 7}, Kill: {0, 7}, Delay: {1, uint64(raft.MsgTimeoutNow)}, Sleep: {1, 600}, SmallDisk: {0, 29}, Churn: {0, 2},
	Topple: {0, 1}, Full: {0, 3}, Restore: {0, 3}, Flip: {0, 2}, Stray: {1, 10}, Jump: {1, 60}, SlowSync: {1, 200}, Move: {0, 3}, Rot: {0, 2},
}

// randomFaults returns fewer than `most` faults of the types in `kinds`, in the order of their times.
func (d dice) randomFaults(p *Plan, kinds []FaultKind, most int) []Fault {
	var faults []Fault
	for range d.IntN(most) {
		f := Fault{At: d.between(100*ms, p.Until), Kind: pick(d, kinds...), For: d.between(ms, pick(d, 20*ms, 100*ms, time.Second, 4*time.Second))}
		if d.IntN(3) > 0 {
			f.Who = 1 + d.IntN(p.Members+1)
		}

		switch f.Kind {
		case Split, OneWay, Bridge:
			f.N = d.Uint64N(1<<p.Members-1) + 1
		case Clog:
			f.N = pick(d, slotsMax, d.Uint64N(uint64(p.Members+1)))
		case Transfer:
			f.N = d.Uint64N(uint64(p.Members + 1))
		case CrashCall:
			f.N = d.Uint64N(pick(d, uint64(5), 60))
		case CrashSend:
			f.N = uint64(pick(d, raft.MsgVoteReply, raft.MsgVoteReply, raft.MsgVote, raft.MsgAppendReply, raft.MsgAppend, raft.MsgSnapshot))
		case Drift:
			f.N = pick(d, uint64(30), 70, 150, 300)
		case Release:
			f.N = uint64(pick(d, format.First, format.Expiry, format.Previous, format.Latest))
		default:
			if r := parameters[f.Kind]; r.most > 0 {
				f.N = r.least + d.Uint64N(r.most-r.least+1)
			}
		}
		faults = append(faults, f)
	}

	slices.SortStableFunc(faults, func(a, b Fault) int { return int(a.At - b.At) })
	return faults
}
