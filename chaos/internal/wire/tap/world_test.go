package tap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

// world is a backend, and an application in it. For each request, the load sends a line to api, which lets store count the charge.
type world struct {
	*Project
	// charge replaces what api does for a request.
	charge func(ctx context.Context, id int64) error

	intercepts atomic.Bool

	mu      sync.Mutex
	lastID  int64
	wires   []*wire
	charges map[int64]int
	events  []string // what the processes and the lab have done
}

// timeout is that of api for the store.
const timeout = 2 * time.Second

var addresses = map[string]netip.Addr{
	steps.Load: netip.MustParseAddr("10.0.0.9"), "api": netip.MustParseAddr("10.0.0.1"), "store": netip.MustParseAddr("10.0.0.2"),
	"worker": netip.MustParseAddr("10.0.0.3"), "db": netip.MustParseAddr("10.0.0.4"),
}

var (
	errReset = errors.New("reset")
	errLate  = errors.New("timeout")
)

// inWorld lists the steps of the application, and then calls the test.
func inWorld(t *testing.T, change, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{lastID: 1e8, charges: map[int64]int{}}
		w.charge = w.incr
		w.Project = &Project{Listener: NewListener(), Application: w, Patience: 10 * time.Second}
		w.Catalog.Idle = []steps.Listed{idle("api", "store", "PING"), idle("store", "api", "reply to PING")}
		w.Listener.Tapped(w, nil)
		w.Listener.ExpectIDs(1e8, 1e8+1e6)
		for _, name := range []string{"api", "store", "worker", "db"} {
			w.Listener.Place(name, name, []netip.Addr{addresses[name]})
		}

		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() {
			for c := w.dial("api", "store"); sleep.For(ctx, 330*time.Millisecond); {
				if c.send(ctx, true, "*1\r\n$4\r\nPING\r\n") == nil {
					c.send(ctx, false, "+PONG\r\n")
				}
			}
		}()

		if change != nil {
			change(t, w)
		}
		w.List(ctx, []string{""}, time.Minute)
		test(t, w)
	})
}

func idle(sender, receiver, message string) steps.Listed {
	kind := steps.Kind{Sender: sender, Receiver: receiver, Message: message}
	return steps.Listed{Step: steps.Step{Kind: kind}, Meaning: protocol.MeaningOfName(message, true)}
}

// wire is a connection.
type wire struct {
	w     *world
	piece containers.Piece
	fate  chan error // of a piece that is held
}

func (w *world) dial(client, server string) *wire {
	w.mu.Lock()
	defer w.mu.Unlock()

	c := &wire{w: w, fate: make(chan error, 1)}
	c.piece = containers.Piece{Conn: uint64(len(w.wires))}
	c.piece.Client = netip.AddrPortFrom(addresses[client], 40000)
	c.piece.Server = netip.AddrPortFrom(addresses[server], 7000)
	w.wires = append(w.wires, c)
	return c
}

// send returns nil when the text has arrived.
func (c *wire) send(ctx context.Context, fromClient bool, text string) error {
	sleep.For(ctx, time.Millisecond)
	piece := c.piece
	piece.FromClient = fromClient
	piece.Data = []byte(text)
	if !c.w.Listener.See(piece) {
		return nil
	}

	select {
	case err := <-c.fate:
		return err
	case <-ctx.Done():
		return errLate
	}
}

func (c *wire) close() {
	piece := c.piece
	piece.FromClient = true
	piece.End = true
	c.w.Listener.See(piece)
}

func (w *world) incr(ctx context.Context, id int64) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c := w.dial("api", "store")
	defer c.close()

	if err := c.send(ctx, true, fmt.Sprintf("*2\r\n$4\r\nINCR\r\n$17\r\ncharged:%d\r\n", id)); err != nil {
		return err
	}
	w.mu.Lock()
	w.charges[id]++
	w.mu.Unlock()
	return c.send(ctx, false, ":1\r\n")
}

func (w *world) Request(ctx context.Context, _ string, id int64) string {
	c := w.dial(steps.Load, "api")
	defer c.close()

	err := c.send(ctx, true, fmt.Sprintf("pay %d\n", id))
	if err == nil {
		err = w.charge(ctx, id)
	}
	if err == nil {
		err = c.send(ctx, false, "ok\n")
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func (w *world) NewID() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastID++
	return w.lastID
}

func (w *world) note(event string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, event)
	return nil
}

func (w *world) decide(conn uint64, fate error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wires[conn].fate <- fate
	return nil
}

func (*world) HasDropped(string, int, time.Time) bool            { return false }
func (*world) ContainerOf(service string) (string, bool)         { return service, true }
func (*world) Hit([]string, bool)                                {}
func (*world) AwaitWork(context.Context, string)                 {}
func (w *world) Release(_ context.Context, conn uint64) error    { return w.decide(conn, nil) }
func (w *world) Kill(_ context.Context, container string) error  { return w.note("kill " + container) }
func (w *world) Start(_ context.Context, container string) error { return w.note("start " + container) }
func (w *world) Pause(_ context.Context, container string) error { return w.note("pause " + container) }
func (w *world) Resume(_ context.Context, name string) error     { return w.note("resume " + name) }

func (w *world) Intercept(_ context.Context, on bool) error {
	w.intercepts.Store(on)
	return nil
}

func (w *world) Break(_ context.Context, conn uint64, reset bool) error {
	if reset {
		return w.decide(conn, errReset)
	}
	return w.decide(conn, io.EOF)
}

// try strikes the step whose message begins with these words.
func (w *world) try(t *testing.T, words string, fault steps.Fault) steps.Trial {
	t.Helper()
	all := w.Catalog.All()
	i := slices.IndexFunc(all, func(s steps.Listed) bool { return strings.HasPrefix(s.Message, words) })
	if i < 0 {
		t.Fatalf("there is no step %q among %v", words, all)
	}

	trial, err := w.Try(t.Context(), steps.NewStrike(all[i].Step, fault), w)
	if err != nil {
		t.Fatal(err)
	}
	return trial
}
