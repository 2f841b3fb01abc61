package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/internal/wire"
	"raftlab/raft"
)

// taken is a snapshot that a test node has received, or the error that ended the transfer.
type taken struct {
	message raft.Message
	body    []byte
	err     error
}

// newReceiver returns a test node that puts received snapshots into a channel.
func newReceiver(t *testing.T, id raft.ID, change func(*setup)) (*testNode, chan taken) {
	t.Helper()
	got := make(chan taken, 100)
	n := newNode(t, id, func(c *setup) {
		c.SnapshotStall = time.Minute
		c.ReceiveSnapshot = func(_ context.Context, m raft.Message, body io.Reader) error {
			b, err := io.ReadAll(body)
			got <- taken{m, b, err}
			return err
		}
		if change != nil {
			change(c)
		}
	})
	return n, got
}

func newSending(t *testing.T, id raft.ID, to ...raft.Member) *testNode {
	t.Helper()
	n := newNode(t, id, func(c *setup) { c.SnapshotStall = time.Minute })
	n.SetMembers(to)
	return n
}

// shortStall is SnapshotStall for the tests in which it must pass.
const shortStall = 300 * time.Millisecond

func (n *testNode) snapshot(to raft.ID) raft.Message {
	return raft.Message{Type: raft.MsgSnapshot, Cluster: ours, From: n.id, To: to, Term: 5, Index: 100, LogTerm: 4,
		Entries: []raft.Entry{{Type: raft.EntryConfiguration, Index: 90, Data: []byte("configuration")}}}
}

func state(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
	return b
}

// sendPiped sends a snapshot from a pipe. If the transfer ends early, a write to the pipe returns its error.
func (n *testNode) sendPiped(ctx context.Context, to raft.ID, size int64) (feed *io.PipeWriter, result <-chan error) {
	pipe, feed := io.Pipe()
	sent := make(chan error, 1)
	go func() {
		err := n.SendSnapshot(ctx, n.snapshot(to), size, pipe)
		_ = pipe.CloseWithError(err)
		sent <- err
	}()
	return feed, sent
}

func (n *testNode) sendSnapshotTo(t *testing.T, to raft.ID, body []byte) error {
	t.Helper()
	return n.SendSnapshot(t.Context(), n.snapshot(to), int64(len(body)), bytes.NewReader(body))
}

func TestSnapshotDoesNotStopMessages(t *testing.T) {
	inside, release := make(chan struct{}), make(chan struct{})
	var got taken
	b, _ := newReceiver(t, 2, func(c *setup) {
		c.ReceiveSnapshot = func(_ context.Context, m raft.Message, body io.Reader) error {
			half := make([]byte, 1<<20)
			if _, err := io.ReadFull(body, half); err != nil {
				return err
			}
			close(inside)
			<-release
			rest, err := io.ReadAll(body)
			got = taken{m, append(half, rest...), err}
			return err
		}
	})
	a := newNode(t, 1, nil)
	a.SetMembers([]raft.Member{b.member()})
	a.connected(t, 2)
	data := state(8 << 20)
	sent := make(chan error, 1)
	go func() { sent <- a.sendSnapshotTo(t, 2, data) }()
	<-inside
	for i := range 100 {
		a.Send([]raft.Message{a.message(2, i)})
		if m := <-b.got; m.Index != raft.Index(i) {
			t.Fatalf("during the transfer of a snapshot, want message %d, got %v", i, m)
		}
	}
	close(release)
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.body, data) || got.message.Index != 100 || string(got.message.Entries[0].Data) != "configuration" {
		t.Fatalf("the receiver got %d bytes with the message %+v, want the complete snapshot with index 100 and its configuration", len(got.body), got.message)
	}
	if err := a.sendSnapshotTo(t, 3, data); !errors.Is(err, ErrUnknownPeer) {
		t.Errorf("SendSnapshot to an unknown member returned %v, want ErrUnknownPeer", err)
	}
}

func TestSnapshotWithAnEmptyStateIsSent(t *testing.T) {
	b, got := newReceiver(t, 2, nil)
	a := newSending(t, 1, b.member())
	if err := a.sendSnapshotTo(t, 2, nil); err != nil {
		t.Fatal(err)
	}
	if s := <-got; len(s.body) != 0 || s.message.Index != 100 {
		t.Fatalf("the receiver got the snapshot %+v, want no data and index 100", s)
	}
}

