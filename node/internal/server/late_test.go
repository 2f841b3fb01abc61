package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/wal"
	"raftlab/node/storage"
	"raftlab/raft"
)

// Clients write at all nodes in virtual time, while leaders change, and forwarded requests and their replies are delayed or lost. Raft
// messages and disks take no time, so the leader applies a write at the moment when it enters the log. A write must enter the log at
// most once, as its status says, and before its timeout is over: after that, its client may have written a newer value.
func TestAWriteTakesEffectOnlyAsItsStatusAndItsTimeoutAllow(t *testing.T) {
	outcomes := map[string]int{}
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			c := startLateCluster(t, seed)
			random := rand.New(rand.NewPCG(seed, 0))
			writes := make([]lateWrite, 100)
			var clients sync.WaitGroup
			for i := range writes {
				<-time.After(upTo(random, time.Second))
				at := random.IntN(len(c.nodes))
				if random.IntN(10) == 0 {
					clients.Go(func() { _, _ = c.nodes[at].Transfer(t.Context(), 0) }) // may fail like any request
				}
				w, timeout := &writes[i], time.Millisecond+upTo(random, 4*time.Second)
				w.key, w.over = fmt.Sprint("k", i), time.Now().Add(timeout)
				clients.Go(func() {
					reply := httptest.NewRecorder()
					c.servers[at].ServeHTTP(reply, httptest.NewRequest("PUT", fmt.Sprintf("/%s?timeout=%dns", w.key, timeout), strings.NewReader("v")))
					w.status = reply.Code
				})
			}
			clients.Wait()
			c.drain()
			synctest.Wait()
			for _, w := range writes {
				applied := c.applied[w.key]
				if broken := w.brokenPromise(applied); broken != "" {
					t.Fatalf("seed %d: the write of %s got status %d and %s", seed, w.key, w.status, broken)
				}
				outcomes[fmt.Sprintf("%d, applied %d times", w.status, len(applied))]++
			}
		})
	}
	for _, want := range []string{"200, applied 1 times", "503, applied 0 times", "504, applied 0 times", "504, applied 1 times"} {
		if outcomes[want] == 0 {
			t.Errorf("no write had the outcome %q; the outcomes are %v", want, outcomes)
		}
	}
}

type lateWrite struct {
	key    string
	over   time.Time // the end of its timeout
	status int
}

func (w lateWrite) brokenPromise(applied []time.Time) string {
	switch {
	case len(applied) > 1:
		return fmt.Sprintf("was applied %d times", len(applied))
	case len(applied) == 1 && applied[0].After(w.over):
		return fmt.Sprintf("entered the log %v after its timeout", applied[0].Sub(w.over))
	case len(applied) == 1 && w.status != 200 && w.status != 504:
		return "was applied"
	case len(applied) == 0 && w.status != 503 && w.status != 504:
		return "was not applied"
	}
	return ""
}

// upTo returns a duration below `limit`. Short durations are as likely as long ones.
func upTo(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(limit) >> random.IntN(6)))
}

// lateCluster is three nodes whose forwarded requests are slow and unreliable.
type lateCluster struct {
	nodes   [3]*node.Node
	servers [3]*Server
	started chan struct{} // closed when all nodes run
	flying  sync.WaitGroup

	mu      sync.Mutex
	random  *rand.Rand
	applied map[string][]time.Time // by key: when the leader has applied a write
	last    raft.Index             // the last entry in `applied`
}

func startLateCluster(t *testing.T, seed uint64) *lateCluster {
	c := &lateCluster{started: make(chan struct{}), random: rand.New(rand.NewPCG(seed, 1)), applied: map[string][]time.Time{}}
	defer close(c.started)
	members := []raft.Member{{ID: 1, Address: "n1:8000"}, {ID: 2, Address: "n2:8000"}, {ID: 3, Address: "n3:8000"}}
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	for i, m := range members {
		disk, store, quiet := faultfs.NewMem(), kv.New(), slog.New(slog.DiscardHandler)
		log, err := wal.Create(disk, "data", wal.Identity{ID: m.ID, Address: m.Address}, wal.Sizes{Chunk: 64 << 10})
		must(err)
		found, err := storage.Bootstrap(log, testCluster, members...)
		must(err)
		directory, err := storage.Join(log, found, disk, "data")
		must(err)
		c.nodes[i], err = node.Start(node.Config{
			ID: m.ID, Address: m.Address, Storage: directory, Transport: c, StateMachine: timedStore{store, c}, Logger: quiet,
			TickEvery: 100 * time.Millisecond, Raft: raft.Config{Seed: seed<<8 | uint64(m.ID), HeartbeatTicks: 2, ElectionTicks: 10},
		})
		must(err)
		t.Cleanup(c.nodes[i].Stop)
		c.servers[i], err = New(Config{Node: c.nodes[i], Store: store, Logger: quiet, Version: "test"})
		must(err)
		t.Cleanup(c.servers[i].Close)
	}
	return c
}

// drain waits for the requests on their way. It first closes the servers, whose probes would send further ones.
func (c *lateCluster) drain() {
	for _, s := range c.servers {
		s.Close()
	}
	synctest.Wait()
	c.flying.Wait()
}

// timedStore records when the first node applies a write.
type timedStore struct {
	*kv.Store
	c *lateCluster
}

func (s timedStore) Apply(e raft.Entry) any {
	if command, err := kv.Decode(e.Data); err == nil && e.Type == raft.EntryCommand {
		s.c.mu.Lock()
		if e.Index > s.c.last {
			s.c.last, s.c.applied[command.Key] = e.Index, append(s.c.applied[command.Key], time.Now())
		}
		s.c.mu.Unlock()
	}
	return s.Store.Apply(e)
}

func (c *lateCluster) Start(*node.Node)         {}
func (c *lateCluster) SetMembers([]raft.Member) {}

func (c *lateCluster) SendSnapshot(context.Context, raft.Message, int64, io.Reader) error {
	return errors.New("no snapshot is sent in this test")
}

func (c *lateCluster) Send(messages []raft.Message) {
	<-c.started
	for _, m := range messages {
		c.nodes[m.To-1].Step(m)
	}
}

// Request delays the request and its reply. The request can still arrive when its caller has given up.
func (c *lateCluster) Request(ctx context.Context, to raft.ID, request []byte) ([]byte, bool, error) {
	c.mu.Lock()
	there, back, fate := upTo(c.random, 2*time.Second), upTo(c.random, 2*time.Second), c.random.IntN(20)
	c.mu.Unlock()
	const refused, requestLost, replyLost = 0, 1, 2
	broke := errors.New("the connection broke")
	if fate == refused || fate == requestLost {
		return nil, fate == requestLost, broke
	}
	replies := make(chan []byte, 1)
	c.flying.Go(func() {
		<-time.After(there)
		answered := make(chan []byte, 1)
		c.nodes[to-1].Serve(request, func(b []byte) { answered <- b })
		reply := <-answered
		<-time.After(back)
		replies <- reply
	})
	select {
	case reply := <-replies:
		if fate == replyLost {
			return nil, true, broke
		}
		return reply, true, nil
	case <-ctx.Done():
		return nil, true, ctx.Err()
	}
}
