// Command dragonboat is a small key-value store on Dragonboat, which stores its log in Pebble. The nodes learn the addresses for Raft
// by gossip over UDP and TCP. The store knows nothing of raftlab.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/statemachine"

	"stores/kv"
)

const shard = 1

func main() { kv.Main(start) }

func start(n kv.Node) (kv.Replica, error) {
	members, seeds := map[uint64]dragonboat.Target{}, []string{}
	for i, host := range n.Hosts {
		members[uint64(i+1)], seeds = fmt.Sprintf("00000000-0000-4000-8000-%012d", i+1), append(seeds, host+":7001")
	}
	gossip, err := net.ResolveUDPAddr("udp4", seeds[n.ID-1]) // gossip advertises no names
	if err != nil {
		return nil, err
	}
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir: n.Data, RTTMillisecond: 100, RaftAddress: n.Hosts[n.ID-1] + ":7000",
		NodeHostID: members[n.ID], AddressByNodeHostID: true,
		Gossip: config.GossipConfig{BindAddress: gossip.String(), AdvertiseAddress: gossip.String(), Seed: seeds},
		Expert: config.ExpertConfig{LogDB: config.GetTinyMemLogDBConfig()}, // the default needs up to 8 GB
	})
	if err != nil {
		return nil, err
	}
	return replica{host, n.ID}, host.StartReplica(members, false, func(_, _ uint64) statemachine.IStateMachine { return machine{kv.Values{}} }, config.Config{
		ShardID: shard, ReplicaID: n.ID, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true, PreVote: true, SnapshotEntries: 200, CompactionOverhead: 50,
	})
}

type replica struct {
	host *dragonboat.NodeHost
	id   uint64
}

func (r replica) Do(ctx context.Context, c kv.Command) (kv.Result, error) {
	if c.Method == http.MethodGet {
		read, err := r.host.SyncRead(ctx, shard, c)
		result, _ := read.(kv.Result) // nil after an error
		return result, refused(err)
	}
	entry, _ := json.Marshal(c) // cannot fail for strings
	applied, err := r.host.SyncPropose(ctx, r.host.GetNoOPSession(shard), entry)
	return kv.Result{Status: int(applied.Value)}, refused(err)
}

// refused translates the error for a request that Dragonboat has dropped (request.go).
func refused(err error) error {
	if errors.Is(err, dragonboat.ErrShardNotReady) {
		return kv.ErrRefused
	}
	return err
}

func (r replica) Status() (leads bool, term uint64) {
	leader, term, known, _ := r.host.GetLeaderID(shard) // after an error, known is false
	return known && leader == r.id, term
}

// machine needs no lock, because Dragonboat runs no other method beside Update (statemachine/rsm.go).
type machine struct{ values kv.Values }

func (m machine) Update(entry statemachine.Entry) (statemachine.Result, error) {
	var c kv.Command
	if err := json.Unmarshal(entry.Cmd, &c); err != nil {
		return statemachine.Result{}, err
	}
	return statemachine.Result{Value: uint64(m.values.Apply(c).Status)}, nil
}

func (m machine) Lookup(c any) (any, error) { return m.values.Apply(c.(kv.Command)), nil }

func (m machine) SaveSnapshot(to io.Writer, _ statemachine.ISnapshotFileCollection, _ <-chan struct{}) error {
	return json.NewEncoder(to).Encode(m.values)
}

func (m machine) RecoverFromSnapshot(from io.Reader, _ []statemachine.SnapshotFile, _ <-chan struct{}) error {
	clear(m.values)
	return json.NewDecoder(from).Decode(&m.values)
}

func (machine) Close() error { return nil }