func TestBothSidesAbortASnapshotTransferWhenTheLinkBreaks(t *testing.T) {
	testenv.Long(t)
	data := state(6 << 20)
	for _, after := range []int64{0, 100, 70_000, 3 << 20} {
		for _, stall := range []bool{false, true} {
			t.Run(fmt.Sprint("after ", after, " bytes, stalled=", stall), func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T) {
					b, got := newReceiver(t, 2, func(c *setup) { c.SnapshotStall = shortStall })
					link := newProxy(t, b.address)
					a := newSending(t, 1)
					a.cfg.SnapshotStall = shortStall
					a.SetMembers([]raft.Member{{ID: 2, Address: link.address}})
					a.connected(t, 2)
					before := link.bytes.Load()
					trip := func(bytes int64) {
						if bytes-before >= after {
							link.set(func() { link.cut, link.stalled = !stall, stall })
						}
					}
					link.trip.Store(&trip)
					started := time.Now()
					err := a.sendSnapshotTo(t, 2, data)
					if took := time.Since(started); err == nil || took > 30*time.Second {
						t.Fatalf("after the link broke, SendSnapshot returned error %v after %v, want an error within 30 s", err, took)
					}
					if after > 1000 {
						if s := <-got; s.err == nil {
							t.Fatal("the receiver accepted an incomplete snapshot")
						}
					}
					link.trip.Store(nil)
					link.set(func() { link.cut, link.stalled = false, false })
					eventually(t, "a snapshot arrives after the link is healed", func() bool { return a.sendSnapshotTo(t, 2, data) == nil })
					for s := range got {
						if s.err == nil && bytes.Equal(s.body, data) {
							break
						}
					}
				})
			})
		}
	}
}

// If the receiver stops reading, the sender must abort the transfer. If the receiver has read everything and is busy with its disk, the
// sender must wait.
func TestSnapshotSenderWaitsOnlyForABusyReceiver(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		hang := make(chan struct{})
		var working atomic.Bool
		b, _ := newReceiver(t, 2, func(c *setup) {
			c.SnapshotStall = shortStall
			c.ReceiveSnapshot = func(ctx context.Context, _ raft.Message, body io.Reader) error {
				if !working.Load() {
					select {
					case <-ctx.Done():
					case <-hang:
					}
					return errors.New("hung")
				}
				if _, err := io.Copy(io.Discard, body); err != nil {
					return err
				}
				timer := time.NewTimer(5 * c.SnapshotStall) // the disk is busy for longer than SnapshotStall
				defer timer.Stop()
				select {
				case <-timer.C:
					return nil
				case <-ctx.Done(): // the request must not be cancelled while the sender waits
					return context.Cause(ctx)
				}
			}
		})
		a := newSending(t, 1, b.member())
		a.cfg.SnapshotStall = shortStall
		started := time.Now()
		if err := a.sendSnapshotTo(t, 2, state(20<<20)); err == nil || !strings.Contains(err.Error(), "timeout") || time.Since(started) > 30*time.Second {
			t.Fatalf("with a receiver that hangs, SendSnapshot returned error %v after %v, want a timeout within 30 s", err, time.Since(started))
		}
		close(hang)
		working.Store(true)
		for _, size := range []int{100, 1 << 20} {
			if err := a.sendSnapshotTo(t, 2, state(size)); err != nil {
				t.Errorf("a snapshot of %d bytes was not accepted: %v", size, err)
			}
		}
	})
}

