// Package budgets asserts that a node of raftd-lab keeps its budgets: its bytes, its queues, the periods of its background work, and the
// documented cause of each refusal. The assertions go to the Antithesis SDK, whose output the lab reads.
//
// Each check takes its own measurement, so that a wrong counter in the node shows. The measurements come from four places: the reports of
// package audit (users.go), the Driver (log.go, proposals.go), the state machine (machine.go, listings.go), and one round of
// samples each second (this file, jobs.go, files.go).
//
// No assertion may fail for a correct node under any fault. So a check counts rounds and not time, which stand still while the process is
// paused. It also leaves out the rounds in which the node waits for its disk, or in which the lab has slowed its clock.
package budgets

import (
	"context"
	"runtime"
	"runtime/metrics"
	"time"

	"raftlab/node"
	"raftlab/node/internal/audit"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lab"
	"raftlab/node/internal/watch"
)

// Config has the limits of a node.
type Config struct {
	Node         node.Config
	Limits       lab.Limits
	Dir          string      // the data directory
	Memory       int64       // the value of --memory; 0 if there is no limit
	LargeValues  int64       // server.Config.LargeValuesMax
	OptionalJobs []audit.Job // those that only some nodes have
}

// Auditor checks one node. It implements audit.Auditor.
type Auditor struct {
	*users
	*jobs
	*listings

	config  Config
	checks  *checks
	machine *machine
	files   logFiles
	before  *logSample // of the previous round; nil if the node did not tick then

	dataFits bool // the data has been within its limit under the present leader
}

// New returns an Auditor, and the state machine that its node must use in place of m.
func New(c Config, m *lab.Machine) (*Auditor, node.StateMachine) {
	checks := newChecks()
	a := &Auditor{users: newUsers(checks), jobs: newJobs(checks), listings: newListings(checks, c.LargeValues), config: c, checks: checks}
	a.machine = newMachine(m, c, checks)
	return a, a.machine
}

const roundEvery = time.Second

// Run takes samples until ctx ends, which must be before the node begins to stop.
func (a *Auditor) Run(ctx context.Context, status func() node.Status, hub func() watch.Usage) {
	defer a.machine.Observe(a.listings)()
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(roundEvery):
		}

		r := round{status: status(), store: kv.Measure(a.machine.Store), hub: hub(), before: a.before, log: a.machine.log.takeSample()}
		r.heap = liveHeap() - a.machine.MemoryPeak()
		r.goroutines = runtime.NumGoroutine()
		a.before = r.log

		a.checkRound(r)
	}
}

// round has the samples of one second.
type round struct {
	status      node.Status
	store       kv.Usage
	hub         watch.Usage
	log, before *logSample // nil if the node has ticked at less than half of its speed
	heap        int64      // without the record of writes
	goroutines  int
}

// isTicking reports whether the node has run at its speed for two rounds.
func (r round) isTicking() bool { return r.log != nil && r.before != nil }

func (a *Auditor) checkRound(r round) {
	a.listings.mark()
	a.users.checkRound(r.goroutines, r.status.DiskFull)
	a.jobs.checkRound(r, a.config.OptionalJobs)
	a.checkStore(r)
	a.checkOldValues(r.hub)
	a.checkHeap(r)
	a.checkLogProgress(r)
	a.checkFiles(r)
}

func (a *Auditor) checkStore(r round) {
	u := r.store
	sessions := int64(sessionsMax(a.config.Limits))
	a.checks.always("the remembered idempotency keys fit their limit", u.Sessions <= sessions, "keys", u.Sessions, "limit", sessions)

	// OPERATIONS.md: "Each key costs about 150 bytes on top of its value, plus 100 with a ttl". A timer repeats the key, and a content type
	// has up to 255 bytes.
	least := u.Data + u.Results + 100*u.Keys
	most := (u.Data+u.Results)*5/4 + u.Keys*(kv.KeyBytesMax*5/4+512) + 128*(u.Steps+u.Sessions)
	a.checks.always("the estimate of the data fits the data", least <= u.Estimate && u.Estimate <= most, "counted", u)

	// The limit can fall below the data, when a voter restarts with less memory. The data then only must not grow.
	isSameLeader := r.isTicking() && r.log.isLeader && r.log.term == r.before.term && r.log.dataMax == r.before.dataMax && r.log.dataMax > 0
	if !isSameLeader {
		a.dataFits = false
	} else if r.log.dataSoon <= r.log.dataMax {
		a.dataFits = true
	}
	limit := r.status.StateBytesMax
	if a.dataFits {
		limit = r.log.dataMax
	}
	exceeds := a.dataFits && u.Data > limit+limit/16
	a.checks.soon("the data fits the memory of the smallest voter", !exceeds, "bytes", u.Data, "limit", limit)

	// OPERATIONS.md: "Stored transaction results can use a quarter of free memory."
	resultsMax := max((limit-u.Data)/4, limit/64, 1<<20)
	isNeglected := isSameLeader && u.Results > resultsMax && r.log.forgets == r.before.forgets
	a.checks.soon("the leader frees remembered results", !isNeglected, "bytes", u.Results, "limit", resultsMax)
}

func (a *Auditor) checkOldValues(u watch.Usage) {
	limit := a.config.LargeValues
	a.checks.always("the history for watches fits its budget", u.History <= limit, "bytes", u.History, "limit", limit)

	// Readers may keep three budgets and an eighth more. The most recent values keep half as much beside them.
	limit = 3 * limit * 13 / 8
	a.checks.always("the old values for listings fit their budget", u.Versions <= limit, "bytes", u.Versions, "limit", limit)
}

// checkHeap is the only check that depends on the garbage collector, so a seed may not repeat its failure.
func (a *Auditor) checkHeap(r round) {
	// A node takes whatever its cluster has committed, also if it has too little memory, or its disk or state machine is slow.
	memory := a.config.Memory
	isOverrun := r.log == nil || r.log.bytes > memory/4 || r.store.Estimate > a.config.Node.Memory.State*9/8+3<<20
	a.checks.soon("the live heap fits --memory", memory == 0 || isOverrun || r.heap <= memory, "bytes", r.heap, "limit", memory)
}

// liveHeap returns the bytes that the last garbage collection found in use, and those of the stacks.
func liveHeap() int64 {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}

// checkLogProgress asserts that the Driver gets on with what waits for it.
func (a *Auditor) checkLogProgress(r round) {
	var needsSnapshot, keepsProposal, keepsRead bool
	if r.isTicking() {
		now, before := r.log, r.before
		hasBegun := now.freezes != before.freezes || now.snapshot != before.snapshot || a.machine.writing.Load() > 0
		needsSnapshot = now.isSnapshotDue && now.isIdle && !hasBegun
		keepsProposal = now.orphanTicks > 4*max(a.config.Node.Raft.ElectionTicks, 10)
		keepsRead = now.OldestRead != 0 && now.OldestRead == before.OldestRead && now.AnsweredReads > before.AnsweredReads
	}

	a.checks.soon("a long log leads to a snapshot", !needsSnapshot, "applied", r.status.Applied, "snapshot", r.status.Snapshot)
	a.checks.soon("a former leader answers its proposals", !keepsProposal, "pending", r.status.Pending)
	a.checks.soon("no read waits while later ones are answered", !keepsRead, "term", r.status.Term)
}
