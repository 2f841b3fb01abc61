// Package audit is how the parts of a node report to the assertions of raftd-lab; see package lab/budgets. The reports say what a part asks
// for or has done, and never what its own counters say.
//
// Without the build tag lab, each function is empty, and the compiler removes its calls.
package audit

import (
	"sync/atomic"

	"raftlab/raft"
)

// Job is a piece of periodic background work.
type Job string

const (
	LogFiles      Job = "the check of the log's files"
	SnapshotFiles Job = "the check of the snapshot's files"
	DiskSpace     Job = "the check of the disk space"
	SelfCheck     Job = "the self-check"
	Upkeep        Job = "the expiry of keys"
	OldValues     Job = "the expiry of old values"
	WatchGuard    Job = "the check for stale watches"
	TokenReload   Job = "the reload of tokens"
	TLSReload     Job = "the reload of certificates"
)

// Resource is something of which all users together may hold only so much.
type Resource string

const (
	Connections Resource = "connections"
	Watches     Resource = "watches"
	Reads       Resource = "running reads"
	BatchedPuts Resource = "running writes of batches"
	Bodies      Resource = "large request bodies"
	Replies     Resource = "large replies to slow clients"
)

// Auditor receives the calls of the functions below, from any goroutine. A user is a pointer to a request, a connection or a watch.
type Auditor interface {
	Ran(Job)
	Want(user, budget any, amount, limit int64)
	Refused(user any, code, message string)
	Hold(user any, r Resource, amount, limit int64)
	Release(user any, r Resource)
	Follow(user any, lingers func() bool)
	End(user any)
	ListChanged(at raft.Index)
}

// auditor belongs to the process, because some jobs begin before the node.
var auditor atomic.Pointer[Auditor]

// Start sends all later reports to an Auditor.
func Start(a Auditor) { auditor.Store(&a) }

func report(to func(Auditor)) {
	a := auditor.Load()
	if a != nil {
		to(*a)
	}
}

// Ran reports one turn of a job.
func Ran(job Job) {
	if Enabled {
		report(func(a Auditor) { a.Ran(job) })
	}
}

// Want reports that a user is about to ask a budget for an amount. The budget is a pointer that identifies it. The amount counts until End.
func Want(user, budget any, amount, limit int64) {
	if Enabled {
		report(func(a Auditor) { a.Want(user, budget, amount, limit) })
	}
}

// Refused reports that the latest Want of a user was refused.
func Refused(user any, code, message string) {
	if Enabled {
		report(func(a Auditor) { a.Refused(user, code, message) })
	}
}

// Hold reports that a user has got an amount. Call Release or End before the budget gets it back.
func Hold(user any, r Resource, amount, limit int64) {
	if Enabled {
		report(func(a Auditor) { a.Hold(user, r, amount, limit) })
	}
}

// Release ends a Hold, if there is one.
func Release(user any, r Resource) {
	if Enabled {
		report(func(a Auditor) { a.Release(user, r) })
	}
}

// Follow names a function that reports whether a user should have ended by now. It does nothing after End.
func Follow(user any, lingers func() bool) {
	if Enabled {
		report(func(a Auditor) { a.Follow(user, lingers) })
	}
}

// End reports that a user has given back all that it had.
func End(user any) {
	if Enabled {
		report(func(a Auditor) { a.End(user) })
	}
}

// ListChanged reports that the node has refused to list the keys as they were after an entry.
func ListChanged(at raft.Index) {
	if Enabled {
		report(func(a Auditor) { a.ListChanged(at) })
	}
}
