// Package virtual runs the complete node of this repository in virtual time: Raft, storage, transport and HTTP server, as in cmd/raftd but
// without flags, TLS and joining through --join. Package node/sim is faster and reorders messages, but runs neither the transport nor the
// server.
package virtual

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"net/http"
	"os"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/chaos/schedule"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/raftkv"
	"raftlab/harness/workload"
	"raftlab/node"
	"raftlab/node/internal/lab"
	"raftlab/node/kv"
	"raftlab/node/server"
	"raftlab/node/storage"
	"raftlab/node/storage/lineage"
	"raftlab/node/storage/vfs"
	"raftlab/node/storage/wal"
	"raftlab/node/transport"
	"raftlab/raft"
)

var (
	scenario = flag.String("scenario", "", "run only this scenario of raftlab")
	clients  = flag.String("workload", workload.Registers.Name, "the workload of the clients")
)

// impossible contains the scenarios that virtual time cannot run, with what they need. All other scenarios run.
var impossible = map[string]string{
	"kill-in-snapshot":   "a snapshot that takes time",
	"messy-link":         "packets instead of streams",
	"broken-connections": "resets as a fault",
	"disk-filled":        "a real file system",
	"rolling-upgrade":    "two builds",
	"drain":              "machines",
	"machine-off":        "machines",
}

var backend = virtual.Backend{Run: run, Disks: true, SlowDisks: true}

func TestRaftdKeepsItsPromise(t *testing.T) {
	var names []string
	for _, s := range schedule.Scenarios {
		if impossible[s.Name] == "" {
			names = append(names, s.Name)
		}
	}
	if testing.Short() {
		names = []string{"default", "lost-writes"}
	}
	if *scenario != "" {
		names = []string{*scenario}
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) { keepsPromise(t, name, *clients) })
	}
}

// The adapter executes these workloads with POST /v1/txn, at all nodes.
func TestTransactionsAreStrictlySerializable(t *testing.T) {
	for _, w := range []workload.Workload{workload.Transactions, workload.RegisterTransactions} {
		t.Run(w.Name, func(t *testing.T) { keepsPromise(t, "default", w.Name) })
	}
}

// Without a reply 304, the cache would test nothing.
func TestTheHistoryContainsConditionalReads(t *testing.T) {
	before := notModified.Load()
	result := chaostest.Virtual(t, chaos.Test{System: raftkv.New(raftkv.Options{}), Backend: backend, Nodes: 3, Schedule: chaostest.Schedule(t, "seed 1\nend 1s")})
	if result.Dir != "" && notModified.Load() == before { // with -seeds, the runs and this check happen in other processes
		t.Error("no node has answered a conditional GET with 304")
	}
}

func keepsPromise(t *testing.T, scenario, clients string) {
	s, err := schedule.FindScenario(scenario)
	if err != nil {
		t.Fatal(err)
	}
	w, err := workload.Find(clients)
	if err != nil {
		t.Fatal(err)
	}
	system := raftkv.New(raftkv.Options{})
	chaostest.Virtual(t, chaos.Test{System: system, Backend: backend, Scenario: scenario, Schedule: plan(t, s, system), Workload: w})
}

// plan draws the schedule from a fixed seed, so that this test has the same result each time. RAFTLAB_SEED and -seeds select other seeds.
func plan(t *testing.T, s schedule.Scenario, system *raftkv.System) schedule.Schedule {
	if os.Getenv(chaostest.SeedVariable) == "" {
		t.Setenv(chaostest.SeedVariable, "1")
	}
	planned, _ := s.ScheduleOn(t.Context(), backend, system, chaostest.Seed(t))
	planned.Load = s.Load
	return planned
}

func run(ctx context.Context, self *virtual.Node) (err error) {
	listener, err := self.Listen("tcp", self.Address)
	if err != nil {
		return err
	}
	directory, err := open(self)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, directory.Close()) }()
	logger := slog.New(slog.NewTextHandler(self.Log, nil))
	peers := transport.New(transport.Config{Self: directory.Identity().ID, Address: self.Address, Dial: self.DialContext, Logger: logger, Seed: self.Rand.Uint64()})
	store := kv.New()
	disk := self.FS.(interface {
		Space(dir string) (vfs.Space, error)
	})
	clock, writes := lab.NewClock(), lab.NewWriteRecorder(store)
	n, err := node.Start(node.Config{
		ID: directory.Identity().ID, Address: self.Address, Storage: directory, Transport: peers, StateMachine: writes, Clock: clock, Logger: logger,
		Raft: raft.Config{Seed: self.Rand.Uint64(), TailEntries: 10}, SnapshotEntries: 50,
		DiskReserve: node.DiskReserve{Space: func() (vfs.Space, error) { return disk.Space(dataDir) }, Log: 1 << 20},
	})
	if err != nil {
		return errors.Join(err, peers.Close())
	}
	handler, err := server.New(server.Config{
		Node: n, Store: store, Dial: self.DialContext, Stream: peers, Snapshot: http.HandlerFunc(peers.ServeSnapshot), SnapshotStat: n.SnapshotStat,
		PeerStats: peers.Stats, Clock: clock, Lab: lab.Handler(clock, writes, logger), Logger: logger, Version: "virtual",
	})
	if err != nil {
		n.Stop()
		return errors.Join(err, peers.Close())
	}
	web := handler.HTTPServer()
	web.Handler = &cache{next: web.Handler, values: map[string]cached{}}
	served := make(chan error, 1)
	go func() { served <- web.Serve(listener) }()
	select {
	case <-ctx.Done():
	case err = <-n.Failed():
	case err = <-served:
	}
	handler.Drain()
	n.Stop()
	err = errors.Join(err, web.Close())
	handler.Close()
	return errors.Join(err, peers.Close())
}

const dataDir = "data"

// open opens the data of the node on its simulated disk. The first nodes form a cluster. A node that joins later waits until a member adds
// it.
func open(self *virtual.Node) (*storage.Directory, error) {
	log, found, err := wal.Open(self.FS, dataDir, wal.Sizes{})
	if errors.Is(err, wal.ErrNotExist) {
		id := raft.ID(self.Rand.Uint64() | 1<<63)
		var members []raft.Member
		for i, peer := range self.Peers {
			if members = append(members, raft.Member{ID: raft.ID(i + 1), Address: peer}); peer == self.Address && len(self.Join) == 0 {
				id = raft.ID(i + 1)
			}
		}
		if log, err = wal.Create(self.FS, dataDir, wal.Identity{ID: id, Address: self.Address}, wal.Sizes{}); err != nil {
			return nil, err
		}
		found = wal.Recovered{Identity: log.Identity()}
		if len(self.Join) == 0 {
			found, err = storage.Bootstrap(log, 1, members...)
		}
	}
	if err != nil {
		return nil, err
	}
	directory, err := storage.Join(log, found, self.FS, dataDir)
	if err == nil {
		err = directory.Begin(lineage.Start(self.Rand.Uint64()))
	}
	return directory, err
}
