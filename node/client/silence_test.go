package client_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/node/client"
)

// onKey is a node that leaves the requests for the key "k" to a function.
func onKey(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		answerAs(w, r.Host)
		asksForIndex := r.Method == http.MethodGet && r.Header.Get("If-None-Match") != ""
		if r.URL.Path == "/v1/kv/k" && !asksForIndex {
			serve(w, r)
		}
	}
}

// trickle sends a byte each second.
func trickle(w http.ResponseWriter, _ *http.Request) {
	for range 10 {
		time.Sleep(time.Second) // of virtual time, as everywhere in this file
		fmt.Fprint(w, "x")
		w.(http.Flusher).Flush()
	}
}

func TestAReadGoesOnWhileBytesMoveAndNoLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalls := onKey(func(w http.ResponseWriter, r *http.Request) {
			trickle(w, r)
			hanging(w, r)
		})
		c, _ := listing(t, client.Config{}, stalls, onKey(trickle))

		began := time.Now()
		v, err := c.Get(within(t), "k")
		if took := time.Since(began); err != nil || len(v.Data) != 10 || took.Round(time.Second) != 22*time.Second {
			t.Errorf("got %q and the error %v after %v, want two transfers of 10 s, and 2 s of silence", v.Data, err, took)
		}
	})
}

func TestALargeWriteGoesOnWhileBuffersDrain(t *testing.T) {
	const transfer = 20 * time.Second
	synctest.Test(t, func(t *testing.T) {
		slow := onKey(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(transfer)
			if timeout, _ := time.ParseDuration(r.URL.Query().Get("timeout")); timeout < transfer {
				w.WriteHeader(http.StatusRequestTimeout)
			}
		})
		c, _ := listing(t, client.Config{}, slow, slow, slow)

		if _, err := c.Put(within(t), "k", client.Value{Data: make([]byte, 900_000)}); err != nil {
			t.Error(err)
		}
	})
}

func TestALargeWriteLeavesANodeThatHangs(t *testing.T) {
	for answersProbes, limit := range map[bool]time.Duration{false: 3 * time.Second, true: 13 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c, places := listing(t, client.Config{}, nil, nodeOf{})
			places[0].run(onKey(func(w http.ResponseWriter, r *http.Request) {
				if !answersProbes {
					places[0].run(hanging)
				}
				hanging(w, r)
			}))

			began := time.Now()
			_, err := c.Put(within(t), "k", client.Value{Data: make([]byte, 160<<10)})
			if took := time.Since(began); err != nil || took > limit {
				t.Errorf("the write has ended with the error %v after %v, want success within %v", err, took, limit)
			}
		})
	}
}

// refusing is a node that refuses each request for a key after a second.
func refusing(code string) http.HandlerFunc {
	return onKey(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(time.Second)
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintf(w, `{"error":%q}`, code)
	})
}

func TestAFullDiskOrMemoryIsADefiniteFailureWithAnyDeadline(t *testing.T) {
	for _, code := range []string{"disk_full", "memory_full"} {
		for _, limit := range []time.Duration{1500 * time.Millisecond, 3 * time.Second, 5 * time.Second, time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				c, _ := listing(t, client.Config{}, refusing(code))
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()

				err := calls["put"](ctx, c)
				if codeOf(err) != code || client.OutcomeOf(err) != client.Failed || ctx.Err() != nil {
					t.Errorf("got the error %v, want %s within %v", err, code, limit)
				}
			})
		}
	}
}

func TestAWriteOutlastsADiskThatIsFullForAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, places := listing(t, client.Config{}, refusing("disk_full"))
		time.AfterFunc(2500*time.Millisecond, func() { places[0].run(nodeOf{}) })
		if err := calls["put"](within(t), c); err != nil {
			t.Error(err)
		}
	})
}

func TestAnAttemptThatTheDeadlineCutsDoesNotHideTheLastRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := listing(t, client.Config{}, refusing("no_leader"))
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()

		if err := calls["put"](ctx, c); codeOf(err) != "no_leader" || client.OutcomeOf(err) != client.Unknown {
			t.Errorf("got the error %v, want no_leader with an unknown outcome", err)
		}
	})
}
