package record

import (
	"cmp"
	"time"

	"raftlab/harness"
)

// Bounds limit how long clients may wait while a majority of the nodes can reach each other. If a wait exceeds its bound, the
// verdict is FAIL, although no data was lost. A zero field means the default. For a system with slow elections, the default of Leader
// is longer: three times the duration of a failover. For a system that declares slow recoveries, the defaults of Client and Converge are
// longer: three times the duration of a recovery. A restarted node counts as down until it works again, but at most for its declared
// recovery, or else for as long as the first start took. If Test.Rate is so low that clients pause between operations, the default of
// Client is longer.
//
// The defaults are long enough for a busy machine: raftd and etcd replace a dead leader within 2 s, and within 6 s on a busy machine.
type Bounds struct {
	Leader   time.Duration `json:"leader_ns,omitempty"`   // longest time without a leader; default 10 s
	Client   time.Duration `json:"client_ns,omitempty"`   // longest time without a write, a read, or a success of one client; default Leader plus 2 s for each node
	Converge time.Duration `json:"converge_ns,omitempty"` // longest time until the healed nodes agree, or a follower advances; default 30 s
	// Terms limits the number of new terms during a fault in which the leader keeps its majority; default 5. Such a fault needs
	// no election, but one or two elections can happen if the machine stalls for a second.
	Terms int `json:"terms,omitempty"`
}

// OperationMax is the default timeout of one operation of a client.
const OperationMax = time.Second

// Or returns the bounds with the defaults for a cluster with so many members, and for a system with this pace.
func (b Bounds) Or(members int, pace harness.Pace) Bounds {
	b.Leader = cmp.Or(b.Leader, max(10*time.Second, 3*pace.Election))
	b.Converge = cmp.Or(b.Converge, max(30*time.Second, 3*pace.Recovery))
	b.Terms = cmp.Or(b.Terms, 5)
	b.Client = cmp.Or(b.Client, max(b.Leader+time.Duration(members)*2*OperationMax, 3*pace.Recovery))
	return b
}
