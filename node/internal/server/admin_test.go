package server

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/node"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

func TestASnapshotIsTakenOnRequest(t *testing.T) {
	m := startOne(t, nil)
	do(t, m, "PUT", "/k", "v", "Idempotency-Key", "x").want(t, 200)
	var reply struct {
		Status string
		Index  raft.Index
		Taken  bool
	}
	decode(t, do(t, m, "POST", "/__pyraft/snapshot", "").want(t, 200), &reply)
	if reply.Status != "ok" || !reply.Taken || reply.Index != m.store.Applied() {
		t.Errorf("the snapshot request got the reply %+v, want a new snapshot at index %d", reply, m.store.Applied())
	}
	eventually(t, "the status shows the new snapshot", func() bool { return m.node.Status().Snapshot == reply.Index })
	first := reply.Index
	decode(t, do(t, m, "POST", "/__pyraft/snapshot", "").want(t, 200), &reply)
	if reply.Taken || reply.Index != first {
		t.Errorf("without new entries, the reply to a second snapshot request is %+v, want the index of the first snapshot", reply)
	}
	do(t, m, "POST", "/__pyraft/snapshot?to=x", "").wantError(t, 400, "bad_parameter")
	do(t, m, "GET", "/__pyraft/snapshot", "").wantError(t, 405, "method_not_allowed")
}

func TestFailedSnapshotRequestsGetTheRightStatus(t *testing.T) {
	m, fake := startFake(t, nil)
	for _, c := range []struct {
		err    error
		status int
		code   string
	}{
		{node.ErrStopped, 503, "shutting_down"},
		{errors.New("no space left on device"), 503, "snapshot_failed"},
		{context.DeadlineExceeded, 504, "timeout"},
	} {
		fake.snapshot = func(context.Context) (raft.Index, error) { return 0, fmt.Errorf("node: %w", c.err) }
		callHandler(m.server, "POST", "/__pyraft/snapshot", "").wantError(t, c.status, c.code)
	}
	m.server.Drain()
	callHandler(m.server, "POST", "/__pyraft/snapshot", "").wantError(t, 503, "shutting_down")
	callHandler(m.server, "POST", "/__pyraft/leader", "").wantError(t, 503, "shutting_down")
}

func TestLeadershipIsTransferredOnRequest(t *testing.T) {
	members, _ := startThree(t, nil)
	// Each voter becomes leader once. Each transfer request goes to a follower and contains the address or the id of the next
	// leader.
	for i, target := range []*member{members[1], members[2], members[0]} {
		to := target.address
		if i%2 == 1 {
			to = hexID(target.id)
		}
		var reply leaderReply
		r := do(t, target, "POST", "/__pyraft/leader?timeout=20s&to="+to, "").want(t, 200)
		decode(t, r, &reply)
		if reply.Status != "ok" || reply.ID != hexID(target.id) || reply.Address != target.address || !reply.Changed || reply.Term == 0 || r.h.Get("Raft-Leader") != target.address {
			t.Errorf("a transfer to %s got the reply %+v with headers %v, want this member as the new leader", to, reply, r.h)
		}
		eventually(t, "all members know the chosen leader", func() bool { // until then, a member can send the next request to the old leader
			return !slices.ContainsFunc(members, func(m *member) bool { return m.node.Status().Leader != target.id })
		})
		do(t, target, "PUT", "/k", "v").want(t, 200)
		decode(t, do(t, target, "POST", "/__pyraft/leader?to="+to, "").want(t, 200), &reply)
		if reply.Changed || reply.ID != hexID(target.id) {
			t.Errorf("a transfer to the current leader got the reply %+v, want no change", reply)
		}
	}
	var reply leaderReply
	decode(t, do(t, members[0], "POST", "/__pyraft/leader?timeout=20s", "").want(t, 200), &reply)
	if reply.ID == hexID(1) || !reply.Changed {
		t.Errorf("a transfer without the parameter \"to\" got the reply %+v, want another leader", reply)
	}
}