func TestRefusalOfASnapshotStatesTheReason(t *testing.T) {
	testenv.Long(t)
	b, _ := newReceiver(t, 2, func(c *setup) {
		c.SnapshotBytes = 30 << 20
		c.ReceiveSnapshot = func(_ context.Context, _ raft.Message, body io.Reader) error {
			if _, err := io.CopyN(io.Discard, body, 10); err != nil {
				return err
			}
			return errors.New("disk is full")
		}
	})
	a := newSending(t, 1, b.member(), raft.Member{ID: 4, Address: b.address})
	for _, c := range []struct {
		to   raft.ID
		size int
		says string
	}{
		{2, 1000, "500 disk is full"}, {2, 20 << 20, "500 disk is full"}, // the receiver refuses the larger snapshot during the transfer
		{2, 40 << 20, "413 transport: the snapshot has"}, {4, 10, "409 transport: this is node n2, not n4"},
	} {
		err := a.sendSnapshotTo(t, c.to, state(c.size))
		var refusal *refusedError
		if !errors.As(err, &refusal) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("a snapshot to %v with %d bytes got the error %v, want %q", c.to, c.size, err, c.says)
		}
	}
	a.cluster.Store(0xbad)
	if err := a.sendSnapshotTo(t, 2, nil); err == nil || !strings.Contains(err.Error(), "409") {
		t.Errorf("a snapshot from a node of another cluster got the error %v, want status 409", err)
	}
	a.cluster.Store(0)
	if err := a.sendSnapshotTo(t, 2, nil); !errors.Is(err, errNoCluster) {
		t.Errorf("on a node without a cluster, SendSnapshot returned %v, want errNoCluster", err)
	}
}

