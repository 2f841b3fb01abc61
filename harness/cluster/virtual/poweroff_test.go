package virtual

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestThePeerOfAMachineWithoutPowerLearnsItOnlyByAResetOrATimeout(t *testing.T) {
	for name, c := range map[string]struct {
		writes           bool
		restart          time.Duration // 0: never
		want             error
		earliest, latest time.Duration
	}{
		"data after the restart": {true, 2 * time.Second, syscall.ECONNRESET, 3 * time.Second, 4 * time.Second},
		"a probe":                {false, 2 * time.Second, syscall.ECONNRESET, keepAlive, keepAlive + time.Second},
		"no answer to probes":    {false, 0, syscall.ETIMEDOUT, keptAlive, keptAlive + time.Second},
		"no answer to data":      {true, 0, syscall.ETIMEDOUT, resentFor, resentFor + retransmissionMax},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork(1, time.Millisecond)
			near, _ := pair(t, n)
			began := time.Now()
			n.hosts["b"].powerOff()
			if c.writes {
				_, err := near.Write([]byte("x"))
				must(t, err)
			}
			if c.restart > 0 {
				time.AfterFunc(c.restart, func() { n.start("b") })
			}
			_, err := near.Read(make([]byte, 1))
			if took := time.Since(began); !errors.Is(err, c.want) || took < c.earliest || took > c.latest {
				t.Errorf("%s: the read returned %v after %v", name, err, took)
			}
		})
	}
}

func TestAPowerCutOfTheDiskSilencesTheNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(1, time.Millisecond)
		near, _ := pair(t, n)
		d, p := newDisk(1, "b"), &process{host: n.hosts["b"], cancel: func() {}}
		p.disk = d
		p.last.Store(true)
		d.mount(p)
		d.arm(&powerCut{ended: make(chan struct{})})
		d.mu.Lock()
		d.cut()
		d.mu.Unlock()
		near.SetReadDeadline(time.Now().Add(time.Second))
		_, read := near.Read(make([]byte, 1))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, dialed := n.hosts["a"].dial(ctx, "tcp", "b:1")
		if !errors.Is(read, os.ErrDeadlineExceeded) || !errors.Is(dialed, context.DeadlineExceeded) {
			t.Errorf("the read returned %v, and the dial %v", read, dialed)
		}
	})
}
