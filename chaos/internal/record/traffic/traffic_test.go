package traffic

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"raftlab/internal/backend/containers"
	"raftlab/internal/testenv"
)

const (
	head   = "POST /vote HTTP/1.1\r\nContent-Length: 10\r\n\r\n"
	body   = `{"term":7}`
	reply  = "HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n" + `{"ok":true}`
	binary = "\xff\xfe\xfd\xfc"
)

// wire is one connection.
type wire struct {
	Recorder
	sent map[bool]uint64
}

func (w *wire) send(fromClient bool, pieces ...string) {
	for _, piece := range pieces {
		w.See(containers.Piece{Conn: 1, FromClient: fromClient, Data: []byte(piece)})
		w.sent[fromClient] += uint64(len(piece))
	}
}

func (w *wire) deliver(fromClient bool) { w.Arrived(1, fromClient, w.sent[fromClient]) }

// recorded begins at one second of virtual time.
func recorded(t *testing.T, talk func(w *wire)) (r Record) {
	synctest.Test(t, func(*testing.T) {
		zero := time.Now().Add(-time.Second)
		w := &wire{sent: map[bool]uint64{}}
		talk(w)
		r = w.Record(zero)
	})
	return r
}

func call(w *wire) {
	w.send(true, head, body)
	time.Sleep(time.Second)
	w.deliver(true)
	w.send(false, reply)
}

func TestACallHasItsNameItsFieldsAndItsArrival(t *testing.T) {
	want := []Message{
		{Sent: time.Second, Arrived: 2 * time.Second, Name: "POST /vote", Bytes: len(head + body), Body: Body{Fields: []Field{{"term", "7"}}}},
		{Sent: 2 * time.Second, Name: "200 to POST /vote", Status: "200", Bytes: len(reply), Answers: 1, Body: Body{Fields: []Field{{"ok", "true"}}}},
	}
	if got := recorded(t, call).Messages; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAMessageHasNotArrivedBeforeItsLastByte(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Second} {
		got := recorded(t, func(w *wire) {
			w.send(true, head)
			w.deliver(true)
			time.Sleep(pause)
			w.send(true, body)
			w.Arrived(1, true, w.sent[true]-1)
		}).Messages
		if len(got) != 1 || got[0].Arrived != 0 {
			t.Errorf("with %v before the body, got %+v", pause, got)
		}
	}
}

func TestAHeadWithoutItsBodyIsNoDeliveredRequest(t *testing.T) {
	got := recorded(t, func(w *wire) {
		w.send(true, head)
		w.deliver(true)
	}).Messages
	if len(got) != 1 || got[0].Arrived != 0 {
		t.Errorf("got %+v", got)
	}
}

func TestOverlappingCallsAreNotPaired(t *testing.T) {
	got := recorded(t, func(w *wire) {
		w.send(true, head+body, head+body)
		w.send(false, reply, reply)
	}).Messages
	if len(got) != 4 || got[2].Answers != 0 || got[3].Answers != 0 {
		t.Errorf("got %+v", got)
	}
}

func TestAnOpenResponseHasManyMessages(t *testing.T) {
	got := recorded(t, func(w *wire) {
		w.send(true, "GET /stream HTTP/1.1\r\n\r\n")
		w.send(false, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
		for range 2 {
			w.deliver(false)
			time.Sleep(time.Second)
			w.send(false, "1\r\nx\r\n")
		}
	}).Messages
	if len(got) != 4 || got[2].Arrived != 2*time.Second || got[3].Arrived != 0 {
		t.Errorf("got %+v", got)
	}
}

func TestACallOfGRPCHasItsNameAndNumbersAndFramingIsNoMessage(t *testing.T) {
	var block, frames bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, field := range [][2]string{{":method", "POST"}, {":path", "/raft.Raft/RequestVote"}, {"content-type", "application/grpc"}} {
		encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
	}
	framer := http2.NewFramer(&frames, nil)

	got := recorded(t, func(w *wire) {
		framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true})
		framer.WriteData(1, true, []byte("\x00\x00\x00\x00\x02\x08\x07"))
		w.send(true, http2.ClientPreface, frames.String())
		w.deliver(true)

		frames.Reset()
		framer.WritePing(false, [8]byte{})
		w.send(true, frames.String())
	}).Messages
	if len(got) != 1 || got[0].Name != "/raft.Raft/RequestVote" || got[0].Arrived == 0 || got[0].Value("#1") != "7" {
		t.Errorf("got %+v", got)
	}
}

