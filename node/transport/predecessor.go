package transport

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"

	"raftlab/node/internal/founding"
	"raftlab/raft"
)

// greet returns the status and the reason with which this node refuses a peer, whatever data the peer has. The status is zero if there is none.
func (t *Transport) greet(h http.Header, in *inbound, to raft.ID, own raft.ClusterID) (status int, reason string) {
	self := founding.Receiver{ID: t.cfg.Self, Address: t.cfg.Address, Cluster: own, HasRemoved: t.node.Status().HasRemoved(in.from), Excluded: t.outdated()}
	hello := founding.Hello{From: in.from, To: to, Cluster: in.cluster, Dialled: in.dialled}
	if in.cluster != own {
		self.Predecessor = t.node.Predecessor()
		hello.Last = lastIndexOf(h)

		// A node opens a stream for messages only to its members. A name that leads here by mistake is no claim.
		claims := in.ended != nil && strings.EqualFold(in.dialled, t.cfg.Address)
		t.node.NotifyStranger(founding.Sighting{Address: in.address, Cluster: in.cluster, Claims: claims})
	}
	return self.Greet(hello)
}

// headerLast is a header of the handshake, with the index of the last entry of the sender.
const headerLast = "Raftlab-Last-Index"

// lastIndexOf returns an index that the log of the sender has reached, or zero.
func lastIndexOf(h http.Header) raft.Index {
	last, _ := strconv.ParseUint(h.Get(headerLast), 10, 64)
	return raft.Index(last)
}

// AskCluster returns the cluster of the node at the address of a member, or zero if this node belongs to no cluster. If no node answers there,
// AskCluster returns an error, and reports whether a program accepts connections but hangs.
func (t *Transport) AskCluster(ctx context.Context, at raft.Member) (cluster raft.ClusterID, hangs bool, err error) {
	if !t.attached() {
		return 0, false, ErrClosed
	}
	opened, err := t.open(ctx, at.ID, at.Address, RequestProtocol) // which claims no address
	if refused := (*refusedError)(nil); errors.As(err, &refused) {
		return refused.cluster, false, nil
	}
	if err != nil {
		timeout, dial := net.Error(nil), (*net.OpError)(nil)
		connects := !errors.As(err, &dial) || dial.Op != "dial"
		return 0, connects && errors.As(err, &timeout) && timeout.Timeout(), err
	}
	return t.cluster(), false, opened.conn.Close()
}
