package stream

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

func TestAStreamGoesOnOnlyAfterTheOperationThatLastReadIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var opened []calls.Number
		follow := func(ctx context.Context, _ string, from calls.Watching, deliver func(...calls.Message)) error {
			opened = append(opened, from.After)
			deliver(calls.Message{Position: from.After + 1})
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
			return errors.New("broken")
		}
		var r Reader
		defer r.Close()
		for i, c := range []struct{ input, want string }{
			{`{"after":0,"wait":20}`, `[{"position":1}]`},
			{`{"after":1,"continues":1,"wait":20}`, `[]`},
			{`{"after":5,"continues":1,"wait":20}`, `[{"position":6}]`},
			{`{"after":6,"continues":3,"wait":2000}`, "the stream has ended: broken"},
			{`{"after":6,"continues":4,"wait":20}`, `[{"position":7}]`},
		} {
			result := r.Watch(t.Context(), linearizability.Operation{ID: int64(i + 1), Value: c.input}, follow)
			got := result.Error
			if result.Outcome == linearizability.OK {
				got = *result.Got
			}
			if got != c.want {
				t.Errorf("watch %s returned %s, want %s", c.input, got, c.want)
			}
		}
		if want := []calls.Number{0, 5, 6}; !slices.Equal(opened, want) {
			t.Errorf("the reader opened streams after %v, want %v", opened, want)
		}
	})
}

func TestAWatchReturnsAWholeBurstAlthoughItsGoroutineIsPreempted(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in virtual time
	synctest.Test(t, func(t *testing.T) {
		const burst = 100
		follow := func(ctx context.Context, _ string, _ calls.Watching, deliver func(...calls.Message)) error {
			for position := range calls.Number(burst) {
				deliver(calls.Message{Position: position + 1})
				runtime.Gosched()
			}
			<-ctx.Done()
			return nil
		}
		var r Reader
		defer r.Close()

		result := r.Watch(t.Context(), linearizability.Operation{ID: 1, Value: `{"after":0,"wait":20}`}, follow)
		if got, err := calls.Parse[[]calls.Message](*result.Got); len(got) != burst {
			t.Errorf("the watch returned %d of %d messages (error: %v)", len(got), burst, err)
		}
	})
}

func TestAFullStreamReadsNoFurtherBeforeItsConnectionCloses(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		var closed atomic.Bool
		follow := func(ctx context.Context, _ string, _ calls.Watching, deliver func(...calls.Message)) error {
			context.AfterFunc(ctx, func() { // as net/http does
				for range 100 {
					runtime.Gosched()
				}
				closed.Store(true)
			})
			for ctx.Err() == nil {
				deliver(calls.Message{})
			}
			if !closed.Load() {
				t.Error("the stream continued before its connection was closed")
			}
			return nil
		}

		var r Reader
		r.Watch(t.Context(), linearizability.Operation{ID: 1, Value: `{"after":0,"wait":20}`}, follow)
		synctest.Wait()
		r.Close()
	})
}
