package tap

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/wire/steps"
)

// migrator is a world in which the worker sends some commands to db at its next start.
type migrator struct {
	*world
	commands []string
}

func (m *migrator) migrate(ctx context.Context, commands ...string) {
	c := m.dial("worker", "db")
	for _, verb := range commands {
		if c.send(ctx, true, fmt.Sprintf("*2\r\n$3\r\n%s\r\n$4\r\nlock\r\n", verb)) != nil {
			return
		}
		m.note(verb)
		c.send(ctx, false, "+OK\r\n")
	}
}

func (m *migrator) Start(ctx context.Context, container string) error {
	go m.migrate(ctx, m.commands...)
	m.commands = nil
	return m.world.Start(ctx, container)
}

// firstStart returns the steps of a start that takes a lock, reads, and releases the lock.
func firstStart(t *testing.T, w *world) []steps.Listed {
	started := time.Now()
	(&migrator{world: w}).migrate(t.Context(), "SET", "GET", "DEL")
	w.events = nil
	return w.Listener.StepsOfStart([]netip.Addr{addresses["worker"]}, started, time.Now())
}

func TestTheDurableWritesOfAStartAreSteps(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		firstStart(t, w) // an earlier process at the same address
		var got []string
		for _, step := range firstStart(t, w) {
			got = append(got, step.String())
		}
		if want := []string{"worker → db: SET lock (start)", "worker → db: DEL lock (start)"}; !slices.Equal(got, want) {
			t.Errorf("the steps are %q, want %q", got, want)
		}
	})
}

func TestAServiceIsKilledBetweenTwoWritesOfItsStart(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		w.Catalog.Starts = firstStart(t, w)
		strike := steps.NewStrike(w.Catalog.Starts[0].Step, steps.KillSender)
		trial, err := w.Try(t.Context(), strike, &migrator{w, []string{"SET", "DEL"}})

		want := []string{"kill worker", "start worker", "SET", "kill worker", "start worker"}
		if err != nil || trial.Struck != 1 || !slices.Equal(w.events, want) {
			t.Errorf("the events are %q, want %q; the trial is %+v, with the error %v", w.events, want, trial, err)
		}
	})
}

func TestARestartThatMissesItsStepCanStillBeToBlame(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		w.Catalog.Starts = firstStart(t, w)
		trial, err := w.Try(t.Context(), steps.NewStrike(w.Catalog.Starts[0].Step, steps.KillSender), &migrator{world: w})
		if err != nil || trial.Struck != 0 || !trial.HasActed() {
			t.Errorf("the trial is %+v, with the error %v", trial, err)
		}
	})
}
