package tap

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"
)

// stoppedAPI is the process of api.
type stoppedAPI struct {
	*world
	onSignal  string // "ends", "finishes" or "ignores"
	signalled atomic.Bool
	dead      atomic.Bool
}

func (a *stoppedAPI) Signal(context.Context, string) (time.Duration, error) {
	a.signalled.Store(true)
	a.dead.Store(a.onSignal == "ends")
	return 10 * time.Second, nil
}

func (a *stoppedAPI) Kill(context.Context, string) error {
	a.dead.Store(true)
	return nil
}

func (a *stoppedAPI) HasEnded(context.Context, string) bool {
	return a.dead.Load() || a.signalled.Load() && a.onSignal == "finishes"
}

func (a *stoppedAPI) serve(ctx context.Context, id int64) error {
	err := a.incr(ctx, id)
	if a.dead.Load() {
		return io.EOF
	}
	return err
}

func TestAStopDropsAQuickRequestUnlessTheReplicaFinishesIt(t *testing.T) {
	for onSignal, drops := range map[string]bool{"ends": true, "ignores": true, "finishes": false} {
		inWorld(t, nil, func(t *testing.T, w *world) {
			api := &stoppedAPI{world: w, onSignal: onSignal}
			w.charge = api.serve

			stop, err := w.Stopper("api", "api").Stop(t.Context(), api)
			if err != nil || !stop.Busy || (stop.Dropped != "") != drops || stop.Killed != (onSignal == "ignores") {
				t.Errorf("a replica that %s has the stop %+v, and the error %v", onSignal, stop, err)
			}
		})
	}
}

// failsLater is a load whose next call finds no replica, as behind a proxy that knows only one address.
type failsLater struct{ *world }

func (f failsLater) Request(ctx context.Context, name string, id int64) string {
	return f.world.Request(ctx, name, id) + "connection refused"
}

func TestAReplicaThatHasAnsweredIsNotBlamedForTheRestOfTheRequest(t *testing.T) {
	inWorld(t, nil, func(t *testing.T, w *world) {
		w.Application = failsLater{w}
		stop, err := w.Stopper("api", "api").Stop(t.Context(), &stoppedAPI{world: w, onSignal: "finishes"})
		if err != nil || !stop.Busy || stop.Dropped != "" {
			t.Errorf("the stop is %+v, with the error %v", stop, err)
		}
	})
}

func TestARequestThatTheDelayAloneFailsDoesNotWorkWithoutAStop(t *testing.T) {
	for patience, want := range map[time.Duration]bool{heldAfterSignal / 2: false, timeout: true} {
		inWorld(t, nil, func(t *testing.T, w *world) {
			w.charge = func(ctx context.Context, id int64) error {
				ctx, cancel := context.WithTimeout(ctx, patience)
				defer cancel()
				return w.incr(ctx, id)
			}
			if works, err := w.Stopper("api", "api").WorksWithoutStop(t.Context()); works != want || err != nil {
				t.Errorf("with a timeout of %v, the result is %v, with the error %v", patience, works, err)
			}
		})
	}
}
