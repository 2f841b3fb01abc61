// Command hraft-failed-append starts three nodes of hashicorp/raft with default settings, TCP and bolt. A former leader deletes a
// conflicting entry, and cannot store the new ones, because its file may not grow for a moment. The exit code is 1 if it does not recover.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

const large = 1 << 20 // bytes of an entry that does not fit into the file of the first leader

var (
	full     = flag.Bool("full", true, "limit the size of files until an append has failed; false is a control")
	conflict = flag.Bool("conflict", true, "give the first leader an entry that it cannot commit; false is a control")
	elect    = flag.Bool("elect", false, "stop the second leader before its entries reach the third node, so that the first is elected again")
	writes   = flag.Int("writes", 1, "number of writes after the limit has ended")
	patience = flag.Duration("wait", 30*time.Second, "how long to wait for the recovery")
	debug    = flag.Bool("debug", false, "print the logs of the nodes")

	appendFailed atomic.Bool
	offered      sync.Map             // has the ids of the nodes to which a leader has tried to send the large entry
	onlyTo       atomic.Pointer[node] // if set, other nodes get only votes and heartbeats; only with -elect
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func within(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

func await(what string, done func() bool) {
	if !within(time.Minute, done) {
		panic("waited a minute for " + what)
	}
}

type transport struct{ *raft.NetworkTransport }

func (t transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	if slices.ContainsFunc(q.Entries, func(l *raft.Log) bool { return len(l.Data) == large }) {
		offered.Store(id, true)
	}
	if n := onlyTo.Load(); n != nil && n.ID != id && q.PrevLogEntry > 0 {
		return errors.New("the request was lost")
	}
	return t.NetworkTransport.AppendEntries(id, to, q, a)
}

type node struct {
	*raft.Raft
	raft.Server
	dir   string
	store *boltdb.BoltStore
}

// Write receives the log of the node.
func (n *node) Write(line []byte) (int, error) {
	failed := bytes.Contains(line, []byte("failed to append to logs"))
	if failed && !appendFailed.Swap(true) || *debug {
		fmt.Printf("%s: %s", n.ID, line)
	}
	return len(line), nil
}

func (n *node) start() {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = n.ID, n
	snapshots := must(raft.NewFileSnapshotStore(n.dir, 2, n))
	n.store = must(boltdb.NewBoltStore(n.dir + "/raft.db"))
	tcp := must(raft.NewTCPTransport(string(n.Address), nil, 3, 10*time.Second, n))
	n.Address = tcp.LocalAddr()
	n.Raft = must(raft.NewRaft(config, stateless{}, n.store, n.store, snapshots, transport{tcp}))
}

func (n *node) stop() { check(errors.Join(n.Shutdown().Error(), n.store.Close())) }

func (n *node) restart() (panicked any) {
	n.stop()
	defer func() { panicked = recover() }()
	n.start()
	return nil
}

func (n *node) leads() bool { return n.State() == raft.Leader }

func (n *node) write(count, size int) (last raft.ApplyFuture) {
	for range count {
		last = n.Apply(make([]byte, size), 0)
	}
	return last
}

// leaderFirst waits for a leader, and moves it to the front.
func leaderFirst(nodes []*node) {
	await("a leader", func() bool {
		i := slices.IndexFunc(nodes, (*node).leads)
		if i > 0 {
			nodes[0], nodes[i] = nodes[i], nodes[0]
		}
		return i >= 0
	})
}

// limitFiles lets no file of this process grow beyond the size, until the returned function is called.
func limitFiles(size int64) (lift func()) {
	var old syscall.Rlimit
	check(syscall.Getrlimit(syscall.RLIMIT_FSIZE, &old))
	check(syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: uint64(size), Max: old.Max}))
	return func() { check(syscall.Setrlimit(syscall.RLIMIT_FSIZE, &old)) }
}

func main() {
	flag.Parse()
	if !run() {
		os.Exit(1)
	}
}

