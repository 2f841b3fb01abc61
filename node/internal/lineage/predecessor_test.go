package lineage_test

import (
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// A backup of the nodes 1 and 2 is restored as node 3 of cluster 7, and raftd recover then makes cluster 8 from this directory.
func TestRecoverKeepsTheMembersOfAnEarlierCluster(t *testing.T) {
	for _, led := range []bool{false, true} {
		disk := faultfs.NewMem()
		open := func(cluster raft.ClusterID) *lineage.Store {
			s, err := lineage.Open(disk, "/", 1, cluster, lineage.LogEnd{})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		err := lineage.Succession{Old: 6, New: 7, Members: raft.Configuration{Members: []raft.Member{{ID: 1, Address: "a"}, {ID: 2, Address: "b"}}}, Address: "a"}.Write(disk, "/")
		if err == nil && led {
			err = open(7).EndPredecessor()
		}
		if err == nil {
			err = lineage.Succession{Old: 7, New: 8, Members: raft.Configuration{Members: []raft.Member{{ID: 3, Address: "a"}}}, Address: "a"}.Write(disk, "/")
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, cluster := range []raft.ClusterID{7, 8} { // after a crash during raftd recover, the log still belongs to cluster 7
			if p := open(cluster).Predecessor(); !p.Has(2) || p.Ended != (led && cluster == 7) {
				t.Fatalf("cluster 7 has led: %t; cluster %v has the predecessor %+v, want one with node 2", led, cluster, p)
			}
		}
		if asks := open(8).Predecessor().Others("a"); (len(asks) == 0) != led {
			t.Errorf("cluster 7 has led: %t; cluster 8 asks %v, want node 2 only if cluster 7 has never led", led, asks)
		}
	}
}
