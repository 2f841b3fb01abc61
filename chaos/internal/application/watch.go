package application

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/containers"
	"raftlab/internal/sleep"
)

// Watch follows the containers of a project through a run. Call AwaitStart, StartLoad and WarmUp; then Strike, Healed and Recover for each
// fault; then Settle; and in any case Stop.
type Watch struct {
	inside     containers.Containers
	system     *System // nil if the Watch looks only at the health checks of the services beside a cluster
	ask        func(ctx context.Context, endpoint string, how scheme) Answer
	containers []*container
	began      time.Time
	ctx        context.Context // ends with Stop
	stop       context.CancelFunc
	followers  sync.WaitGroup
	broken     context.Context // ends when a service has not recovered, or an invariant is violated
	breakOff   context.CancelFunc

	loadedUntil time.Time // when Settle began to stop the load

	mu         sync.Mutex
	bound      time.Duration
	ready      time.Time // all services had started
	warm       bool      // the Watch has learnt what works
	firstFault time.Time
	striking   int       // number of faults in force
	strikes    int       // number of faults that have begun
	recovered  int       // value of `strikes` at the latest recovery
	healed     time.Time // end of the latest fault
	asked      time.Time // start of the latest wait
	waiting    bool
	recoveries []recovery
	loads      []*load
	loadEnded  bool
	invariants []*invariant
	links      []Link
	unlinked   error
}

// New begins to watch the containers of an application. If `bound` is zero, the time for a recovery depends on the time of the start.
func New(inside containers.Containers, system *System, bound time.Duration) *Watch {
	return newWatch(inside, system, inside.Names(), bound, dialerOf(inside).askPort)
}

func newWatch(inside containers.Containers, system *System, names []string, bound time.Duration, ask func(context.Context, string,
	scheme) Answer) *Watch {
	w := &Watch{inside: inside, system: system, ask: ask, bound: bound, began: time.Now(), warm: system == nil}
	w.ctx, w.stop = context.WithCancel(context.Background())
	w.broken, w.breakOff = context.WithCancel(context.Background())
	for _, name := range names {
		c := &container{name: name, usual: map[int]Answer{}, schemes: map[int]scheme{}, log: errorLog{kinds: map[string]*complaint{}}}
		w.containers = append(w.containers, c)
	}
	for _, c := range w.containers {
		w.followers.Go(func() { w.follow(w.ctx, c) })
	}
	return w
}

// Healthy returns those containers that the engine calls healthy.
func Healthy(ctx context.Context, inside containers.Containers, names []string) (healthy []string, err error) {
	for _, name := range names {
		state, err := inside.State(ctx, name)
		if err != nil {
			return nil, err
		}
		if state.Healthy {
			healthy = append(healthy, name)
		}
	}
	return healthy, nil
}

// AwaitHealthy waits until containers that were healthy before the faults at a cluster are so again. The clock of the run began at `zero`.
func AwaitHealthy(ctx context.Context, inside containers.Containers, names []string, bound time.Duration, zero time.Time) *Record {
	w := newWatch(inside, nil, names, bound, dialerOf(inside).askPort)
	w.await(ctx, wait{since: time.Now(), limit: time.Now().Add(bound)})
	return w.Stop(ctx, zero)
}

// learning and hostsLoad need w.mu.
func (w *Watch) learning() bool { return !w.warm }

func (w *Watch) hostsLoad(name string) bool {
	return slices.ContainsFunc(w.system.Load, func(c Command) bool { return c.Service == name })
}

func (w *Watch) urgent() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waiting
}

func (w *Watch) readsLogs() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waiting && w.judgesLogs()
}

// judgesLogs is false while a load runs, whose requests may cause errors that are correct, such as "sold out". It needs w.mu.
func (w *Watch) judgesLogs() bool {
	return w.system != nil && !w.firstFault.IsZero() && (len(w.loads) == 0 || w.loadEnded)
}

// until calls `done` with w.mu held, until it returns true or ctx ends.
func (w *Watch) until(ctx context.Context, done func() bool) bool {
	for ; ctx.Err() == nil; sleep.For(ctx, 100*time.Millisecond) {
		w.mu.Lock()
		over := done()
		w.mu.Unlock()
		if over {
			return true
		}
	}
	return false
}

