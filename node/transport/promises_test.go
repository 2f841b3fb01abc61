package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/raft"
)

var promiseSeeds = flag.Uint64("seeds", 12, "number of seeds for TestBreakingConnectionsBreakNoPromise")

// A node sends heartbeats, entries, requests and snapshots to another node in virtual time, while connections break at random bytes. The
// promises are those of the package and of Request and SendSnapshot:
//   - Nothing arrives damaged or twice, and entries arrive in their order.
//   - A request that was reported as not sent never arrives. A request or a snapshot that was reported as done has arrived.
//   - When connections no longer break, everything arrives again.
func TestBreakingConnectionsBreakNoPromise(t *testing.T) {
	var breaks [endings]int
	outcomes := map[string]int{}
	for seed := range *promiseSeeds {
		synctest.Test(t, func(t *testing.T) {
			x := newTraffic(t, seed)
			x.send(300, 3*time.Second)
			x.link.heal()
			<-time.After(time.Second) // the longest pause before the next stream is Config.BackoffMax
			sound := len(x.items)
			x.send(40, time.Minute)
			<-time.After(time.Second)
			x.stop()
			for i, item := range x.items {
				if broken := item.brokenPromise(i >= sound); broken != "" {
					t.Fatalf("seed %d: %s %d with %d bytes %s (its error: %v)", seed, item.kind, i, len(item.bytes), broken, item.err)
				}
				outcomes[fmt.Sprintf("%s, arrived %t, failed %t", item.kind, item.arrived > 0, item.err != nil)]++
			}
			for how, n := range x.link.breaks {
				breaks[how] += n
			}
		})
	}
	if slices.Contains(breaks[:], 0) {
		t.Errorf("connections broke %v times in the different ways, want each way at least once", breaks)
	}
	for _, want := range []string{
		"heartbeat, arrived false, failed false", "entry, arrived false, failed false",
		"request, arrived false, failed true", "request, arrived true, failed true", "snapshot, arrived false, failed true",
	} {
		if outcomes[want] == 0 {
			t.Errorf("no seed had the outcome %q; the outcomes are %v", want, outcomes)
		}
	}
}

// item is something that the first node sends. Its bytes begin with its position in traffic.items.
type item struct {
	kind    string
	bytes   []byte
	arrived int
	wrong   string // what was wrong with the item or its reply when it arrived
	err     error  // of a request or a snapshot
	notSent bool
}

func (i *item) brokenPromise(healed bool) string {
	answered := i.kind == "request" || i.kind == "snapshot"
	switch {
	case i.wrong != "":
		return i.wrong
	case i.arrived > 1:
		return fmt.Sprintf("arrived %d times", i.arrived)
	case i.notSent && i.arrived > 0:
		return "arrived, but was reported as not sent"
	case answered && i.err == nil && i.arrived == 0:
		return "did not arrive, but was reported as done"
	case healed && (i.arrived == 0 || i.err != nil):
		return "did not get through, although connections no longer break"
	}
	return ""
}

// traffic is two transports on a link, and the record of what the first one has sent to the second.
type traffic struct {
	random *rand.Rand
	link   *link
	from   *testNode
	stop   func()

	mu        sync.Mutex
	items     []*item
	lastEntry int
}

