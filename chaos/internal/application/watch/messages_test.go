package watch

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/backend/containers"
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

// call sends commands in one write, and their reply unless that is empty. A semicolon separates them.
func (r redis) call(commands, reply string) {
	text := ""
	for command := range strings.SplitSeq(commands, ";") {
		words := strings.Fields(command)
		text += fmt.Sprintf("*%d\r\n", len(words))
		for _, word := range words {
			text += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
		}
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

// pollingWith returns a project whose worker sends some writes each second, and others after the fault. No command finds anything.
func pollingWith(before, after []string) *project {
	return &project{sends: func(l *tap.Listener, since time.Duration) {
		if !onTheSecond(since) || duringFault(since) {
			return
		}

		writes := before
		if since > 0 {
			writes = after
		}
		for _, commands := range writes {
			redisOf(l, "worker", 1, since).call(commands, strings.Repeat("$-1\r\n", 1+strings.Count(commands, ";")))
		}
	}}
}

func TestEachPollMustComeAgainInSomeForm(t *testing.T) {
	for name, c := range map[string]struct {
		before, after []string
		troubles      int
	}{
		"a write is split":         {[]string{"LPOP mails; LPOP reports"}, []string{"LPOP mails", "LPOP reports"}, 0},
		"two writes are joined":    {[]string{"LPOP mails", "LPOP reports"}, []string{"LPOP reports; LPOP mails"}, 0},
		"a key has a new token":    {[]string{"LPOP inbox:xbkdpq"}, []string{"LPOP inbox:kqzvwm"}, 0},
		"a queue has a new number": {[]string{"LPOP inbox:7", "LPOP inbox:8"}, []string{"LPOP inbox:21", "LPOP inbox:22"}, 0},
		"a shape changes":          {[]string{"HGET jobs first", "HGET jobs count"}, []string{"HGET jobs next", "HGET jobs count"}, 0},
		"a part of a write ends":   {[]string{"LPOP mails; LPOP reports"}, []string{"LPOP mails"}, 1},
		"a numbered queue ends":    {[]string{"LPOP jobs1", "LPOP jobs2"}, []string{"LPOP jobs1"}, 1},
		"a blocking one ends":      {[]string{"BRPOP jobs:1 1", "BRPOP jobs:2 1"}, []string{"BRPOP jobs:2 1"}, 1},
		"its name is still sent":   {[]string{"HGET jobs first", "HGET jobs count"}, []string{"HGET jobs count"}, 1},
	} {
		if r := ran(t, pollingWith(c.before, c.after)); len(r.Troubles()) != c.troubles || len(r.Suspicions) > 0 {
			t.Errorf("%s: the troubles are %+v, and the suspicions %+v", name, r.Troubles(), r.Suspicions)
		}
	}
}

func TestAShapeThatEndsWithoutAFaultTooIsUsual(t *testing.T) {
	p := pollingWith([]string{"HGET jobs first", "HGET jobs count"}, []string{"HGET jobs count"})
	r := ran(t, p)
	p.control(t, r)
	if len(r.Troubles()) != 1 || !r.AllUsual() {
		t.Errorf("the control has not explained %+v", r.Troubles())
	}
}

// subscribing returns a project whose worker subscribes to some channels, and to others after the fault.
func subscribing(before, after string) *project {
	return &project{sends: func(l *tap.Listener, since time.Duration) {
		c := redisOf(l, "worker", 1, since)
		if since == faultAt-healAt {
			c.see(containers.Piece{End: true})
		}

		channels := map[time.Duration]string{time.Second - healAt: before, time.Second: after}
		for channel := range strings.FieldsSeq(channels[since]) {
			c.call("SUBSCRIBE "+channel, "")
		}
	}}
}

func TestASubscriptionWithANewTokenReplacesOneLostSubscription(t *testing.T) {
	for channels, troubles := range map[[2]string]int{
		{"replies:x7k2pq", "replies:kqzvwm"}:           0,
		{"kqzvwm.replies", "x7k2pq.replies"}:           0,
		{"kqzvwm xbkdpq", "pwmzrt gq/hs+v"}:            0,
		{"to:kqzvwm to:x7k2pq", "to:a1b2c3 to:d4e5f6"}: 0,

		{"jobs", "replies:kqzvwm"}:          1,
		{"to:all to:kqzvwm", "to:xbkdpq"}:   1,
		{"to:all to:x7k2pq", "to:a1b2c3"}:   1,
		{"to:mails to:reports", "to:mails"}: 1,
	} {
		if r := ran(t, subscribing(channels[0], channels[1])); len(r.Troubles()) != troubles {
			t.Errorf("%q: the troubles are %+v", channels, r.Troubles())
		}
	}
}

func TestASubscriptionMustComeAgainAlthoughEachCopyHasItsOwnToken(t *testing.T) {
	first := ran(t, subscribing("replies:kqzvwm", "replies:kqzvwm"))
	for after, troubles := range map[string]int{"replies:pwmzrt": 0, "": 1} {
		r, err := subscribing("replies:xbkdpq", after).run(t, application.System{Baseline: first.Baseline})
		if err != nil || len(r.Troubles()) != troubles {
			t.Errorf("with %q, the troubles are %+v, and the error is %v", after, r.Troubles(), err)
		}
	}
}

func TestAPassNamesEachConnectionThatTheLabCannotRead(t *testing.T) {
	request := func(text string) containers.Piece { return containers.Piece{FromClient: true, Data: []byte(text)} }
	response := func(text string) containers.Piece { return containers.Piece{Data: []byte("HTTP/1.1 " + text)} }
	get := request("GET / HTTP/1.1\r\n\r\n")

	for name, c := range map[string]struct {
		pieces []containers.Piece
		want   string
	}{
		"HTTP":       {[]containers.Piece{get, response("204 No Content\r\n\r\n")}, "no data was checked"},
		"TLS":        {[]containers.Piece{request("\x16\x03\x01\x00\x01a"), request("\x17\x03\x03\x00\x01a")}, "on worker → db (TLS)"},
		"MQTT":       {[]containers.Piece{request("\x10\x0d\x00\x04MQTT")}, "on worker → db (unknown protocol)"},
		"WebSocket":  {[]containers.Piece{get, response("101 OK\r\nUpgrade: websocket\r\n\r\n")}, "on worker → db (unknown protocol)"},
		"events":     {[]containers.Piece{get, response("200 OK\r\n\r\n")}, "on worker → db (open stream GET /)"},
		"a gap":      {[]containers.Piece{get, {Gap: true, Data: []byte("\x01")}}, "on worker → db (missed bytes)"},
		"a last gap": {[]containers.Piece{get, {Gap: true, End: true}}, "on worker → db (missed bytes)"},
	} {
		r := ran(t, &project{sends: func(l *tap.Listener, since time.Duration) {
			for i := 0; i < len(c.pieces) && since == time.Second-healAt; i++ {
				redisOf(l, "worker", 1, since).see(c.pieces[i])
			}
		}})

		r.Containers = nil // their reservations would follow
		if !strings.HasSuffix(r.DataChecked(), c.want) {
			t.Errorf("%s: a PASS says: %s", name, r.DataChecked())
		}
	}
}
