package deployment

import (
	"math/rand/v2"
	"time"
)

// Draw returns a deployment in which raftd must keep all its guarantees.
//
// Patient clients retry a refusal, and wait for a minute. Only they get a slow machine, a limit that refuses requests, or large values,
// because a correct cluster would then fail other clients.
func Draw(random *rand.Rand, isPatient bool) Deployment {
	d := Deployment{
		Start:           pick(random, FirstNode, Compose, Compose, Expect),
		Staggered:       true,
		Memory:          pick(random, 0, 64*MiB, 64*MiB, 128*MiB),
		SnapshotEntries: pick(random, 0, 0, 20),
		JoinTimeout:     pick(random, 0, 3*time.Second),
		Tokens:          pick(random, Open, Open, FullToken, AppToken, RightsToken),
		TLS:             random.IntN(3) == 0,
	}
	d.Limits.Disk = pick(random, 0, 0, 128*MiB)
	if !isPatient {
		return d
	}

	d.SnapshotEntries = pick(random, 0, 20, 200, raftdSnapshotEntries)
	d.Redirect = random.IntN(5) == 0
	d.ValueSize = pick(random, 0, 100*KiB, 1000*KiB, 1000*KiB)
	d.drawLimit(random)
	d.drawSlowness(random)
	return d
}

// raftdSnapshotEntries is raftd's default. With it, the bytes of the log cause the snapshots.
const raftdSnapshotEntries = 100_000

// drawLimit makes at most one limit small, so that it doesn't keep the load from reaching the others.
func (d *Deployment) drawLimit(random *rand.Rand) {
	switch random.IntN(8) {
	case 0:
		d.Limits.Requests = 16 // slow transfers alone can occupy half as many
	case 1:
		d.Limits.Watches = 32
	case 2:
		d.Limits.Backlog = 4 * KiB
	case 3:
		d.Limits.Connections = 64
	}
}

// drawSlowness makes one part of the machines slow for the whole run. An fsync takes at most a quarter of the election timeout, and a
// round trip a tenth, so a working leader never has to step down.
func (d *Deployment) drawSlowness(random *rand.Rand) {
	const ms = time.Millisecond
	h := &d.Hardware

	switch random.IntN(8) {
	case 0, 1:
		h.SyncTime = pick(random, 20*ms, 100*ms, 125*ms)
		h.Latency = pick(random, 0, 20*ms)
	case 2:
		h.SyncTime = 1200 * ms
		d.Election = 5 * time.Second
		d.JoinTimeout = 0
	case 3, 4:
		h.Bandwidth = int(pick(random, 512*KiB, 2*MiB))
		h.Latency = pick(random, 0, 20*ms)
	case 5, 6:
		h.ClientBandwidth = int(pick(random, 160*KiB, 512*KiB))
	}
}

func pick[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }
