package lab

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

func TestTheFailpointDelaysAsManyEntriesAsItsTermsSay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logger := slog.New(slog.DiscardHandler)
		m := NewMachine(kv.New(), Limits{}, logger)
		h := Handler(NewClock(), m, new(Failpoint), logger)

		for i, c := range []struct {
			method, terms string
			status        int
			delay         time.Duration
		}{
			{http.MethodPut, "1*sleep(-1)", http.StatusBadRequest, 0},
			{http.MethodPut, "1*sleep(5)->panic", http.StatusBadRequest, 0},
			{http.MethodPut, "1*sleep(300)", http.StatusOK, 300 * time.Millisecond},
			{http.MethodGet, "", http.StatusMethodNotAllowed, 0},
			{http.MethodPut, "sleep(20)", http.StatusOK, 20 * time.Millisecond},
			{http.MethodDelete, "", http.StatusOK, 0},
		} {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(c.method, applyPath, strings.NewReader(c.terms)))

			began := time.Now()
			m.Apply(raft.Entry{Index: raft.Index(i + 1), Term: 1, Type: raft.EntryNoop})
			if w.Code != c.status || time.Since(began) != c.delay {
				t.Errorf("%s %s: got the status %d and a delay of %v", c.method, c.terms, w.Code, time.Since(began))
			}
		}
	})
}

func TestTheFailpointOfTheLogDelaysALine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var beforeLog Failpoint
		h := Handler(NewClock(), NewMachine(kv.New(), Limits{}, nil), &beforeLog, slog.New(slog.DiscardHandler))
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPut, logPath, strings.NewReader("sleep(300)")))

		var written strings.Builder
		began := time.Now()
		beforeLog.Before(&written).Write([]byte("line"))
		if written.String() != "line" || time.Since(began) != 300*time.Millisecond {
			t.Errorf("wrote %q after %v", &written, time.Since(began))
		}
	})
}
