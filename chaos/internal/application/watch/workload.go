package watch

import (
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/application"
)

// workload is all loads of a run, with what decides their pace. Watch.mu guards it.
type workload struct {
	loads      []*load
	loadPaused bool
	requests   int // executions of the loads that have not ended
	ids        requestIDs

	// A calm load: see demand.go.
	calm       time.Duration // between two requests that decide nothing; zero for a steady load
	clients    int
	requested  time.Time // when the latest request began
	idAtStrike int64     // the last one at groupBegan
	resting    bool      // the control only grows older
	restsUntil application.Age
	advised    sync.Once
}

func (all *workload) loadOf(service string) *load {
	return all.loads[slices.IndexFunc(all.loads, func(l *load) bool { return l.Service == service })]
}

// pilesUp reports whether the application is slower than the load. With the clients of a crowd, the lab itself would then overload it.
// If the newest request has ended, the older ones only hang.
func (all *workload) pilesUp(l *load) bool {
	const runningMax = 4

	for _, e := range l.running {
		if !e.began.Before(all.requested) {
			return len(l.running) >= runningMax
		}
	}
	return false
}

// stillFails is false for a request that succeeds, although its load does not count as working yet.
func (all *workload) stillFails(t trouble, a wait) bool {
	return t.Symptom != application.LoadFails || slices.Contains(all.loadOf(t.Service).failingChecks(a), t.Check())
}

// failsSince reports whether a load has not worked for long enough since a time.
func (all *workload) failsSince(t, now time.Time) bool {
	return slices.ContainsFunc(all.loads, func(l *load) bool { return !l.worksSince(t, now) })
}
