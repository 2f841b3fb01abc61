package lab

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/node/internal/kv"
)

func ask(t *testing.T, h http.Handler, method, target string, want int) string {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(method, target, nil))
	if w.Code != want {
		t.Errorf("%s %s returned status %d with the body %s, want status %d", method, target, w.Code, w.Body, want)
	}
	return w.Body.String()
}

func TestTheClockIsChangedOverHTTP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewClock()
		h := Handler(c, NewMachine(kv.New(), Limits{}, nil), new(Failpoint), slog.New(slog.DiscardHandler))
		for _, step := range []struct {
			method, query string
			off           time.Duration
			rate          float64
		}{
			{"GET", "", 0, 1},
			{"POST", "?jump=-3s", -3 * time.Second, 1},
			{"POST", "?offset=10s&rate=0.5", 7 * time.Second, 0.5},
			{"DELETE", "", 0, 1},
		} {
			var read clockReply
			if err := json.Unmarshal([]byte(ask(t, h, step.method, clockPath+step.query, 200)), &read); err != nil {
				t.Fatal(err)
			}
			if off := time.Until(read.Now); (off-step.off).Abs() > 200*time.Millisecond || read.Rate != step.rate || read.OffsetMs != float64(step.off.Milliseconds()) {
				t.Errorf("after %s %q the clock is %v ahead of the system clock and the reply is %+v; want a clock that is %v ahead, with rate %v", step.method, step.query, off, read, step.off, step.rate)
			}
		}
	})
}

func TestInvalidRequestsChangeNothing(t *testing.T) {
	c := NewClock()
	h := Handler(c, NewMachine(kv.New(), Limits{}, nil), new(Failpoint), slog.New(slog.DiscardHandler))
	for _, query := range []string{"", "?jump=", "?jump=5", "?jump=2h", "?rate=0", "?rate=-1", "?rate=NaN", "?rate=1000", "?offset=fast", "?hands=3", "?jump=1s&jump=2s"} {
		ask(t, h, "POST", clockPath+query, 400)
	}
	ask(t, h, "PUT", clockPath, 405)
	if got := c.Reading(); got.Offset != 0 || got.Rate != 1 {
		t.Errorf("after invalid requests, the clock has the state %+v, want offset 0 and rate 1", got)
	}
}
