// Package warmup decides when a new cluster is fit for its first fault. The clients must be served, the lab must understand the statuses,
// and every node must have joined. Without these tests, a wrong adapter or a cluster that never formed would look like a bug that a fault
// has found.
//
//	err := gate.AwaitClients(ctx) // the clients have started
//	err = gate.AwaitStatus(ctx)
//	unjoined := gate.AwaitFormed(ctx)
//
// An error ends the run without a verdict, and tells the user what to change. A cluster that has worked and then hangs or crashes is no
// error here: the run goes on, and the checks report it.
//
// The [Gate] has no state of its own. Through the other parts, it may restart a node that failed to join, start the monitor, and add to
// the roster.
package warmup

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/dead"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/poll"
	"raftlab/chaos/internal/run/processes"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// Gate has the waits and tests that precede the first fault.
type Gate struct {
	Observer *live.Observer
	Pace     *pace.Pace
	Console  *console.Console
	Keeper   *processes.Keeper
	Clients  *clients.Driver
	Length   time.Duration // the least time for which the clients run
	Timeout  time.Duration // for their first replies, and again for their first successes
}

// Brief is the length of a warm-up that only shows that the clients work.
const Brief = time.Millisecond

// CheckAdapter returns the error of the system's method Validate, if there is one. The returned error also wraps control.ErrOption.
func CheckAdapter(system harness.System) error {
	if s, ok := harness.Capability[harness.Validator](system); ok {
		if err := s.Validate(); err != nil {
			return fmt.Errorf("%w: %w", control.ErrOption, err)
		}
	}
	return nil
}

// TryAdapter precedes the start of the clients. It returns an error if the first replies of the store don't fit the adapter.
func (g *Gate) TryAdapter(ctx context.Context) error {
	if g.Observer.HasMonitor() && g.Length <= Brief { // a brief warm-up would see only the refusals before the first election
		poll.AtMost(ctx, pace.UsualElection, func() bool { return g.Observer.LastElected() != "" })
	}
	g.Clients.ProveAdapter(ctx, g.Pace.FirstAnswerMax())
	return CheckAdapter(g.Observer.System)
}

// AwaitClients waits until each client has had a reply, then for Gate.Length, and then until each function of the workload has succeeded.
func (g *Gate) AwaitClients(ctx context.Context) (err error) {
	g.Clients.Load.Phase(clients.WarmUp)
	defer g.Clients.Hurry()()

	started := g.Console.Waiting(g.Clients.LastErrors, "each client's first reply, at most %v", g.Timeout)
	poll.AtMost(ctx, g.Timeout, g.Clients.Load.Started)
	started()
	sleep.For(ctx, g.Length)

	serving, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	limits := fmt.Sprintf("%v, or %v if no operation succeeds", g.Timeout, min(g.Timeout, humanize.Duration(g.Pace.FirstAnswerMax())))
	defer g.Clients.WaitingForService(clients.WarmUp, limits)()

	began := time.Now()
	var probed time.Time
	poll.Until(serving, func() bool {
		served := g.Clients.ServedIn(clients.WarmUp) && g.Clients.ProveAdapter(serving, 0)
		if served || time.Since(probed) > time.Second {
			err = g.Keeper.AwaitJoined(serving)
			if err == nil && g.Clients.Succeeded() == 0 {
				err = dead.CheckMajority(serving, g.Observer.Cluster)
			}
			probed = time.Now()
		}

		// Each reply of the store may reveal an error of the adapter.
		err = cmp.Or(err, CheckAdapter(g.Observer.System), g.unserved(ctx, time.Since(began)))
		return err != nil || served
	})
	return err
}
