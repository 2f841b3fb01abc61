package loadgen

import (
	"sync"
	"time"
)

// hurryFor is how long a calm load keeps its full rate after an event.
const hurryFor = 400 * time.Millisecond

// attention decides how fast the clients of a load with LoadConfig.Calm are.
//
// No client rests for longer than backOffMax, unless the full rate demands it. The checks of availability count such a pause as a wait, so
// their bounds mean the same as in other loads.
type attention struct {
	mu      sync.Mutex
	hurries int           // calls of Hurry that have not ended
	until   time.Time     // when the last one loses its effect
	raised  chan struct{} // closed when resting clients must look at their pause again
	outages map[route]*outage
}

// route is the way in which a client chooses its node. Clients with the same route meet the same outages.
type route struct {
	toLeader bool
	node     string // empty if the client changes its node
}

// outage is a time in which the clients of a route fail. One of them goes on to notice its end, and the others rest.
type outage struct {
	route  route
	prober int
	over   bool
}

// Hurry gives a load with LoadConfig.Calm its full rate, until shortly after the call of `end`. It has no effect on other loads.
func (l *Load) Hurry() (end func()) {
	a := &l.attention
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.hurried() {
		a.raise()
	}
	a.hurries++
	return sync.OnceFunc(func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.hurries--
		a.until = time.Now().Add(hurryFor)
	})
}

// The caller of hurried and raise holds mu.
func (a *attention) hurried() bool { return a.hurries > 0 || time.Now().Before(a.until) }

func (a *attention) raise() {
	if a.raised != nil {
		close(a.raised)
		a.raised = nil
	}
}

func (w *worker) route() route {
	switch {
	case w.id < w.load.config.LeaderClients:
		return route{toLeader: true}
	case w.failsOver():
		return route{}
	}
	return route{node: w.node}
}

// noteOutage lets a client that keeps failing join an outage. The first success of such a client ends the outage for all.
func (w *worker) noteOutage() {
	if w.load.config.Calm == 0 {
		return
	}
	a := &w.load.attention
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case w.outage == nil && w.failed >= patientAfter:
		r := w.route()
		if a.outages[r] == nil {
			a.outages[r] = &outage{route: r, prober: w.id}
		}
		w.outage = a.outages[r]
	case w.outage != nil && w.failed == 0 && !w.outage.over:
		w.outage.over = true
		delete(a.outages, w.outage.route)
		a.until = time.Now().Add(hurryFor)
		a.raise()
	}
}

// rest returns the time from the start of the client's last operation to its next one. The channel is closed when this time may have
// become shorter.
func (w *worker) rest() (time.Duration, <-chan struct{}) {
	config, a := &w.load.config, &w.load.attention
	interval := config.interval(config.Rate)
	if config.Calm == 0 {
		return max(interval, w.backOff()), nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.raised == nil {
		a.raised = make(chan struct{})
	}
	if w.outage != nil && w.outage.over {
		w.outage, w.failed = nil, 0
	}
	switch {
	case w.outage != nil && w.outage.prober == w.id:
		return max(interval, w.backOff()), nil
	case w.outage != nil:
		return max(interval, backOffMax), a.raised
	case a.hurried():
		return interval, nil
	}
	return max(interval, min(config.interval(config.Calm), backOffMax)), a.raised
}

// awaitTurn waits until the client's next operation is due. It returns false if the load stops first.
func (w *worker) awaitTurn(timer *time.Timer, began time.Time) bool {
	rest, raised := w.rest()
	timer.Reset(w.untilTurn(rest - time.Since(began)))
	for {
		select {
		case <-w.load.stopping.Done():
			return false
		case <-timer.C:
			return w.load.stopping.Err() == nil // if both channels are ready, select may choose the timer
		case <-raised:
		}
		before := rest
		rest, raised = w.rest()
		if rest < before { // the clients wake together, so each takes a random place in the interval
			place := time.Duration(w.rand.Float64() * float64(rest))
			timer.Reset(min(before-time.Since(began), max(rest-time.Since(began), place)))
		}
	}
}