// boundMin is the default time for a recovery, unless the start of the project takes long.
const boundMin = 30 * time.Second

// AwaitStart waits until all services work, at most for the time `patience`.
func (w *Watch) AwaitStart(ctx context.Context, patience time.Duration) error {
	if err := w.awaitWorking(ctx, patience, 0); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ready = time.Now()
	var slowest time.Duration
	for _, c := range w.running() {
		c.born = c.state.Started
		if c.useless != "" || c.state.Once { // the lab has waited for it in vain
			continue
		}
		if n := len(c.outages); n > 0 && (c.outages[n-1].symptom != starting || c.serves()) { // a port that stays closed measures nothing
			slowest = max(slowest, c.since.Sub(w.began))
		}
		if c.state.HealthCheck != nil && len(c.outages) == 0 { // compose may have waited for it, before the Watch began
			slowest = max(slowest, w.began.Sub(c.born))
		}
	}
	w.bound = cmp.Or(w.bound, max(boundMin, 3*slowest.Round(time.Second)))
	if len(w.running()) == 0 {
		return fmt.Errorf("%w: all containers of the project have ended, so there is nothing to test", harness.ErrOption)
	}
	return nil
}

func (c *container) serves() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(c.usual)), Answer.serves)
}

// awaitWorking waits until all containers have had no symptom for a time.
func (w *Watch) awaitWorking(ctx context.Context, patience, lasting time.Duration) error {
	began, works := time.Now(), false
	w.until(ctx, func() bool {
		works = !slices.ContainsFunc(w.running(), func(c *container) bool {
			return c.looked.IsZero() || c.symptom != "" || c.looked.Sub(c.since) < lasting
		})
		return works || time.Since(began) > patience ||
			slices.ContainsFunc(w.running(), func(c *container) bool { return c.symptom == Down })
	})
	if works || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return fmt.Errorf("the application does not work without faults: %s; see nodes/*/log in the directory of the run",
		cmp.Or(w.Waits(), "its services fail from time to time"))
}

// running returns the containers that are no jobs. It needs w.mu.
func (w *Watch) running() []*container {
	return slices.DeleteFunc(slices.Clone(w.containers), func(c *container) bool { return c.job })
}

// Jobs returns the containers that have ended with success before the first fault.
func (w *Watch) Jobs() (names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.containers {
		if c.job {
			names = append(names, c.name)
		}
	}
	return names
}

// Waits says what does not work now.
func (w *Watch) Waits() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var parts []string
	for _, c := range w.running() {
		if c.symptom != "" {
			parts = append(parts, c.name+" "+c.detail)
		} else if r, complains := w.complaintOf(c, w.asked); complains {
			parts = append(parts, c.name+" logs "+shorten(r.example))
		}
	}
	for _, l := range w.loads {
		if !w.loadEnded && !l.worksSince(w.healed) {
			parts = append(parts, l.trouble().String())
		}
	}
	for _, i := range w.invariants {
		if i.pending != "" {
			parts = append(parts, i.Name+": "+i.pending)
		}
	}
	return strings.Join(parts, "; ")
}

// containersOf returns the containers in which a command can run.
func (w *Watch) containersOf(command Command) ([]*container, error) {
	var found []*container
	for _, c := range w.containers {
		if c.state.Service == command.Service {
			found = append(found, c)
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%w: x-raftlab has a command for the service %q, which has no container", harness.ErrOption,
			command.Service)
	}
	return found, nil
}

// warmUpMin is the time in which the Watch learns which errors the services log anyway.
const warmUpMin = 5 * time.Second

// WarmUp waits until each load has succeeded, and ends the learning. It fails if the load has not succeeded within `patience`.
func (w *Watch) WarmUp(ctx context.Context, patience time.Duration) error {
	began := time.Now()
	if err := w.awaitLoad(ctx, patience); err != nil {
		return err
	}
	sleep.For(ctx, warmUpMin-time.Since(began))
	if err := w.awaitWorking(ctx, patience, steady); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.warm = true
	for _, c := range w.containers {
		c.restarts = nil
	}
	return nil
}

