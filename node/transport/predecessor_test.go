package transport

import (
	"net"
	"testing"

	"raftlab/raft"
)

func TestANodeAsksToWhichClusterANodeBelongsAndNoticesAHangingOne(t *testing.T) {
	patient, hasty, b := newNode(t, 1, nil), newNode(t, 3, impatient), newNode(t, 2, nil)
	const other = raft.ClusterID(0xbeef)
	b.cluster.Store(uint64(other))
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()
	hangs, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections
	if err != nil {
		t.Fatal(err)
	}
	defer hangs.Close()
	for name, c := range map[string]struct {
		address string
		cluster raft.ClusterID
		hangs   bool
		fails   bool
	}{
		"a node of another cluster": {address: b.address, cluster: other},
		"a suspended node":          {address: hangs.Addr().String(), hangs: true, fails: true},
		"a stopped node":            {address: closed.Addr().String(), fails: true},
	} {
		a := patient
		if c.hangs {
			a = hasty
		}
		cluster, hanging, err := a.AskCluster(t.Context(), raft.Member{ID: 2, Address: c.address})
		if cluster != c.cluster || hanging != c.hangs || (err != nil) != c.fails {
			t.Errorf("%s: AskCluster returns the cluster %v, hangs = %t and the error %v; want %v, %t, and an error: %t", name, cluster, hanging, err, c.cluster, c.hangs, c.fails)
		}
	}
}
