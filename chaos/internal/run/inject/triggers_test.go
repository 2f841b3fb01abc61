package inject

import (
	"context"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/schedule"
)

func TestADelayedInjectionAlsoDelaysAnOverlappingInjection(t *testing.T) {
	at := func(when, lasts time.Duration) *Scheduled {
		event := schedule.Event{When: schedule.At(when), For: lasts}
		return NewScheduled(event, fault.Injection{})
	}
	const later = 50 * time.Millisecond
	first, second := at(time.Second, time.Second), at(time.Second+later, time.Second)
	second.before = []*Scheduled{first}
	in := &Injector{Clients: new(clients.Driver), start: time.Now().Add(-time.Minute)}
	came := make(chan time.Time, 1)
	go func() {
		if in.awaitTrigger(context.WithoutCancel(t.Context()), second) {
			came <- time.Now()
		}
	}()
	first.begin(moment{at: time.Now()})
	first.takeEffect()
	if got := (<-came).Sub(first.effectiveAt); got < later {
		t.Errorf("the second fault began %v after the first, want at least %v", got, later)
	}
	third := at(3*time.Second, time.Second) // planned for 1 s after the end of the first fault
	third.before = second.before
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if in.awaitTrigger(ctx, third) {
		t.Error("the third fault began while the first one was in force")
	}
	close(first.done)
	if !in.awaitTrigger(t.Context(), third) {
		t.Error("the third fault did not begin, although the first fault had ended")
	}
}
