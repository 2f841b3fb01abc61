package node

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"time"

	"raftlab/node/internal/clock"
	"raftlab/node/internal/loglimit"
	"raftlab/raft"
)

// Config describes a Node. ID, Address, Storage, Transport and StateMachine are required. For every other field, the zero
// value selects the default, which the field's comment gives in brackets.
type Config struct {
	ID      raft.ID // of this node; never use the same ID with a second data directory
	Address string  // the address at which other nodes reach this node

	Storage      Storage
	Transport    Transport
	StateMachine StateMachine

	TickEvery time.Duration // duration of one tick [10ms]
	Raft      raft.Config   // timeouts in ticks, and limits; Start sets Raft.ID, and also Raft.Seed if it is zero

	// When the entries since the last snapshot reach SnapshotEntries or SnapshotBytes, the node takes a snapshot and shortens the
	// log. A negative value disables a limit.
	SnapshotEntries int // entries applied since the last snapshot [100,000]
	SnapshotBytes   int // bytes of commands applied since the last snapshot [64 MiB]
	// If the state is small, the node takes a snapshot earlier: when the commands since the last snapshot have at least
	// SnapshotBytesMin bytes or SnapshotEntriesMin entries, and are at least as large as the state.
	SnapshotBytesMin   int // [a quarter of SnapshotBytes]
	SnapshotEntriesMin int // [SnapshotEntries]

	DiskReserve DiskReserve  // disk space that the node reserves [none]
	Memory      MemoryBudget // [no limits, and a CatchUp of 64 MiB]

	Logger  *slog.Logger // [slog.Default]
	Clock   Clock        // [the system clock]
	Timings Timings
}

type (
	// Clock gives a Node its ticks and the times of its events. It has the methods Now, NewTicker and WithTimeout.
	Clock = clock.Clock
	// Ticker is the result of Clock.NewTicker. It has the methods C, Due and Stop.
	Ticker = clock.Ticker
)

func (c *Config) setDefaults() {
	c.TickEvery = cmp.Or(c.TickEvery, 10*time.Millisecond)
	c.SnapshotEntries = cmp.Or(c.SnapshotEntries, 100_000)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 64<<20)
	c.SnapshotBytesMin = cmp.Or(c.SnapshotBytesMin, c.SnapshotBytes/4)
	c.Memory.CatchUp = cmp.Or(c.Memory.CatchUp, 64<<20)
	c.Raft.ID = c.ID
	c.Raft.Seed = cmp.Or(c.Raft.Seed, rand.Uint64())
	c.Logger = loglimit.New(cmp.Or(c.Logger, slog.Default()))
	c.Clock = clock.Or(c.Clock)
}