func run() (recovered bool) {
	dir := must(os.MkdirTemp("", "hraft"))
	defer os.RemoveAll(dir)
	var nodes []*node
	var members raft.Configuration
	for _, id := range []string{"n1", "n2", "n3"} {
		n := &node{Server: raft.Server{ID: raft.ServerID(id), Address: "127.0.0.1:0"}, dir: dir + "/" + id}
		n.start()
		nodes, members.Servers = append(nodes, n), append(members.Servers, n.Server)
	}
	check(nodes[0].BootstrapCluster(members).Error())
	leaderFirst(nodes)
	first, others := nodes[0], nodes[1:]
	check(first.write(100, 1).Error())
	await("equal logs", func() bool { return min(others[0].LastIndex(), others[1].LastIndex()) == first.LastIndex() })

	others[0].stop()
	others[1].stop()
	if *conflict && !errors.Is(first.write(1, 1).Error(), raft.ErrLeadershipLost) {
		panic("the leader resigned before it stored the entry")
	}
	first.stop()
	fmt.Printf("%s leads; the others stop at index %d, and %[1]s at index %[3]d\n", first.ID, others[0].LastIndex(), first.LastIndex())

	if *elect {
		onlyTo.Store(first)
	}
	others[0].start()
	others[1].start()
	leaderFirst(others)
	second := others[0]
	if written := second.write(1, large); !*elect {
		check(written.Error())
	}
	await("a request with the large entry", func() bool { _, ok := offered.Load(first.ID); return ok })
	fmt.Printf("%s leads, and has index %d; %s starts\n", second.ID, second.LastIndex(), first.ID)

	if *full {
		lift := limitFiles(must(os.Stat(first.dir + "/raft.db")).Size()) // the other nodes have nothing to write
		first.start()
		await("a failed append", appendFailed.Load)
		lift()
		fmt.Println("files can grow again")
	} else {
		first.start()
		await("the new entries", func() bool { return first.LastIndex() == second.LastIndex() })
	}

	if *elect {
		second.stop()
		onlyTo.Store(nil)
		await("the third leader", first.leads)
		second.start()
		fmt.Printf("%s stops, %s is elected, and %[1]s starts\n", second.ID, first.ID)
		return commits(first, others)
	}
	last := second.write(*writes, 1)
	check(last.Error())
	return catchesUp(first, last.Index())
}

func catchesUp(n *node, index uint64) bool {
	began, done := time.Now(), func() bool { return n.AppliedIndex() >= index }
	if within(*patience, done) {
		fmt.Printf("%s has caught up after %.1f s\n", n.ID, time.Since(began).Seconds())
		return true
	}
	fmt.Printf("VIOLATION: %s has not reached index %d after %v; its last index is %d, but its store ends at %d\n",
		n.ID, index, *patience, n.LastIndex(), must(n.store.LastIndex()))
	fmt.Println("a restart cures it:", n.restart() == nil && within(time.Minute, done))
	return false
}

func commits(n *node, others []*node) bool {
	result := make(chan error, 1)
	go func() { result <- n.write(1, 1).Error() }()
	select {
	case err := <-result:
		check(err)
		fmt.Printf("%s commits a write\n", n.ID)
		return true
	case <-time.After(*patience):
	}
	fmt.Printf("VIOLATION: all nodes run, but the %v %s has committed nothing for %v\n", n.State(), n.ID, *patience)
	fmt.Println("the panic of its restart:", n.restart())
	leaderFirst(others)
	fmt.Println("the other two commit without it:", others[0].write(1, 1).Error() == nil)
	return false
}

// stateless is a state machine, and its snapshot.
type stateless struct{}

func (stateless) Apply(*raft.Log) any                 { return nil }
func (stateless) Snapshot() (raft.FSMSnapshot, error) { return stateless{}, nil }
func (stateless) Restore(io.ReadCloser) error         { return nil }
func (stateless) Persist(to raft.SnapshotSink) error  { return to.Close() }
func (stateless) Release()                            {}
