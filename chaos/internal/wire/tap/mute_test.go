package tap

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/wire/steps"
)

func TestAConnectionStaysSilentUnlessItsClientMayLackATimeout(t *testing.T) {
	const startup, ready = "\x00\x00\x00\x10\x00\x03\x00\x00user\x00a\x00\x00", "R\x00\x00\x00\x08\x00\x00\x00\x00Z\x00\x00\x00\x05I"

	for message, c := range map[string]struct {
		exchange []string // the client begins
		stays    bool
	}{
		"GET":    {[]string{"*2\r\n$3\r\nGET\r\n$1\r\na\r\n", "$-1\r\n"}, true},
		"BLPOP":  {[]string{"*3\r\n$5\r\nBLPOP\r\n$1\r\na\r\n$1\r\n0\r\n"}, false},
		"SELECT": {[]string{startup, ready, "Q\x00\x00\x00\x0dSELECT 1\x00"}, false},
	} {
		change := func(_ *testing.T, w *world) {
			w.charge = func(ctx context.Context, _ int64) error {
				store := w.dial("api", "store")
				for i, text := range c.exchange {
					if err := store.send(ctx, i%2 == 0, text); err != nil {
						w.charge = func(context.Context, int64) error { return nil } // no next connection
						return err
					}
				}
				return nil
			}
		}
		inWorld(t, change, func(t *testing.T, w *world) {
			if trial := w.try(t, message, steps.Mute); trial.Hung != "api" || w.Listener.Mutes() != c.stays {
				t.Errorf("%s: %s", message, trial.Evidence)
			}
		})
	}
}

func TestAClientMayGiveUpAtItsThirdPingOfTwoMinutes(t *testing.T) {
	change := func(_ *testing.T, w *world) {
		w.charge = func(ctx context.Context, _ int64) error {
			ctx, cancel := context.WithTimeout(ctx, 6*time.Minute-time.Second)
			defer cancel()
			store := w.dial("api", "store")
			defer store.close()
			return store.send(ctx, true, "*2\r\n$3\r\nGET\r\n$1\r\na\r\n")
		}
	}
	inWorld(t, change, func(t *testing.T, w *world) {
		if trial := w.try(t, "GET", steps.Mute); trial.Hung != "" {
			t.Error(trial.Evidence)
		}
	})
}

func TestTheEvidenceOfMuteNamesTheSecondSilentConnection(t *testing.T) {
	pooled := func(_ *testing.T, w *world) {
		store := w.dial("api", "store")
		w.charge = func(ctx context.Context, _ int64) error {
			limited, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			if store.send(limited, true, "*2\r\n$3\r\nGET\r\n$1\r\na\r\n") == nil {
				return store.send(ctx, false, "$-1\r\n")
			}
			store.close()
			return w.dial("api", "store").send(ctx, true, "*1\r\n$5\r\nHELLO\r\n")
		}
	}
	inWorld(t, pooled, func(t *testing.T, w *world) {
		if trial := w.try(t, "GET", steps.Mute); !strings.Contains(trial.Evidence, "silent too; api still waits") {
			t.Error(trial.Evidence)
		}
	})
}
