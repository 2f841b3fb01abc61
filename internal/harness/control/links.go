package control

import (
	"context"
	"time"
)

// Forwarder is a Cluster that may have to forward the connections of clients, because the clients cannot reach the nodes
// directly.
type Forwarder interface {
	// Interruptions returns the intervals in which clients could not connect to a running node because the cluster did not
	// forward their connections. The times in the result are relative to `began`.
	Interruptions(began time.Time) []Interval
}

// Link is the network connection between two nodes in one direction.
type Link struct{ From, To string }

// ClientSide stands for the clients in a Link: Link{ClientSide, "n2"} carries requests to n2.
const ClientSide = "clients"

// Separated is implemented by clusters of local processes. The method Separated returns true if each node has its own network
// namespace, and false if the nodes connect to each other through Node.PeerProxy.
type Separated interface{ Separated() bool }

// Networker can cut links between nodes. A cut does not stop the traffic between clients and nodes.
type Networker interface {
	// Cut stops all traffic on the given links until the returned Cut is healed. Cuts may overlap: a link opens when the last Cut
	// that contains it is healed. If the method returns a Cut together with an error, some of the links may be cut. The caller
	// must then heal the returned Cut.
	Cut(ctx context.Context, links []Link) (Cut, error)
	// Restore heals every Cut.
	Restore(ctx context.Context) error
}

// ClientCutter is a Cluster that can cut clients off from nodes. For other clusters, the lab puts a proxy between the clients and the
// nodes.
type ClientCutter interface {
	CutClients(ctx context.Context, nodes []string) (Cut, error)
}

// Cut is a set of links that one call of Networker.Cut has cut. The methods of Cut are safe for concurrent use.
type Cut interface {
	// Dropped returns for each link how much traffic the Cut has stopped so far. With containers, Dropped counts packets. With
	// local processes, Dropped counts chunks of bytes and connections. After a call of Heal, Dropped returns only the links that
	// are still cut because Heal failed.
	Dropped(ctx context.Context) (map[Link]uint64, error)
	// Heal opens the links that no other active Cut contains. The caller may call Heal again, for example after an error.
	Heal(ctx context.Context) error
}

// Shape describes the faults of a link, such as loss and delay. The zero Shape changes nothing.
type Shape struct {
	Loss      float64 // probability that a packet is lost, from 0 to 1
	Reorder   float64 // probability that a packet overtakes the packets that are still delayed, from 0 to 1
	Duplicate float64 // probability that a packet is sent twice, from 0 to 1
	Delay     time.Duration
	Jitter    time.Duration // maximum deviation from Delay; does not reorder packets
	Rate      uint64        // bytes per second for each direction of each link; 0 means no limit
	// Grow is the time in which the delay rises evenly from zero to its full length; 0 means at once.
	Grow time.Duration
	// Hold keeps all packets until the heal, and then delivers them in order.
	Hold bool

	// Reset is the probability that a packet with data resets its TCP connection, from 0 to 1. Both ends get the error ECONNRESET.
	Reset float64
	// EndAfter ends each TCP connection after this many bytes of data in one direction; 0 means no limit. The receiver gets these bytes and
	// then the end of the stream, and the sender gets the error ECONNRESET. Earlier data of a connection that already exists does not count.
	EndAfter uint64
	// Spread makes Delay and EndAfter the means of random values. A connection then ends for the receiver with a reset or with the end of the
	// stream. It needs the ability SpreadFaults.
	Spread bool
	// Port selects the packets from or to this TCP or UDP port. The other packets on the link pass as usual. 0 selects all packets.
	Port uint16

	// Names selects the answers of name servers (DNS over UDP) about these names, such as `db1,etcd*`. Only links from NameServers have them.
	Names string
	// Answer changes these answers: `nxdomain` and `servfail` are errors, `other` gives the address of another node, and an IP address replaces
	// the right one. If Answer is empty, the answers stay as they are.
	Answer string
}

// Grown returns the part of a delay that applies if the Shaping began `age` ago: see Grow.
func (s Shape) Grown(delay, age time.Duration) time.Duration {
	if age >= s.Grow {
		return delay
	}
	return time.Duration(float64(delay) * float64(age) / float64(s.Grow))
}

// NameServers stands for the name servers of a node in a Link: Link{NameServers, "n2"} carries their answers to n2.
const NameServers = "name servers"

// Shaper can delay, lose, reorder, duplicate and slow down what nodes send to each other.
type Shaper interface {
	// Shape applies the faults in s to the given links until the returned Shaping is healed. A link may have several Shapings and
	// Cuts at the same time. If the method returns a Shaping together with an error, some of the links may have the faults. The
	// caller must then heal the returned Shaping.
	Shape(ctx context.Context, links []Link, s Shape) (Shaping, error)
}

// Shaping is the effect of one call of Shaper.Shape. The methods of Shaping are safe for concurrent use.
type Shaping interface {
	// Passed returns, for each link, how many packets were lost, delayed or otherwise changed so far. After a call of Heal,
	// Passed returns only the links that still have the faults because Heal failed.
	Passed(ctx context.Context) (map[Link]Passed, error)
	// Heal ends the Shaping. Packets that are already delayed still arrive after Heal. The caller may call Heal again,
	// for example after an error.
	Heal(ctx context.Context) error
}

// Passed counts the packets on one link while a Shaping is active. With local processes, a packet is a chunk of bytes.
type Passed struct {
	Packets    uint64 // all packets that were sent on the link, except Overflowed
	Bytes      uint64
	Overflowed uint64 // number of packets that were lost because the queue of the lab was full
	Lost       uint64 // number of lost packets; the backend `process` delivers their data later, like a TCP retransmission
	Reordered  uint64
	Duplicated uint64
	Released   uint64        // number of packets that were forwarded after their delay
	Held       time.Duration // sum of the measured delays of all packets
	Reset      uint64        // number of connections that were reset
	Ended      uint64        // number of connections that ended after Shape.EndAfter bytes
	Changed    uint64        // number of answers of name servers that were changed
	Longest    time.Duration // longest measured delay of a packet
}

func (p Passed) Add(q Passed) Passed {
	return Passed{p.Packets + q.Packets, p.Bytes + q.Bytes, p.Overflowed + q.Overflowed, p.Lost + q.Lost, p.Reordered + q.Reordered,
		p.Duplicated + q.Duplicated, p.Released + q.Released, p.Held + q.Held, p.Reset + q.Reset, p.Ended + q.Ended, p.Changed + q.Changed,
		max(p.Longest, q.Longest)}
}