func newTraffic(t *testing.T, seed uint64) *traffic {
	x := &traffic{random: rand.New(rand.NewPCG(seed, 0)), link: newLink(seed)}
	attach := func(id raft.ID, b behavior) *testNode {
		n := &testNode{id: id, address: fmt.Sprintf("n%d:8000", id)}
		n.cluster.Store(uint64(ours))
		n.Transport = New(Config{Self: id, Address: n.address, Dial: x.link.dial, Seed: seed + 1})
		n.Attach(stub{n, b})
		return n
	}
	x.from = attach(1, behavior{})
	to := attach(2, behavior{
		Deliver: func(m raft.Message) {
			if len(m.Entries) == 0 {
				x.arrive(int(m.Index), nil)
			} else {
				x.arrive(int(m.Index), m.Entries[0].Data)
			}
		},
		Serve: func(request []byte, reply func([]byte)) {
			number := binary.BigEndian.Uint64(request)
			x.arrive(int(number), request)
			time.AfterFunc(time.Duration(number%5)*time.Millisecond, func() { reply(replyTo(request)) }) // replies overtake each other
		},
		ReceiveSnapshot: func(_ context.Context, m raft.Message, file io.Reader) error {
			b, err := io.ReadAll(file)
			if err == nil {
				x.arrive(int(m.Index), b)
			}
			return err
		},
	})
	mux := http.NewServeMux()
	mux.Handle(Path, to.Transport)
	mux.HandleFunc(SnapshotPath, to.ServeSnapshot)
	server := &http.Server{Handler: mux}
	x.link.running.Go(func() { _ = server.Serve(x.link) })
	x.from.SetMembers([]raft.Member{to.member()})
	x.stop = sync.OnceFunc(func() {
		_, _, _ = x.from.Close(), to.Close(), server.Close()
		x.link.running.Wait()
	})
	t.Cleanup(x.stop)
	return x
}

func replyTo(request []byte) []byte { return request[:min(len(request), 100)] }

func (x *traffic) arrive(number int, b []byte) {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := x.items[number]
	i.arrived++
	if !bytes.Equal(b, i.bytes) {
		i.wrong = fmt.Sprintf("arrived with %d other bytes", len(b))
	}
	if i.kind == "entry" {
		if number < x.lastEntry {
			i.wrong = fmt.Sprintf("arrived after entry %d", x.lastEntry)
		}
		x.lastEntry = number
	}
}

// filling is the source of the bytes of all items.
var filling = func() []byte {
	b := make([]byte, 4*largeRequest)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}()

func (x *traffic) add(kind string) (int, *item) {
	x.mu.Lock()
	defer x.mu.Unlock()
	number, i := len(x.items), &item{kind: kind}
	if kind != "heartbeat" {
		i.bytes = append(binary.BigEndian.AppendUint64(nil, uint64(number)), filling[number:][:spread(x.random, 2*largeRequest)]...)
	}
	x.items = append(x.items, i)
	return number, i
}

// send sends items in bursts, and returns when each request and snapshot has ended. The caller of a request waits between
// `patience`/1000 and `patience`.
func (x *traffic) send(items int, patience time.Duration) {
	var calls sync.WaitGroup
	defer calls.Wait()
	oneSnapshot := make(chan struct{}, 1) // a second transfer would cancel the first
	for range items {
		if x.random.IntN(6) == 0 {
			<-time.After(spread(x.random, 1000) * time.Millisecond)
		}
		kinds := []string{"heartbeat", "entry", "entry", "entry", "request", "request", "request", "request", "request", "snapshot"}
		number, i := x.add(kinds[x.random.IntN(len(kinds))])
		m, timeout := x.from.message(2, number), patience
		if patience < time.Minute {
			timeout = spread(x.random, int(patience))
		}
		switch i.kind {
		case "entry":
			m.Entries = []raft.Entry{{Index: m.Index + 1, Data: i.bytes}}
			fallthrough
		case "heartbeat":
			x.from.Send([]raft.Message{m})
		case "request":
			calls.Go(func() { x.request(i, timeout) })
		case "snapshot":
			m.Type = raft.MsgSnapshot
			calls.Go(func() {
				oneSnapshot <- struct{}{}
				defer func() { <-oneSnapshot }()
				i.err = x.from.SendSnapshot(context.Background(), m, int64(len(i.bytes)), bytes.NewReader(i.bytes))
			})
		}
	}
}

func (x *traffic) request(i *item, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	reply, sent, err := x.from.Request(ctx, 2, i.bytes)
	x.mu.Lock()
	defer x.mu.Unlock()
	i.err, i.notSent = err, !sent
	if err == nil && !bytes.Equal(reply, replyTo(i.bytes)) {
		i.wrong = "got the reply to another request"
	}
}
