package transport

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// deadlined is a connection that counts the status lines that are written before its deadline.
type deadlined struct {
	http.ResponseWriter
	deadline time.Time
	written  int
}

func (w *deadlined) SetWriteDeadline(deadline time.Time) error {
	w.deadline = deadline
	return nil
}

func (w *deadlined) WriteHeader(int) {
	if time.Now().Before(w.deadline) {
		w.written++
	}
}

func TestTheReceiverOfASnapshotReportsProgressForLongerThanOneWriteMayTake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, receiver := &deadlined{}, &Transport{cfg: Config{KeepAlive: time.Second, WriteTimeout: 2 * time.Second}}
		stop := receiver.reportProgress(w, http.NewResponseController(w))
		<-time.After(time.Minute + time.Second/2)
		if stop(); w.written != 60 {
			t.Errorf("%d reports arrived in a minute, want one in each second", w.written)
		}
	})
}
