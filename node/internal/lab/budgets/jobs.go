package budgets

import (
	"slices"
	"sync"
	"time"

	"raftlab/node/internal/audit"
)

// periods has the longest time between two turns of each job of a healthy node.
var periods = map[audit.Job]time.Duration{
	audit.LogFiles:      time.Second,
	audit.SnapshotFiles: time.Second,
	audit.DiskSpace:     time.Second,
	audit.SelfCheck:     6 * time.Second, // the timeout of a request
	audit.Upkeep:        2 * time.Second, // a proposal may take one
	audit.WatchGuard:    time.Second,
	audit.OldValues:     10 * time.Second,
	audit.TokenReload:   5 * time.Second,
	audit.TLSReload:     5 * time.Second,
}

// commonJobs are those of every node.
var commonJobs = []audit.Job{audit.LogFiles, audit.SnapshotFiles, audit.SelfCheck, audit.Upkeep, audit.WatchGuard, audit.OldValues}

// jobs asserts that the periodic jobs keep running.
type jobs struct {
	checks *checks

	mu   sync.Mutex
	idle map[audit.Job]time.Duration // the length of the rounds since its last turn
}

func newJobs(c *checks) *jobs { return &jobs{checks: c, idle: map[audit.Job]time.Duration{}} }

// Ran implements audit.Auditor.
func (j *jobs) Ran(job audit.Job) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.idle[job] = 0
}

func (j *jobs) checkRound(r round, optional []audit.Job) {
	for _, job := range slices.Concat(commonJobs, optional) {
		if mayRest(job, r) {
			j.Ran(job)
		}

		j.mu.Lock()
		idle := j.idle[job]
		j.idle[job] += roundEvery
		j.mu.Unlock()
		j.checks.soon(string(job)+" keeps running", idle < periods[job], "idle", idle.String())
	}
}

// mayRest reports whether a job has a reason to miss its turns.
func mayRest(job audit.Job, r round) bool {
	s := r.status
	switch job {
	case audit.LogFiles, audit.DiskSpace:
		return s.DiskErr != nil // the log waits for space, or the node has left
	case audit.SelfCheck: // it waits as a read does
		hearsLeader := s.LeaderContact >= 0 && s.LeaderContact < roundEvery
		return r.log == nil || r.log.OldestRead != 0 || !hearsLeader || s.Applied < max(s.Commit, s.LeaderCommit)
	}
	return false
}
