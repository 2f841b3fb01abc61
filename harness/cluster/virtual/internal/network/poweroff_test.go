package network

import (
	"errors"
	"io"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/internal/harness/control"
)

func TestThePeerOfAMachineWithoutPowerLearnsItOnlyByAResetOrATimeout(t *testing.T) {
	for name, c := range map[string]struct {
		writes           bool
		restart          time.Duration // 0: never
		want             error
		earliest, latest time.Duration
	}{
		"data after the restart": {true, 2 * time.Second, syscall.ECONNRESET, 3 * time.Second, 4 * time.Second},
		"a probe":                {false, 2 * time.Second, syscall.ECONNRESET, goOptions.Idle, goOptions.Idle + time.Second},
		"no answer to probes":    {false, 0, syscall.ETIMEDOUT, 150 * time.Second, 150*time.Second + time.Second},
		"no answer to data":      {true, 0, syscall.ETIMEDOUT, resentFor, resentFor + retransmissionMax},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := New(1, time.Millisecond, Window, &limit.Set{})
			near, _ := pair(t, n)
			began := time.Now()
			n.hosts["b"].PowerOff()
			if c.writes {
				_, err := near.Write([]byte("x"))
				must(t, err)
			}
			if c.restart > 0 {
				time.AfterFunc(c.restart, func() { n.Start("b") })
			}
			_, err := near.Read(make([]byte, 1))
			if took := time.Since(began); !errors.Is(err, c.want) || took < c.earliest || took > c.latest {
				t.Errorf("%s: the read returned %v after %v", name, err, took)
			}
		})
	}
}

func TestTheEndOfAContainerBehindACutNeverReachesItsPeer(t *testing.T) {
	for name, c := range map[string]struct {
		cut                     []control.Link
		process, closes, writes bool
		want                    error
	}{
		"a kill":                        {cut: Both("a", "b"), want: os.ErrDeadlineExceeded},
		"a stop":                        {cut: Both("a", "b"), closes: true, want: os.ErrDeadlineExceeded},
		"the peer writes":               {cut: Both("a", "b"), writes: true, want: syscall.ECONNRESET},
		"a cut of the other direction":  {cut: []control.Link{{From: "a", To: "b"}}, want: io.EOF},
		"no cut":                        {want: io.EOF},
		"a process, whose kernel stays": {cut: Both("a", "b"), process: true, want: io.EOF},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := New(1, time.Millisecond, Window, &limit.Set{})
			if !c.process {
				n.EndHostsAsContainers()
			}
			near, far := pair(t, n)
			near.(*Conn).SetOptions(LinuxOptions)

			cut := n.cut(c.cut, 1)
			if c.closes {
				must(t, far.Close())
			}
			n.hosts["b"].Kill()
			n.Start("b")
			must(t, cut.Heal(t.Context()))

			if c.writes {
				_, err := near.Write([]byte("x"))
				must(t, err)
			}
			must(t, near.SetReadDeadline(time.Now().Add(time.Hour)))
			if _, err := near.Read(make([]byte, 1)); !errors.Is(err, c.want) {
				t.Errorf("%s: the read returned %v, want %v", name, err, c.want)
			}
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