func TestAnInvalidLeadershipTransferIsRefused(t *testing.T) {
	m, fake := startFake(t, nil)
	for _, c := range []struct {
		query  string
		status int
		code   string
	}{
		{"?to=", 400, "bad_parameter"},
		{"?to=x", 400, "bad_address"},
		{"?to=x:1", 404, "no_such_member"},
		{"?to=00000000000000ff", 404, "no_such_member"},
		{"?to=" + strings.Repeat("x", 300), 400, "bad_parameter"},
		{"?timeout=0", 400, "bad_parameter"},
		{"?nonsense=1", 400, "bad_parameter"},
		{"", 409, "no_target"}, // the cluster has only one node
	} {
		do(t, m, "POST", "/__pyraft/leader"+c.query, "").wantError(t, c.status, c.code)
	}
	do(t, m, "GET", "/__pyraft/leader", "").wantError(t, 405, "method_not_allowed")
	for _, c := range []struct {
		err    error
		leader raft.ID
		status int
		code   string
	}{
		{node.ErrTransferFailed, 0, 504, "transfer_failed"},
		{context.DeadlineExceeded, 0, 504, "timeout"},
		{node.ErrTransferring, 0, 503, "transferring"},
		{node.ErrStopped, 0, 503, "shutting_down"},
		{raft.ErrUnknownMember, 0, 404, "no_such_member"},
		{nil, 9, 409, "other_leader"},
	} {
		fake.transfer = func(context.Context, raft.ID) (raft.ID, error) { return c.leader, c.err }
		callHandler(m.server, "POST", "/__pyraft/leader?to="+m.address, "").wantError(t, c.status, c.code)
	}
	fake.transfer = func(context.Context, raft.ID) (raft.ID, error) { return 9, nil }
	if f := callHandler(m.server, "POST", "/__pyraft/leader?to="+m.address, "").wantError(t, 409, "other_leader"); !strings.Contains(f.Message, m.address) {
		t.Errorf("the refusal says %q, want the address of the chosen member", f.Message)
	}
	callHandler(m.server, "POST", "/__pyraft/leader?timeout=30ms", "").wantError(t, 504, "timeout") // Transfer returns member 9 as the new leader, but this node's status never shows it
	fake.changeStatus(func(s node.Status) node.Status {
		s.Configuration.Members = append(s.Configuration.Members[:1:1], raft.Member{ID: 2, Address: "x:1", Learner: true})
		return s
	})
	callHandler(m.server, "POST", "/__pyraft/leader?to=x:1", "").wantError(t, 409, "learner")
}

// sse reads a stream of server-sent events.
type sse struct {
	response *http.Response
	lines    *bufio.Scanner
}

func follow(t *testing.T, m *member) sse {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+m.address+"/__pyraft/events", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := clientOf(t).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	if response.StatusCode != 200 || response.Header.Get("Content-Type") != typeEvents || response.Header.Get("Cache-Control") != "no-store" {
		t.Fatalf("GET /__pyraft/events replied %s with headers %v, want a stream of events", response.Status, response.Header)
	}
	return sse{response, bufio.NewScanner(response.Body)}
}

// next returns an event as "name data", or a comment as ": text". At the end of the stream, next returns an empty string.
func (s sse) next() string {
	block := ""
	for s.lines.Scan() {
		line := s.lines.Text()
		if line == "" {
			return strings.TrimSpace(block)
		}
		if _, id := strings.CutPrefix(line, "id: "); !id {
			block += strings.TrimPrefix(strings.TrimPrefix(line, "event: "), "data: ") + " "
		}
	}
	return ""
}

func TestTheEventStreamReportsElections(t *testing.T) {
	members, _ := startThree(t, nil)
	stream := follow(t, members[1])
	if first := stream.next(); !strings.HasPrefix(first, ":") {
		t.Errorf("the stream begins with %q, want a comment", first)
	}
	do(t, members[0], "POST", "/__pyraft/leader?timeout=20s&to="+members[1].address, "").want(t, 200)
	var last uint64
	for {
		block := stream.next()
		kind, data, _ := strings.Cut(block, " ")
		var event eventReply
		if err := json.Unmarshal([]byte(data), &event); err != nil || kind != "raft" || event.Number <= last || event.Sentence == "" || time.Since(event.Time) > time.Minute {
			t.Fatalf("the stream contains %q (error %v), want an event from the last minute, with a higher number than the previous event", block, err)
		}
		last = event.Number
		if strings.Contains(event.Sentence, "became leader") {
			break
		}
	}
	members[1].node.Stop()
	for block := stream.next(); block != "end {}"; block = stream.next() {
		if block == "" {
			t.Fatal("the event stream ended without the event \"end\"")
		}
	}
	if rest, err := io.ReadAll(stream.response.Body); err != nil || len(rest) > 0 {
		t.Errorf("after the end event the stream contains %q (error %v), want nothing", rest, err)
	}
}

