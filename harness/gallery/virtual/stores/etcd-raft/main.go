// Command etcd-raft is a small key-value store on the Raft library of etcd. Each message of Raft is a UDP datagram, and the log is in LevelDB.
// Reads go through the log, which only grows. The store knows nothing of raftlab.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"net"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"stores/kv"
)

const port = ":7000"

type replica struct {
	raft    raft.Node
	log     *storage
	conn    net.PacketConn
	hosts   []string
	waiting sync.Map // a chan kv.Result for the id of each command of this node

	values kv.Values
	done   map[string]bool // the ids of all applied commands, because the network can duplicate a forwarded proposal
}

func main() { kv.Main(start) }

func start(n kv.Node) (_ kv.Replica, err error) {
	r := &replica{hosts: n.Hosts, values: kv.Values{}, done: map[string]bool{}}
	if r.log, err = openStorage(n.Data, len(n.Hosts)); err != nil {
		return nil, err
	}
	if r.conn, err = net.ListenPacket("udp4", n.Hosts[n.ID-1]+port); err != nil {
		return nil, err
	}
	r.raft = raft.RestartNode(&raft.Config{
		ID: n.ID, Storage: r.log, ElectionTick: 10, HeartbeatTick: 1, CheckQuorum: true, PreVote: true, MaxSizePerMsg: 32 << 10, MaxInflightMsgs: 64,
	})
	go func() { log.Fatal(r.receive()) }()
	go func() { log.Fatal(r.run()) }()
	return r, nil
}

func (r *replica) run() error {
	for ticks := time.Tick(100 * time.Millisecond); ; {
		select {
		case <-ticks:
			r.raft.Tick()
		case ready := <-r.raft.Ready():
			if err := r.log.save(ready); err != nil {
				return err
			}
			for _, m := range ready.Messages {
				r.send(m)
			}
			for _, entry := range ready.CommittedEntries {
				if err := r.apply(entry.GetData()); err != nil {
					return err
				}
			}
			r.raft.Advance()
		}
	}
}

// send ignores errors, because Raft repeats what is lost.
func (r *replica) send(m *raftpb.Message) {
	datagram, _ := proto.Marshal(m)
	if to, err := net.ResolveUDPAddr("udp4", r.hosts[m.GetTo()-1]+port); err == nil {
		r.conn.WriteTo(datagram, to)
	}
}

func (r *replica) receive() error {
	for datagram := make([]byte, 64<<10); ; {
		n, _, err := r.conn.ReadFrom(datagram)
		if err != nil {
			return err
		}
		if m := new(raftpb.Message); proto.Unmarshal(datagram[:n], m) == nil {
			ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond) // Step holds a proposal until the node knows a leader
			r.raft.Step(ctx, m)
			cancel()
		}
	}
}

func (r *replica) apply(entry []byte) error {
	var c kv.Command
	if len(entry) == 0 { // the first entry of a leader
		return nil
	} else if err := json.Unmarshal(entry, &c); err != nil || r.done[c.ID] {
		return err
	}
	r.done[c.ID] = true
	result := r.values.Apply(c)
	if applied, waits := r.waiting.Load(c.ID); waits {
		applied.(chan kv.Result) <- result
	}
	return nil
}

func (r *replica) Do(ctx context.Context, c kv.Command) (kv.Result, error) {
	applied := make(chan kv.Result, 1)
	r.waiting.Store(c.ID, applied)
	defer r.waiting.Delete(c.ID)
	entry, _ := json.Marshal(c) // cannot fail for strings
	if err := r.raft.Propose(ctx, entry); errors.Is(err, raft.ErrProposalDropped) {
		return kv.Result{}, kv.ErrRefused
	} else if err != nil {
		return kv.Result{}, err
	}
	select {
	case result := <-applied:
		return result, nil
	case <-ctx.Done():
		return kv.Result{}, ctx.Err()
	}
}

func (r *replica) Status() (leads bool, term uint64) {
	status := r.raft.Status()
	return status.RaftState == raft.StateLeader, status.GetTerm()
}