func TestSnapshotRequestIsChecked(t *testing.T) {
	b, got := newReceiver(t, 2, nil)
	a := newSending(t, 1)
	frame := func(change func(*raft.Message)) []byte {
		m := a.snapshot(2)
		change(&m)
		f, err := wire.AppendFrame(nil, &m)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	whole := frame(func(*raft.Message) {})
	for _, c := range []struct {
		what, method string
		body         []byte
		length       bool
		status       int
	}{
		{"a valid request", "POST", whole, true, 200}, {"method GET", "GET", whole, true, 405}, {"no Content-Length", "POST", whole, false, 411},
		{"an incomplete message", "POST", whole[:50], true, 400}, {"no message", "POST", nil, true, 400}, {"a damaged message", "POST", append(bytes.Clone(whole[:20]), make([]byte, 200)...), true, 400},
		{"a message of type MsgAppend", "POST", frame(func(m *raft.Message) { m.Type = raft.MsgAppend }), true, 400},
		{"a message from another sender", "POST", frame(func(m *raft.Message) { m.From = 9 }), true, 400},
		{"a message to another receiver", "POST", frame(func(m *raft.Message) { m.To = 9 }), true, 400},
		{"a message of another cluster", "POST", frame(func(m *raft.Message) { m.Cluster = 9 }), true, 400},
	} {
		var body io.Reader = bytes.NewReader(c.body)
		if !c.length {
			body = io.MultiReader(body)
		}
		r, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+b.address+SnapshotPath, body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = a.handshakeHeader(2, ours, "")
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
		if err != nil {
			t.Fatalf("%s: the request got no reply: %v", c.what, err)
		}
		_ = response.Body.Close()
		if response.StatusCode != c.status {
			t.Errorf("%s: the request got the status %d, want %d", c.what, response.StatusCode, c.status)
		}
	}
	if len(got) != 1 {
		t.Errorf("the node accepted %d of the requests, want 1", len(got))
	}
}

// While a node receives a snapshot from a leader of term 5, it must refuse a snapshot of term 4. A snapshot of term 6 must end the
// running transfer.
func TestSnapshotOfANewLeaderReplacesAnOlderOne(t *testing.T) {
	began, ended := make(chan raft.Term, 10), make(chan error, 10)
	b, _ := newReceiver(t, 2, func(c *setup) {
		c.ReceiveSnapshot = func(_ context.Context, m raft.Message, body io.Reader) error {
			began <- m.Term
			_, err := io.Copy(io.Discard, body)
			ended <- err
			return err
		}
	})
	one, two := newSending(t, 1, b.member()), newSending(t, 3, b.member())
	feed, old := one.sendPiped(t.Context(), 2, 1<<20)
	if _, err := feed.Write(make([]byte, 128<<10)); err != nil {
		t.Fatal(err)
	}
	if term := <-began; term != 5 {
		t.Fatalf("the first transfer has term %d, want 5", term)
	}
	late := two.snapshot(2)
	late.Term = 4
	if err := two.SendSnapshot(t.Context(), late, 0, strings.NewReader("")); err == nil || !strings.Contains(err.Error(), "409") {
		t.Fatalf("a snapshot of term 4 during a transfer of term 5 got the error %v, want status 409", err)
	}
	newer := two.snapshot(2)
	newer.Term = 6
	if err := two.SendSnapshot(t.Context(), newer, 3, strings.NewReader("new")); err != nil {
		t.Fatalf("a snapshot of term 6 during a transfer of term 5 was not accepted: %v", err)
	}
	if err := <-ended; !errors.Is(err, errSuperseded) && err == nil {
		t.Fatal("the receiver accepted an incomplete snapshot")
	}
	_ = feed.CloseWithError(errors.New("end of test"))
	if err := <-old; err == nil {
		t.Fatal("the transfer of the old leader succeeded, want an error, because the transfer of the new leader has replaced it")
	}
}

func TestEachSideCanEndASnapshotTransfer(t *testing.T) {
	why := errors.New("no longer leader")
	for what, end := range map[string]func(cancel context.CancelCauseFunc, a, b *testNode, feed *io.PipeWriter){
		"context":    func(cancel context.CancelCauseFunc, _, _ *testNode, _ *io.PipeWriter) { cancel(why) },
		"sender":     func(_ context.CancelCauseFunc, a, _ *testNode, _ *io.PipeWriter) { go a.shut() },
		"receiver":   func(_ context.CancelCauseFunc, _, b *testNode, _ *io.PipeWriter) { go b.shut() },
		"source":     func(_ context.CancelCauseFunc, _, _ *testNode, feed *io.PipeWriter) { _ = feed.CloseWithError(why) },
		"short file": func(_ context.CancelCauseFunc, _, _ *testNode, feed *io.PipeWriter) { _ = feed.Close() },
	} {
		t.Run(what, func(t *testing.T) {
			b, got := newReceiver(t, 2, nil)
			a := newSending(t, 1, b.member())
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			feed, sent := a.sendPiped(ctx, 2, 10<<20)
			if _, err := feed.Write(make([]byte, 1<<20)); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the receiver begins to receive the snapshot", func() bool {
				b.mu.Lock()
				defer b.mu.Unlock()
				return b.receiving != nil
			})
			started := time.Now()
			end(cancel, a, b, feed)
			if what == "receiver" { // the sender notices the closed connection only when it sends more data
				go func() { _, _ = io.Copy(feed, bytes.NewReader(make([]byte, 20<<20))) }() // returns when feed is closed
			}
			if s := <-got; s.err == nil {
				t.Error("the receiver accepted an incomplete snapshot")
			}
			var err error
			if what != "receiver" {
				_ = feed.Close()
				err = <-sent
			} else {
				err = <-sent
				_ = feed.Close()
			}
			if err == nil || time.Since(started) > 30*time.Second {
				t.Errorf("SendSnapshot returned error %v after %v, want an error within 30 s", err, time.Since(started))
			}
			want := map[string]error{"context": why, "sender": ErrClosed, "source": why, "short file": io.ErrUnexpectedEOF}[what]
			if want != nil && !errors.Is(err, want) {
				t.Errorf("SendSnapshot returned %v, want %v", err, want)
			}
		})
	}
}

func (n *testNode) shut() { _ = n.Transport.Close() }

// patientWriter is a connection on which only reads time out.
type patientWriter struct{ net.Conn }

func (patientWriter) SetWriteDeadline(time.Time) error { return nil }

func TestSnapshotSenderReportsTheTimeoutThatInterruptedItsWrite(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		hang := make(chan struct{})
		defer close(hang)
		b, _ := newReceiver(t, 2, func(c *setup) {
			c.KeepAlive = time.Hour // the receiver sends no 102 Processing
			c.ReceiveSnapshot = func(context.Context, raft.Message, io.Reader) error {
				<-hang
				return errors.New("hung")
			}
		})
		a := newNode(t, 1, func(c *setup) {
			dial := c.Dial
			c.SnapshotStall = shortStall
			c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := dial(ctx, network, address)
				return patientWriter{conn}, err
			}
		})
		a.SetMembers([]raft.Member{b.member()})
		err := a.sendSnapshotTo(t, 2, state(1<<20))
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("with a receiver that hangs, SendSnapshot returned %v, want a timeout", err)
		}
	})
}
