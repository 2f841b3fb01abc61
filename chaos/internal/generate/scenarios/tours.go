package scenarios

import "raftlab/chaos/schedule"

// tours have many short faults of one family, so that one run meets each kind of request in each situation. `make chaos` runs them with
// several workloads. A hunt leaves them out, because its random runs have the same faults.
var tours = []Scenario{
	{Name: "many-crashes", Subject: "nodes", tour: true,
		Does: "the leader, a follower and all nodes are killed or stopped in quick succession; a follower needs a snapshot, and one loses its data",
		load: bursts, lines: `
			at 300ms crash leader for 900ms
			at 2s crash leader signal=TERM for 900ms
			at 3.7s crash follower for 1.5s
			at 6s crash all for 200ms
			at 8s crash all signal=TERM for 200ms
			at 10s partition follower for 2s
			at 10.8s crash same for 200ms
			at 13s wipe follower for 500ms
			end 14s`},
	{Name: "many-cuts", Subject: "network", tour: true,
		Does: "the leader is isolated, paused, replaced and partitioned one way, and connections break mid-message",
		load: burstsWithReaders, lines: `
			at 300ms partition leader for 2s
			at 3s pause leader for 1.2s
			at 5s transfer leader for 300ms
			at 5.6s reset all reset=10% for 1s
			at 7s truncate leader after=2KiB for 1s
			at 8.7s one-way leader direction=in for 2s
			at 11.5s one-way leader for 2s
			at 14s hold follower for 1.5s
			at 16s hold leader for 1.5s
			end 18s`},
	{Name: "many-leaders", Subject: "elections", tour: true,
		Does: "one leader after another is isolated or receives no replies, while most clients stay with it",
		load: schedule.Load{Clients: 30, Keys: 12, Rate: 400, Calm: 40, AtLeader: 20}, lines: `
			at 300ms partition leader for 1.8s
			at 2.5s one-way leader direction=in for 1.8s
			at 4.7s partition leader for 1.8s
			at 6.9s pause leader for 1.2s
			at 8.5s partition leader for 1.8s
			end 10.5s`},
	{Name: "slow-nodes", Subject: "general", tour: true,
		Does: "disks and links are so slow that requests time out in flight, while leaders change",
		load: bursts, lines: `
			at 300ms disk-slow all delay=150ms for 2.5s
			at 3.3s disk-slow leader delay=400ms for 1.2s
			at 5s delay follower delay=150ms jitter=100ms for 2s
			at 7.5s delay all delay=40ms jitter=30ms for 5s
			at 8.5s one-way leader direction=in for 1.5s
			at 11s crash leader signal=TERM for 900ms
			at 13.5s disk-hang follower for 1.5s
			at 15.5s disk-hang leader for 2s
			end 18s`},
	{Name: "many-power-cuts", Subject: "storage", tour: true,
		Does: "nodes lose power in the middle of writes, snapshots and snapshot transfers, and disks fill up or fail",
		load: bursts, lines: `
			at 300ms power-cut all for 200ms
			at 2s power-cut all keep=some for 200ms
			at 4s power-cut leader keep=some for 900ms
			at 5.5s power-cut follower after=rename for 300ms
			at 7s crash follower during=snapshot for 300ms
			at 8s disk-full leader for 1.5s
			at 10s disk-error leader for 900ms
			at 12s clock-skew all up-to=1h for 1s
			at 13.5s partition follower for 2.5s
			at 16.01s power-cut same before=fsync file=*.snap.tmp within=3s for 300ms
			end 22s`},
	// A power cut or a lasting partition closes no connection, so a peer that only waits never hears of it. A quiet period follows each, in
	// which the nodes must serve again. many-power-cuts ends with the remaining case: the receiver of a snapshot goes silent.
	{Name: "silent-peers", Subject: "network", tour: true,
		Does: "the leader goes silent in the middle of forwarded writes and reads, of a snapshot transfer, and of a join, and its peers get no reset",
		load: schedule.Load{Clients: 12, Keys: 3, Rate: 60, Calm: 15, AtLeader: 2, ValueSize: 4 << 10}, lines: `
			at 300ms power-cut leader before=fsync file=*.wal for 100ms
			at 11s crash follower for 3.5s
			at 14.4s bandwidth leader rate=48KiB direction=out for 1.8s
			at 16s partition same for 6s
			at 23s delay leader delay=100ms for 1s
			at 23.1s add all for 900ms
			at 23.4s power-cut leader before=fsync for 100ms
			end 25s`},
	// The first leader of a cluster that the lab starts is n1. Its delayed snapshot reaches n3 during the transfer of the next leader.
	{Name: "slow-state-machine", Subject: "snapshots", tour: true,
		Does: "raftd's state machine stalls while snapshots of two leaders arrive, and then on the leader, whose backlog grows",
		load: schedule.Load{Clients: 18, Keys: 6, Rate: 120, Calm: 60, AtLeader: 6, ValueSize: 512}, lines: `
			at 200ms crash n3 for 1.8s
			at 1.9s delay n3 from=n1 direction=in delay=500ms for 4s
			at 2.2s failpoint n3 name=apply terms=1*sleep(1500) for 4s
			at 4s transfer leader for 100ms
			at 7s failpoint follower name=apply terms=1*sleep(6000) for 6s
			at 7.1s partition same for 1.8s
			at 9.8s partition same for 1.8s
			at 11s transfer leader for 100ms
			at 14s failpoint leader name=apply terms=1*sleep(2500) for 3s
			end 19s`},
	// The sleep outlasts its fault, because no node has to serve during a failpoint. Each node logs its first snapshot.
	{Name: "unread-log", Subject: "general", tour: true,
		Does: "raftd's writes to stderr block, as if nothing read the pipe; the nodes must keep serving",
		load: schedule.Load{Clients: 10, Keys: 4, Rate: 60, Calm: 30}, lines: `
			at 200ms failpoint all name=log terms=1*sleep(12000) for 3s
			end 13s`},
	{Name: "unreachable-leader", Subject: "network", tour: true,
		Does: "clients cannot reach the leader, although the other nodes can",
		load: schedule.Load{Clients: 12, Keys: 3, Rate: 30}, lines: `
			at 1s client-cut leader for 12s
			end 13.5s`},
	// The restart of the follower comes first, because it would cure a follower that an earlier transfer has left stuck.
	{Name: "broken-snapshots", Subject: "snapshots", tour: true,
		Does: "a follower needs a large snapshot, and the transfer is interrupted by killing the follower, killing the leader, and a reset",
		load: schedule.Load{Clients: 15, Keys: 4, Rate: 120, ValueSize: 8 << 10}, lines: `
			at 300ms pause follower for 2s
			at 2.4s crash same for 200ms
			at 4s partition follower for 2s
			at 5.9s bandwidth same rate=64KiB for 1.5s
			at 6.8s crash leader for 900ms
			at 10s partition follower for 2s
			at 11.9s truncate same after=48KiB for 1s
			end 15s`},
	{Name: "lost-commands", Subject: "membership", tour: true,
		Does: "a follower forwards a member removal over a slow link, and the leader is killed at each stage of the request",
		load: schedule.Load{Clients: 10, Keys: 4, Rate: 60}, lines: `
			at 100ms chain all plan=write:b,delay:b+delay=100ms+at=0s+for=1s,remove:c@b+at=10ms,kill:a+at=160ms,serve:all,calm:b for 100ms
			at 200ms chain all plan=write:b,delay:b+delay=100ms+at=0s+for=1s,remove:c@b+at=10ms,kill:a+at=260ms,serve:all,calm:b for 100ms
			at 300ms chain all plan=write:b,delay:b+delay=100ms+at=0s+for=1s,remove:c@b+at=10ms,kill:a+at=360ms,serve:all,calm:b for 100ms
			end 600ms`},
	{Name: "long-isolation", Subject: "network", tour: true,
		Does: "the leader and then a follower stay isolated past every client timeout; then the leader is paused just as long",
		load: schedule.Load{Clients: 24, Keys: 5, Rate: 60}, lines: `
			at 500ms partition leader for 14s
			at 16s partition follower for 14s
			at 31s pause leader for 12s
			end 43.5s`},
	{Name: "churn-and-crashes", Subject: "membership", tour: true,
		Does: "nodes join, leave and lose their data, and the leader fails during a membership change",
		load: bursts, lines: `
			at 300ms add all for 900ms
			at 2s remove leader for 900ms
			at 4s wipe follower for 900ms
			at 6s replace follower for 900ms
			at 6.05s crash leader for 900ms
			at 9s partition leader for 2s
			at 9.05s remove follower for 900ms
			end 12s`},
	// In the next two, the pauses are longer than the time in which raftd guarantees to recover. So each node must serve before the next
	// fault can cure it.
	{Name: "many-handovers", Subject: "elections", tour: true,
		Does: "leadership is transferred back and forth, nodes stop with SIGTERM, and followers fail; the other nodes must serve throughout",
		load: schedule.Load{Clients: 12, Keys: 3, Rate: 200, Calm: 20, AtLeader: 2}, lines: `
			at 500ms transfer leader for 100ms
			at 1.5s transfer leader for 100ms
			at 2.5s transfer leader for 100ms
			at 3.5s transfer leader for 100ms
			at 4.5s transfer leader for 100ms
			at 5.5s crash leader signal=TERM for 500ms
			at 11s partition follower for 1.5s
			at 18s crash follower signal=TERM for 500ms
			at 24s transfer leader for 100ms
			at 24.5s crash leader signal=TERM for 500ms
			end 26s`},
	{Name: "many-recoveries", Subject: "general", tour: true,
		Does: "each kind of fault is followed by a quiet period in which every node must recover; first, a leader restarts and is re-elected",
		load: schedule.Load{Clients: 12, Keys: 3, Rate: 80, Calm: 15, AtLeader: 3}, lines: `
			at 500ms chain all plan=write:b,write:c,restart:a,lead:a for 100ms
			at 7s crash leader for 900ms
			at 13.5s partition leader for 900ms
			at 20.5s crash all for 200ms
			at 26.5s reset all reset=10% for 900ms
			at 33s pause leader for 900ms
			at 39.5s disk-full leader for 900ms
			at 46s replace leader for 900ms
			end 53s`},
	{Name: "operator", Subject: "general", tour: true,
		Does: "the seed draws procedures and mistakes from raftd's operator's guide, and interrupts them; virtual time only",
		load: schedule.Load{Clients: 6, Keys: 4, Rate: 30, Calm: 12}, draw: drawOperator},
}

// bursts has few keys, so that the clients meet, and saves its operations for the moments around the faults.
var bursts = schedule.Load{Clients: 15, Keys: 4, Rate: 200, Calm: 60, AtLeader: 3}

// burstsWithReaders adds a client per node that only reads. Otherwise every client of a paused leader may be waiting for a write, and
// the run would not test its reads.
var burstsWithReaders = schedule.Load{Clients: 18, Keys: 4, Rate: 240, Calm: 72, AtLeader: 3, Readers: 3}