func TestTheEventStreamReportsLostEvents(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m, fake := startFake(t, nil)
		canceled := make(chan struct{}, 1)
		events := make(chan node.Event, 8)
		fake.subscribe = func() (<-chan node.Event, func()) { return events, func() { canceled <- struct{}{} } }
		m.server.admin.keepAlive = 20 * time.Millisecond
		at := time.Unix(1, 0).UTC()
		for _, n := range []uint64{7, 8, 20} {
			events <- node.Event{Number: n, Time: at, Sentence: "n1@3 leader: \"x\"\n\nevent: forged"}
		}
		stream := follow(t, m)
		want := func(n int) string {
			return fmt.Sprintf(`raft {"number":%d,"time":"1970-01-01T00:00:01Z","sentence":"n1@3 leader: \"x\"\n\nevent: forged"}`, n)
		}
		for _, want := range []string{": this stream carries only new events", want(7), want(8), `lost {"lost":11}`, want(20), ": keep-alive", ": keep-alive"} {
			if got := stream.next(); got != want {
				t.Errorf("the event stream contains %s, want %s", got, want)
			}
		}
		m.server.Drain()
		for block := stream.next(); block != "end {}"; block = stream.next() {
			if block != ": keep-alive" {
				t.Fatalf("the event stream contains %q before the end event, want only keep-alive comments", block)
			}
		}
		<-canceled
	})
}

// When a client disconnects, another client can open an event stream.
func TestTheNumberOfEventStreamsIsLimited(t *testing.T) {
	m := startOne(t, nil)
	var streams []sse
	for range eventStreamsMax {
		streams = append(streams, follow(t, m))
	}
	if r := do(t, m, "GET", "/__pyraft/events", ""); r.h.Get("Retry-After") == "" {
		t.Errorf("the reply that refuses one event stream too many has the headers %v, want also Retry-After", r.h)
	} else {
		r.wantError(t, 429, "too_many_requests")
	}
	metrics := do(t, m, "GET", "/metrics", "").want(t, 200).body
	if want := fmt.Sprintf("raftd_event_streams %d\n", eventStreamsMax); !strings.Contains(metrics, want) {
		t.Errorf("the metrics lack %s", want)
	}
	for _, s := range streams {
		s.response.Body.Close()
	}
	eventually(t, "the node has closed all event streams", func() bool { return m.server.admin.eventStreams.Load() == 0 })
	do(t, m, "HEAD", "/__pyraft/events", "").want(t, 200)
	do(t, m, "GET", "/__pyraft/events?x=1", "").wantError(t, 400, "bad_parameter")
}

func TestEventStreamsContinueAfterTheWriteTimeout(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := startOne(t, nil)
		m.server.admin.keepAlive = 10 * time.Millisecond
		stream := follow(t, &member{address: runWithTimeout(t, m, 40*time.Millisecond)})
		for began := time.Now(); time.Since(began) < 200*time.Millisecond; {
			if stream.next() == "" {
				t.Fatalf("the event stream ended after %v, want no end, although the server's write timeout has passed", time.Since(began))
			}
		}
	})
}

const backupRoute = "/__pyraft/snapshot/data"

func TestABackupFromAFollowerContainsTheLastWrite(t *testing.T) {
	members, _ := startThree(t, nil)
	for _, m := range members {
		do(t, members[0], "PUT", "/k", "for "+m.address, "Idempotency-Key", m.address).want(t, 200)
		r := do(t, m, "GET", backupRoute, "").want(t, 200)
		store := kv.New()
		s, err := snapshot.Decode(strings.NewReader(r.body), func(_ raft.Snapshot, state io.Reader) error { return store.Restore(state) })
		if err != nil || r.h.Get("Raft-Index") == "" || r.h.Get("Raft-Served-By") != m.address || s.Index != store.Applied() {
			t.Fatalf("restoring the backup returned error %v, and the reply had the headers %+v; want no error, and the headers Raft-Served-By and Raft-Index", err, r.h)
		}
		if item, _, _ := store.Get("k"); string(item.Value) != "for "+m.address {
			t.Errorf("the backup of %s lacks the last write: the key has the value %q", m.address, item.Value)
		}
	}
}

func TestFailedBackupRequestsGetTheRightStatus(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m, fake := startFake(t, nil)
		for _, c := range []struct {
			err    error
			status int
			code   string
		}{
			{node.ErrNoLeader, 503, "no_leader"},
			{context.DeadlineExceeded, 503, "timeout"},
			{errors.New("no space left on device"), 503, "snapshot_failed"},
		} {
			fake.backup = func(context.Context, context.Context) (raft.Snapshot, io.ReadCloser, int64, error) {
				return raft.Snapshot{}, nil, 0, c.err
			}
			do(t, m, "GET", backupRoute, "").wantError(t, c.status, c.code)
		}
		do(t, m, "GET", backupRoute+"?to=x", "").wantError(t, 400, "bad_parameter")
		m.server.admin.backups.Store(backupsMax)
		do(t, m, "GET", backupRoute, "").wantError(t, 429, "too_many_requests")
		m.server.Drain()
		do(t, m, "GET", backupRoute, "").wantError(t, 503, "shutting_down")
	})
}
