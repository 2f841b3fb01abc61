package node_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"raftlab/node"
	"raftlab/node/storage"
	"raftlab/node/transport"
	"raftlab/raft"
)

// counter is a state machine that adds numbers. Each command is one number.
type counter struct{ sum atomic.Int64 }

func (c *counter) Apply(e raft.Entry) any {
	if e.Type != raft.EntryCommand {
		return nil // an entry of Raft itself; its data may be a list of members
	}
	n, _ := strconv.ParseInt(string(e.Data), 10, 64)
	return c.sum.Add(n)
}

func (c *counter) Freeze() func(io.Writer) error {
	sum := c.sum.Load()
	return func(w io.Writer) error { return binary.Write(w, binary.BigEndian, sum) }
}

func (c *counter) Restore(r io.Reader) error {
	var sum int64
	err := binary.Read(r, binary.BigEndian, &sum)
	c.sum.Store(sum)
	return err
}

// replica is a node with its state machine.
type replica struct {
	*node.Node
	counter
	close func()
}

func threeMembers() (members []raft.Member) {
	for id := range raft.ID(3) {
		port := 10000 + 3*(os.Getpid()%7000) + int(id) // two runs of this program at the same time have different ports
		members = append(members, raft.Member{ID: id + 1, Address: fmt.Sprintf("127.0.0.1:%d", port)})
	}
	return members
}

// startReplica starts a node. A new node without founders waits until a member adds it.
func startReplica(dir string, m raft.Member, founders []raft.Member) *replica {
	data, errData := storage.Open(filepath.Join(dir, m.ID.String()), storage.Founding{ID: m.ID, Cluster: 1, Members: founders})
	peers, errPeers := transport.Listen(transport.Config{Self: m.ID, Address: m.Address, Token: "a secret of all nodes"})
	err := errors.Join(errData, errPeers)
	if err != nil {
		log.Fatal(err)
	}

	r := new(replica)
	r.Node, err = node.Start(node.Config{ID: m.ID, Address: m.Address, Storage: data, Transport: peers, StateMachine: &r.counter})
	if err != nil {
		log.Fatal(err)
	}
	r.close = func() {
		r.Stop()
		peers.Close()
		data.Close()
	}
	return r
}

// retry repeats a request until it succeeds, as after an election.
func retry(request func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for err := request(ctx); err != nil; err = request(ctx) {
		if ctx.Err() != nil {
			log.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// add works at every node, because a follower forwards the command to the leader.
func (r *replica) add(number string) {
	retry(func(ctx context.Context) error {
		_, err := r.Propose(ctx, []byte(number))
		if errors.Is(err, node.ErrUnknown) {
			log.Fatal(err) // the command may still take effect, so a retry could add the number twice
		}
		return err
	})
}

// read returns a sum with all commands that were committed before the call.
func (r *replica) read() int64 {
	retry(func(ctx context.Context) error {
		_, err := r.ReadIndex(ctx)
		return err
	})
	return r.sum.Load()
}

// admit adds a learner, and returns when it has caught up. The leader has then made it a voter.
func (r *replica) admit(m raft.Member) {
	retry(func(ctx context.Context) error {
		_, err := r.ChangeMembership(ctx, raft.Change{Type: raft.AddLearner, Member: m})
		if r.Status().Configuration.IsVoter(m.ID) {
			return nil
		}
		return errors.Join(errors.New("the node is no voter yet"), err)
	})
}

// run starts three nodes, proposes the command 21, reads the sum and stops the nodes.
func run(dir string) int64 {
	members := threeMembers()
	var replicas [3]*replica
	for i, m := range members {
		replicas[i] = startReplica(dir, m, members)
		defer replicas[i].close()
	}

	replicas[1].add("21")
	return replicas[0].read()
}

func Example() {
	dir, _ := os.MkdirTemp("", "counter")
	defer os.RemoveAll(dir)
	fmt.Println(run(dir))
	fmt.Println(run(dir)) // the restarted nodes still have their data
	// Output:
	// 21
	// 42
}

// A cluster grows from one node to three. Only the first node is a founder.
func Example_grow() {
	dir, _ := os.MkdirTemp("", "counter")
	defer os.RemoveAll(dir)
	members := threeMembers()

	first := startReplica(dir, members[0], members[:1])
	defer first.close()
	first.add("21")

	for _, m := range members[1:] {
		next := startReplica(dir, m, nil)
		defer next.close()
		first.admit(m)
		fmt.Println(first.Status().Configuration.Voters(), "voters, sum", next.read())
	}
	// Output:
	// 2 voters, sum 21
	// 3 voters, sum 21
}
