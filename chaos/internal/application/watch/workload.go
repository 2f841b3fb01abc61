package watch

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/harness"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/sets"
)

// This file starts, pauses and checks the user's load. It changes the workload, its loads and its request ids, and sets the calm pace in the
// timeline. checkLoad may also lock the load out after a burst, with a suspicion.

// workload is all loads of a run. demand.go decides its pace, and clients.go runs its commands.
type workload struct {
	*environment
	timeline *timeline
	fleet    *fleet
	findings *findings
	damages  *damages
	bursts   *bursts

	loads    []*load
	clients  int
	ids      *requestIDs
	paused   bool
	inFlight int // requests that haven't ended
	advised  sync.Once

	// For the pace of a calm load.
	requested  time.Time       // when the latest request began
	idAtFault  int64           // the last one before the current group of faults
	restsUntil application.Age // that a resting control must reach
}

// configure sets the pace and the range of ids. The load stays paused.
func (wl *workload) configure(config loadgen.LoadConfig) {
	wl.paused = true
	wl.clients = config.Clients
	if config.Calm > 0 {
		wl.timeline.calm = time.Duration(float64(time.Second) / config.Calm)
	}

	// Nine digits fit into any integer column, and no log has them by chance.
	base := 1e8 + rand.New(rand.NewPCG(config.Seed, 0)).Int64N(800)*idsMax
	*wl.ids = requestIDs{first: base + 1, last: base}
	wl.listener.ExpectIDs(base, base+idsMax-1)
}

// start starts the twins and the clients. Without a load, the clients do nothing.
func (wl *workload) start(ctx context.Context, c harness.Cluster, config loadgen.LoadConfig) (*loadgen.Load, error) {
	places := places{Cluster: c}
	for _, service := range wl.fleet.loadServices {
		if err := wl.addLoad(ctx, service); err != nil {
			return nil, err
		}
		places.nodes = append(places.nodes, harness.Node{Name: service})
	}
	if len(places.nodes) == 0 {
		places.nodes = c.Nodes()
	}

	config.Calm = 0                                         // wantsRequest decides
	config.Clients = max(config.Clients, 2*len(wl.loads)-1) // each load needs a client that stays with it
	config.Timeout = 24 * time.Hour

	d := &driver{wl.system, wl}
	config.Generator = d
	return loadgen.StartLoad(context.WithoutCancel(ctx), places, d, config)
}

// addLoad starts the twin of a service for its commands.
func (wl *workload) addLoad(ctx context.Context, service string) error {
	l := &load{Service: service, running: map[int64]execution{}, proven: map[string]time.Time{}, refuted: map[string]loadFailure{}}
	var files []string
	for _, command := range wl.system.Load {
		if command.Service == service {
			l.commands = append(l.commands, command)
			files = sets.Union(files, command.Files(wl.system.Dir))
		}
	}

	wl.lock()
	hosts, err := wl.fleet.containersOf(l.commands[0])
	wl.unlock()
	if err != nil {
		return err
	}
	l.twin, err = wl.inside.Twin(ctx, hosts[0].name, wl.system.Dir, files)
	if err != nil {
		return err
	}

	wl.lock()
	defer wl.unlock()
	l.enough = wl.timeline.timeLimit / 3
	wl.loads = append(wl.loads, l)
	return nil
}

// loadOf returns the load beside a service, or nil.
func (wl *workload) loadOf(service string) *load {
	return first(wl.loads, func(l *load) bool { return l.Service == service })
}

// awaitFirstSuccess waits until each command has succeeded once. One that has failed for a whole time limit is wrong, or the application is.
func (wl *workload) awaitFirstSuccess(ctx context.Context, patience time.Duration) (err error) {
	began := time.Now()
	wl.until(ctx, func() bool {
		l := first(wl.loads, func(l *load) bool { return len(l.proven) < len(l.commands) })
		if l == nil {
			return true
		}

		waited := time.Since(began)
		isOverdue := waited > patience+time.Duration(len(l.commands)-1)*l.longest
		if isOverdue || l.failures >= streak && waited > wl.timeline.timeLimit {
			err = fmt.Errorf("%s, even before any fault; %s", l.trouble(), l.advice())
		}
		return err != nil
	})
	return cmp.Or(err, context.Cause(ctx))
}

// awaitSecondFailure prolongs the warm-up of a load that has failed between successes, until it fails again or is no longer flaky. A flaky
// load recovers with a single success, and a timeout among the first, cold requests must not earn it that.
func (wl *workload) awaitSecondFailure(ctx context.Context) {
	began := time.Now()
	isUndecided := func(l *load) bool { return l.flaky && l.failed.Before(began) }
	wl.until(ctx, func() bool {
		return !slices.ContainsFunc(wl.loads, isUndecided) || time.Since(began) > 2*wl.timeline.timeLimit
	})
}

// pause begins no further request, and waits for those that run. It kills the ones that hang.
func (wl *workload) pause(ctx context.Context) {
	began := time.Now()
	wl.until(ctx, func() bool {
		wl.paused = true
		for _, l := range wl.loads {
			l.abandonRuns(began, wl.timeline.timeLimit/3)
		}
		return wl.inFlight == 0
	})
}

// resume ends a pause, unless single requests have the application to themselves. It acquires the lock.
func (wl *workload) resume() {
	wl.lock()
	defer wl.unlock()
	wl.paused = wl.timeline.single
}

// checkLoad says whether a load works again, and returns its troubles if that is overdue. It kills the requests that hang, and tolerates a
// refusal after a burst.
func (wl *workload) checkLoad(l *load, a wait) (condition, []trouble) {
	l.abandonRuns(a.since, wl.timeline.timeLimit/3)
	found, troubles := l.check(a, wl.timeline.timeLimit, time.Now())
	if len(troubles) == 0 {
		return found, nil
	}

	wl.bursts.tolerateRefusal(l, a, wl.listener.ServerErredSince(a.deadline), wl.findings)
	if wl.bursts.lockedOut {
		return condition{since: a.since}, nil
	}
	return found, troubles
}

// checkAll is checkLoad for all loads.
func (wl *workload) checkAll(a wait) (works bool, all []trouble) {
	works = true
	for _, l := range wl.loads {
		found, troubles := wl.checkLoad(l, a)
		works = works && found.missing == ""
		all = append(all, troubles...)
	}
	return works, all
}

// stillFails reports whether a trouble still applies at the end of the overtime. That of a load doesn't if its own request succeeds again,
// even if the load as a whole isn't working yet.
func (wl *workload) stillFails(t trouble, a wait) bool {
	return t.Symptom != application.LoadFails || slices.Contains(wl.loadOf(t.Service).failingChecks(a), t.Check())
}

// failsSince reports whether a load has not worked for long enough since a time.
func (wl *workload) failsSince(t, now time.Time) bool {
	return slices.ContainsFunc(wl.loads, func(l *load) bool { return !l.worksSince(t, now) })
}

// age returns the age of the copy, as Watch.Age does. The requests of bursts don't count.
func (wl *workload) age() application.Age {
	requests := int(wl.ids.last%idsMax) - wl.bursts.requests // with those of a burst, the control would be overloaded too
	return application.Age{Lived: time.Since(wl.timeline.began), Loaded: wl.timeline.loadedFor(time.Now()), Requests: requests}
}