// Strike says that a fault begins, which stops these containers.
func (w *Watch) Strike(stopped []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.firstFault = cmp.Or(w.firstFault, time.Now())
	w.striking++
	w.strikes++
	for _, c := range w.containers {
		if slices.Contains(stopped, c.name) {
			c.struck, c.stops = true, append(c.stops, outage{from: time.Now()})
		}
	}
}

// Healed says that a fault has ended.
func (w *Watch) Healed() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.striking--
	w.healed = time.Now()
	for _, c := range w.containers {
		for i := range c.stops {
			if w.striking == 0 && c.stops[i].to.IsZero() {
				c.stops[i].to = w.healed
			}
		}
	}
}

// UntilBroken returns a context that ends when a service has not recovered or an invariant is violated. Further faults would only blur the
// cause.
func (w *Watch) UntilBroken(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(w.broken, cancel)
	return ctx, cancel
}

// FindLinks learns from the connections of the containers which service talks to which.
func (w *Watch) FindLinks(ctx context.Context) {
	w.mu.Lock()
	states := map[string]containers.State{}
	for _, c := range w.running() {
		if len(c.state.Addresses) > 0 {
			states[c.name] = c.state
		}
	}
	w.mu.Unlock()
	err := harness.Parallel(slices.Sorted(maps.Keys(states)), func(name string) error {
		connections, err := w.inside.Connections(ctx, name)
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, connection := range connections {
			for _, peer := range states {
				link := Link{Client: states[name].Service, Server: peer.Service}
				if connection.Accepted {
					link = Link{Client: link.Server, Server: link.Client}
				}
				if slices.Contains(peer.Addresses, connection.Peer) && link.Client != link.Server && !slices.Contains(w.links, link) {
					w.links = append(w.links, link)
				}
			}
		}
		return err
	})
	w.unlinked = err
	slices.SortFunc(w.links, func(a, b Link) int { return cmp.Or(cmp.Compare(a.Server, b.Server), cmp.Compare(a.Client, b.Client)) })
}

// Stop ends all looks, and returns what the Watch has seen. The clock of the run began at `zero`.
func (w *Watch) Stop(ctx context.Context, zero time.Time) *Record {
	w.stop()
	w.followers.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), engineTimeout)
	defer cancel()
	r := &Record{Jobs: w.Jobs(), Links: w.links, Unlinked: humanize.Error(w.unlinked), Bound: w.bound}
	for _, c := range w.running() {
		if w.system != nil && !w.firstFault.IsZero() {
			_ = w.readLog(ctx, c) // the run reports a log that cannot be read
		}
		seen := c.record(zero)
		seen.UnderLoad = w.underLoad(c)
		r.Containers = append(r.Containers, seen)
	}
	for _, done := range w.recoveries {
		for i, t := range done.troubles {
			done.troubles[i].Logged = w.errorBehind(t, done, zero)
		}
		r.Recoveries = append(r.Recoveries, done.record(zero))
	}
	if w.system != nil {
		r.Load = w.system.Load
	}
	for _, i := range w.invariants {
		found := i.record(zero)
		found.Lines = w.linesAbout(ctx, found.Output, zero)
		r.Invariants = append(r.Invariants, found)
	}
	return r
}

func (c *container) record(zero time.Time) Container {
	r := Container{Name: c.name, Service: cmp.Or(c.state.Service, c.name), Movable: c.state.Movable,
		HealthCheck: c.state.HealthCheck != nil && c.useless == "", NeverHealthy: c.useless,
		Restarts: len(c.restarts), Errors: c.log.frequent()}
	for _, port := range slices.Sorted(maps.Keys(c.usual)) {
		r.Ports = append(r.Ports, Port{port, c.usual[port]})
	}
	c.note(sight{}, time.Now())
	for _, o := range c.outages {
		if o.to.After(zero) {
			r.Outages = append(r.Outages, Span{max(0, o.from.Sub(zero)), o.to.Sub(zero), o.symptom})
		}
	}
	return r
}
