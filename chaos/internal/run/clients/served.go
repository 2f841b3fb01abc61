package clients

import (
	"context"
	"fmt"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/poll"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Completed returns the number of operations that have ended, with any outcome.
func (d *Driver) Completed() int { return d.Load.Counts().Total.Operations }

// Succeeded returns the number of operations that have succeeded.
func (d *Driver) Succeeded() int { return d.Load.Counts().Total.OK }

// EndWarmUp sets Driver.WarmUpOps.
func (d *Driver) EndWarmUp() { d.WarmUpOps = d.Completed() }

// ServedIn reports whether each function of the workload has succeeded at least once in a phase.
func (d *Driver) ServedIn(phase string) bool { return len(d.unservedIn(phase)) == 0 }

// unservedIn returns the functions of the workload that have not succeeded in a phase.
func (d *Driver) unservedIn(phase string) []linearizability.Kind {
	counts, _ := d.Load.Counts().Phase(phase)
	return sets.Filter(d.Prepared.Functions, func(kind linearizability.Kind) bool { return counts.Kinds[kind].OK == 0 })
}

// AwaitServed waits until ServedIn is true.
func (d *Driver) AwaitServed(ctx context.Context, phase string, limit time.Duration) {
	defer d.WaitingForService(phase, limit)()
	poll.AtMost(ctx, limit, func() bool { return d.ServedIn(phase) })
}

// WaitingForService is Console.Waiting for a wait until ServedIn is true. The limit is only printed.
func (d *Driver) WaitingForService(phase string, limit any) (end func()) {
	why := func() string {
		return strings.TrimSuffix(fmt.Sprintf("no successful %s; %s", humanize.List(d.unservedIn(phase)), d.LastErrors()), "; ")
	}
	return d.Console.Waiting(why, "clients to be served, at most %v", limit)
}

// LastErrors returns a line with the last error of each node.
func (d *Driver) LastErrors() string { return console.ByNode(d.Load.LastErrors()) }
