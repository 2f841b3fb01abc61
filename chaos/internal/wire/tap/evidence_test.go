package tap

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sleep"
)

var small, larger = strings.Repeat("\x01", 20), strings.Repeat("\x01", 80)

// exchange sends each request, and a small reply to it.
func (c *wire) exchange(ctx context.Context, requests ...string) {
	for _, request := range requests {
		c.send(ctx, true, request)
		c.send(ctx, false, small)
	}
}

func smallIsIdle(w *world) {
	w.Catalog.Idle = append(w.Catalog.Idle, idle("api", "store", "about 32 bytes"),
		idle("store", "api", "reply of about 32 bytes to about 32 bytes"))
}

func smallSteps(w *world) int {
	return len(slices.DeleteFunc(w.Catalog.All(), func(s steps.Listed) bool { return s.Message != "about 32 bytes" }))
}

func TestOpaqueMessagesOfARequestAreStepsAlthoughTheIdleProjectSendsTheirSize(t *testing.T) {
	for name, c := range map[string]struct {
		before []string
		pause  time.Duration // before the last small message
		want   int
	}{
		"BEGIN, INSERT, COMMIT": {[]string{small, larger}, 0, 2},
		"slow work":             {[]string{larger}, time.Second, 1},
		"all of the same size":  {slices.Repeat([]string{small}, 5), 0, 6},
	} {
		change := func(_ *testing.T, w *world) {
			smallIsIdle(w)
			w.charge = func(ctx context.Context, _ int64) error {
				store := w.dial("api", "store")
				store.exchange(ctx, c.before...)
				sleep.For(ctx, c.pause)
				store.exchange(ctx, small)
				return nil
			}
		}
		inWorld(t, change, func(t *testing.T, w *world) {
			if smallSteps(w) != c.want {
				t.Errorf("%s: the steps are %q", name, stepsOf(w))
			}
		})
	}
}

func TestAnOpaquePollOnTheConnectionOfARequestIsNoStep(t *testing.T) {
	change := func(t *testing.T, w *world) {
		smallIsIdle(w)
		pooled := w.dial("api", "store")
		go func() {
			for sleep.For(t.Context(), time.Second) {
				pooled.exchange(t.Context(), small)
			}
		}()
		w.charge = func(ctx context.Context, _ int64) error {
			pooled.exchange(ctx, larger)
			return nil
		}
	}
	inWorld(t, change, func(t *testing.T, w *world) {
		if smallSteps(w) > 0 {
			t.Errorf("the steps are %q", stepsOf(w))
		}
	})
}

// postsInPieces lets api send a body some time after its head.
func postsInPieces(pause time.Duration) func(*testing.T, *world) {
	return func(_ *testing.T, w *world) {
		w.charge = func(ctx context.Context, _ int64) error {
			c := w.dial("api", "store")
			c.send(ctx, true, "POST /charge HTTP/1.1\r\nContent-Length: 2\r\n\r\n")
			sleep.For(ctx, pause)
			if err := c.send(ctx, true, "{}"); err != nil {
				return err
			}
			w.note("whole")
			return c.send(ctx, false, "HTTP/1.1 204 No Content\r\n\r\n")
		}
	}
}

func TestAMessageInSeveralPiecesArrivesBeforeAnEndIsKilledOrPaused(t *testing.T) {
	for _, fault := range []steps.Fault{steps.KillSender, steps.PauseSender, steps.KillReceiver} {
		inWorld(t, postsInPieces(2*lastWork), func(t *testing.T, w *world) {
			w.events = nil
			w.OneAtATime = true
			trial := w.try(t, "POST", fault)
			if w.events[0] != "whole" || strings.Contains(trial.Evidence, "before the end") {
				t.Errorf("%s: the events are %q, and the evidence is %q", fault, w.events, trial.Evidence)
			}
		})
	}
}

func TestTheEvidenceSaysThatAKillHasCutItsMessageShort(t *testing.T) {
	inWorld(t, postsInPieces(3*time.Second), func(t *testing.T, w *world) {
		if trial := w.try(t, "POST", steps.KillSender); !strings.HasSuffix(trial.Evidence, "killed, before the end of this message") {
			t.Errorf("the evidence is %q", trial.Evidence)
		}
	})
}

func TestTheEvidenceOfNeverSaysThatKeepalivesAreAnswered(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		if trial := w.try(t, "INCR", steps.Never); !strings.Contains(trial.Evidence, "keepalives are answered") {
			t.Errorf("the evidence is %q", trial.Evidence)
		}
	})
}

func TestTheMessagesBehindBulkDataAreSteps(t *testing.T) {
	skipsUnlessItIntercepts := func(_ *testing.T, w *world) {
		w.charge = func(ctx context.Context, id int64) error {
			if !w.intercepts.Load() {
				return nil
			}
			return w.incr(ctx, id)
		}
	}
	inWorld(t, skipsUnlessItIntercepts, func(t *testing.T, w *world) {
		if got := stepsOf(w); !slices.Equal(got, usualSteps) || w.intercepts.Load() {
			t.Errorf("the steps are %q; the Tap still intercepts: %v", got, w.intercepts.Load())
		}
	})
}

func TestALastWordIntoALongClosedConnectionIsNoUnknownProtocol(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		c := w.dial("api", "store")
		c.send(t.Context(), true, "*1\r\n$4\r\nPING\r\n")
		c.close()

		sleep.For(t.Context(), 2*halfClosedMax)
		w.incr(t.Context(), w.NewID()) // a new connection sweeps the old ones
		c.send(t.Context(), false, "E\x00\x00\x00\x0bSFATAL\x00")
		if blind := w.Listener.Blind(); len(blind) > 0 {
			t.Errorf("the lab is blind on %q", blind)
		}
	})
}