func TestAnUnknownProtocolHasOnlySizes(t *testing.T) {
	got := recorded(t, func(w *wire) {
		w.send(true, binary)
		w.send(false, binary+binary)
	}).Messages
	if want := []Message{{Sent: time.Second, Bytes: 4}, {Sent: time.Second, Bytes: 8}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestAFullRecordStopsGrowingButStillNotesArrivals(t *testing.T) {
	testenv.Long(t)
	backlog := 0
	r := recorded(t, func(w *wire) {
		for range backlogMax + 10 {
			w.send(true, binary)
			backlog = max(backlog, len(w.backlog))
		}
		w.deliver(true)
	})
	if len(r.Messages) != messagesMax || r.Full != time.Second || backlog > backlogMax {
		t.Fatalf("%d messages, full at %v, after a backlog of %d events", len(r.Messages), r.Full, backlog)
	}
	if r.Messages[messagesMax-1].Arrived == 0 {
		t.Error("the last message looks lost")
	}
}

func TestLargeMessagesAreDecodedOnlyOnDemandUnlessNoFileTakesThem(t *testing.T) {
	const count = 40
	large := fmt.Sprintf("POST /snapshot HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s", 1<<20, strings.Repeat("x", 1<<20))

	for dir, wantsEarly := range map[string]bool{t.TempDir(): false, filepath.Join(t.TempDir(), "missing"): true} {
		early := false
		got := recorded(t, func(w *wire) {
			w.Dir = dir
			for range count {
				w.send(true, large)
				w.send(false, reply)
			}
			early = len(w.record.Messages) > 0
		}).Messages

		left, _ := os.ReadDir(dir)
		if early != wantsEarly || len(got) != 2*count || len(left) > 0 {
			t.Fatalf("in %s: decoded early: %t; %d messages; files %v", dir, early, len(got), left)
		}
		for i := 1; i < len(got); i += 2 {
			if got[i].Answers != i || len(got[i].Fields) != 1 {
				t.Errorf("in %s: reply %d is %+v", dir, i, got[i])
			}
		}
	}
}

func TestABodyKeepsNumbersAndEntriesButNoText(t *testing.T) {
	for text, want := range map[string]string{
		`{"term":2,"token":"secret","ok":false}`:                            "{[{term 2} {ok false}] []}",
		`{"entries":[{"term":1},{"term":1},{"term":3}],"prev_log_index":4}`: "{[{prev_log_index 4}] [{1 5 2} {3 7 1}]}",
		`{"Entries":[{"Index":8,"Term":2},{"Index":9,"Term":2}]}`:           "{[] [{2 8 2}]}",
		`{"entries":[{"term":2},{"term":2}]}`:                               "{[] [{2 0 2}]}",
		`{"entries":[{"key":2}]}`:                                           "{[] []}",
		`{"term":12`:                                                        "{[] []}",
		"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\na\r\n" + body: "{[{term 7}] []}",
	} {
		if got := fmt.Sprint(bodyOf([]byte(text))); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestARecordIsReadAsItWasWrittenUnlessItIsDamaged(t *testing.T) {
	dir := t.TempDir()
	want := recorded(t, call)
	if err := want.Write(dir); err != nil {
		t.Fatal(err)
	}
	if got, err := Read(dir); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and %v", got, err)
	}

	if err := os.Truncate(filepath.Join(dir, FileName), 40); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(dir); err == nil {
		t.Error("half a file is no error")
	}
}

func TestOfProtobufOnlyTheNumbersAreKept(t *testing.T) {
	const text, minusOne, fixed, cut = "\x12\x02n1", "\x18\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "\x25\x09\x00\x00\x00", "\x2a\x7f\x08\x01"
	got := protobufBody([]byte("\x08\xac\x02" + text + minusOne + fixed + cut)).Fields
	if want := []Field{{"#1", "300"}, {"#3", "-1"}, {"#4", "9"}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
