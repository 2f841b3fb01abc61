// Command dragonboat is a small key-value store on Dragonboat, which stores its log in Pebble. It knows nothing of raftlab.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/statemachine"

	"stores/kv"
)

const shard = 1

var gossip = flag.Bool("gossip", false, "learn the addresses for Raft by gossip over UDP and TCP")

func main() { kv.Main(start) }

func start(n kv.Node) (kv.Replica, error) {
	r := replica{node: n, machine: &machine{state: state{Values: kv.Values{}}}}
	founders := n.Hosts[:len(n.Hosts)-n.Spares]
	settings, err := r.hostConfig(founders)
	if err != nil {
		return nil, err
	}
	r.host, err = dragonboat.NewNodeHost(settings)
	if err != nil {
		return nil, err
	}

	joins := n.ID > uint64(len(founders))
	members := map[uint64]dragonboat.Target{}
	if !joins {
		for i := range uint64(len(founders)) {
			members[i+1] = r.target(i + 1)
		}
	}
	return r, r.host.StartReplica(members, joins, func(_, _ uint64) statemachine.IStateMachine { return r.machine }, config.Config{
		ShardID: shard, ReplicaID: n.ID, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true, PreVote: true, SnapshotEntries: 100, CompactionOverhead: 10,
		// This holds after a promotion too: a voter panics if it replays the entry that added it as a learner (addNonVoting in raft.go).
		IsNonVoting: joins,
	})
}

type replica struct {
	host    *dragonboat.NodeHost
	node    kv.Node
	machine *machine
}

var _ kv.Administered = replica{}

func (r replica) hostConfig(founders []string) (config.NodeHostConfig, error) {
	self := r.node.Hosts[r.node.ID-1]
	c := config.NodeHostConfig{NodeHostDir: r.node.Data, RTTMillisecond: 100, RaftAddress: self + ":7000"}
	// The defaults are for thousands of Raft groups: 16 databases with up to 8 GB, and over a hundred workers.
	c.Expert.LogDB = config.GetTinyMemLogDBConfig()
	c.Expert.LogDB.Shards = 1
	c.Expert.Engine = config.EngineConfig{ExecShards: 1, CommitShards: 1, ApplyShards: 1, SnapshotShards: 2, CloseShards: 1}
	if !*gossip {
		return c, nil
	}

	address, err := net.ResolveUDPAddr("udp4", self+":7001") // gossip advertises no names
	if err != nil {
		return c, err
	}
	c.NodeHostID = r.target(r.node.ID)
	c.AddressByNodeHostID = true
	c.Gossip = config.GossipConfig{BindAddress: address.String(), AdvertiseAddress: address.String()}
	for _, host := range founders {
		c.Gossip.Seed = append(c.Gossip.Seed, host+":7001")
	}
	return c, nil
}

func (r replica) target(id uint64) dragonboat.Target {
	if *gossip {
		return fmt.Sprintf("00000000-0000-4000-8000-%012d", id)
	}
	return r.node.Hosts[id-1] + ":7000"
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
	return known && leader == r.node.ID, term
}

// Progress lacks the commit index and the vote, because the reader of the log has them only from the start (replayLog in node.go).
func (r replica) Progress() map[string]any {
	log, err := r.host.GetLogReader(shard)
	if err != nil {
		return nil // the replica was removed
	}
	snapshot := log.Snapshot()
	if snapshot.Index > 0 {
		defer snapshot.Unref() // otherwise its file is never deleted (logreader.go)
	}

	applied, hash := r.machine.applied()
	_, last := log.GetRange()
	return map[string]any{"applied": applied, "hash": fmt.Sprintf("%08x", hash), "last_index": last, "snapshot": snapshot.Index}
}
