package watch

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/steps/tap"
	"raftlab/internal/containers"
)

// redis is a connection of a client to db.
type redis struct {
	l      *tap.Listener
	client string
	conn   uint64
}

// redisOf returns one of the connections of a client. They are new after the fault.
func redisOf(l *tap.Listener, client string, number uint64, since time.Duration) redis {
	if since > 0 {
		number += 100
	}
	return redis{l, client, number + 1000*uint64(len(client))}
}

func (r redis) see(piece containers.Piece) {
	piece.Conn = r.conn
	piece.Client = netip.AddrPortFrom(addressOf(r.client), 40000)
	piece.Server = netip.AddrPortFrom(addressOf("db"), 6379)
	r.l.See(piece)
}

// call sends a command, and its reply unless that is empty.
func (r redis) call(command, reply string) {
	words := strings.Fields(command)
	text := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		text += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}

	r.see(containers.Piece{FromClient: true, Data: []byte(text)})
	if reply != "" {
		r.see(containers.Piece{Data: []byte(reply)})
	}
}

func onTheSecond(since time.Duration) bool { return since%time.Second == 0 }

func duringFault(since time.Duration) bool { return since >= faultAt-healAt && since <= 0 }

// pollingForJobs returns a project in which some client polls for jobs, and the worker sends heartbeats. `poller` names it after the fault.
func pollingForJobs(poller string, beats bool) *project {
	return &project{extra: "worker-2", sends: func(l *tap.Listener, since time.Duration) {
		if !onTheSecond(since) || duringFault(since) {
			return
		}
		if since < 0 || beats {
			redisOf(l, "worker", 1, since).call("PUBLISH heartbeat alive", ":1\r\n")
		}
		if since < 0 {
			redisOf(l, "worker", 2, since).call("BRPOP jobs 1", "*-1\r\n")
		} else if poller != "" {
			redisOf(l, poller, 2, since).call("BRPOP jobs 1", "*-1\r\n")
		}
	}}
}

func ran(t *testing.T, p *project) *application.Record {
	t.Helper()
	r, err := p.run(t, application.System{})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAWorkerThatOnlySendsHeartbeatsHasNotRecovered(t *testing.T) {
	r := ran(t, pollingForJobs("", true))
	if got := symptoms(r); !slices.Equal(got, []string{"worker: asks for no work"}) || !strings.Contains(r.Troubles()[0].Detail, "BRPOP jobs") {
		t.Errorf("the troubles are %+v", r.Troubles())
	}
}

func TestAWorkerHasRecoveredIfItOrAStandbyAsksForWorkAgain(t *testing.T) {
	for _, poller := range []string{"worker", "worker-2"} {
		if r := ran(t, pollingForJobs(poller, true)); len(r.Troubles())+len(r.Suspicions) > 0 {
			t.Errorf("%s polls, but the troubles are %+v, and the suspicions %+v", poller, r.Troubles(), r.Suspicions)
		}
	}
}

func TestAHeartbeatThatCeasesIsOnlyASuspicion(t *testing.T) {
	r := ran(t, pollingForJobs("worker", false))
	if len(r.Troubles()) > 0 || len(r.Suspicions) != 1 || !strings.Contains(r.Suspicions[0].Text, "PUBLISH heartbeat") {
		t.Errorf("the troubles are %+v, and the suspicions %+v", r.Troubles(), r.Suspicions)
	}
}

func TestASubscriptionMustBeRenewedOnTheNewConnection(t *testing.T) {
	for renews, want := range map[bool][]string{true: nil, false: {"worker: asks for no work"}} {
		r := ran(t, &project{sends: func(l *tap.Listener, since time.Duration) {
			c := redisOf(l, "worker", 1, since)
			switch {
			case since == time.Second-healAt, since == time.Second && renews:
				c.call("SUBSCRIBE jobs", "*3\r\n$9\r\nsubscribe\r\n$4\r\njobs\r\n:1\r\n")
			case since == faultAt-healAt:
				c.see(containers.Piece{End: true})
			case since == time.Second:
				c.call("PING", "+PONG\r\n")
			}
		}})
		if got := symptoms(r); !slices.Equal(got, want) {
			t.Errorf("renews: %v; the troubles are %+v", renews, r.Troubles())
		}
	}
}

func TestAPollThatEndsWithoutAFaultTooIsUsual(t *testing.T) {
	p := pollingForJobs("", true)
	r := ran(t, p)
	p.control(t, r)
	if len(r.Troubles()) != 1 || !r.AllUsual() {
		t.Errorf("the control has not explained %+v", r.Troubles())
	}
}
