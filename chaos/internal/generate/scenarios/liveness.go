package scenarios

import "raftlab/chaos/schedule"

// Liveness is the subject of the scenarios that ask whether a store goes on serving. Their faults are short, because the run keeps a
// fault while the store stalls. Each has one situation, so that its time without a write has one meaning.
const Liveness = "liveness"

// fewOperations keeps these scenarios cheap. A client can hang at the failed node, so there are several for each node.
var fewOperations = schedule.Load{Clients: 10, Keys: 4, Rate: 40, Calm: 30}

// minorityFails has what each Raft must survive.
var minorityFails = []Scenario{
	{Name: "follower-down", Subject: Liveness, Source: paper + "§5.5",
		Does: "a follower is killed; the others must keep committing",
		lines: `
			at 200ms crash follower for 2s
			end 2.5s`},
	{Name: "leader-down", Subject: Liveness, Source: paper + "§5.2",
		Does: "the leader is killed; the others must elect a new one",
		lines: `
			at 200ms crash leader for 2s
			end 2.5s`},
	{Name: "leader-frozen", Subject: Liveness, Source: paper + "§5.2",
		Does: "the leader is paused, so its connections stay open but unresponsive",
		lines: `
			at 200ms pause leader for 2s
			end 2.5s`},
	{Name: "leader-cut-off", Subject: Liveness, Source: paper + "§5.2",
		Does: "a network partition isolates the leader",
		lines: `
			at 200ms partition leader for 2s
			end 2.5s`},
	{Name: "stale-node", Subject: Liveness, Source: thesis + "§9.6",
		Does: "a follower returns with an old log and perhaps a high term, just after the leader was killed",
		lines: `
			at 200ms partition follower for 2s
			at 2.1s crash leader for 2s
			end 4.4s`},
	{Name: "dead-connection", Subject: Liveness, Source: paper + "§5.5",
		Does: "a node restarts behind a partition, so idle connections to it die unnoticed; then the leader is killed",
		lines: `
			at 200ms pause leader for 1s # it keeps its connections as a follower
			at 1.5s partition other for 900ms
			at 1.7s crash same for 200ms
			at 4s crash leader for 2s
			end 6.3s`},
}

// partialFailures has what the plain Raft of the paper need not survive.
var partialFailures = []Scenario{
	{Name: "partial-partition", Subject: Liveness, Source: thesis + "§4.2.3, §9.6",
		Does: "the leader is partitioned from some nodes, while one follower can still reach everyone",
		lines: `
			at 200ms bridge follower for 2s
			end 2.5s`},
	{Name: "leader-cannot-send", Subject: Liveness, Source: paper + "§5.2",
		Does: "an asymmetric partition drops everything the leader sends",
		held: "mute:leader,serve:all",
		lines: `
			at 200ms one-way leader for 2s
			end 2.5s`},
	{Name: "leader-cannot-receive", Subject: Liveness, Source: thesis + "§6.2",
		Does: "an asymmetric partition drops everything sent to the leader",
		held: "deaf:leader,serve:all",
		lines: `
			at 200ms one-way leader direction=in for 2s
			end 2.5s`},
	{Name: "follower-cannot-send", Subject: Liveness, Source: paper + "§5.5",
		Does: "an asymmetric partition drops everything a follower sends",
		held: "mute:b,write:leader,wait:b,serve:all",
		lines: `
			at 200ms one-way follower for 2s
			end 2.5s`},
	{Name: "follower-cannot-receive", Subject: Liveness, Source: thesis + "§9.6",
		Does: "an asymmetric partition drops everything sent to a follower, which then starts elections",
		held: "deaf:b,write:leader,wait:b,serve:all",
		lines: `
			at 200ms one-way follower direction=in for 2s
			end 2.5s`},
	{Name: "removed-node", Subject: Liveness, Source: thesis + "§4.2.3",
		Does: "a follower is removed from the cluster and keeps running; then it is added again",
		lines: `
			at 200ms leave follower for 2s
			end 2.5s`},
	{Name: "leader-disk-hangs", Subject: Liveness, Source: thesis + "§10.2.1",
		Does: "every fsync on the leader blocks, while its heartbeats may continue",
		lines: `
			at 200ms disk-hang leader for 2s
			end 2.5s`},
}
