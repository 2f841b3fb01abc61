package main

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestANewLeaderStaysOneOnlyInATermOfItsOwn(t *testing.T) {
	status := func(leader, term uint64) *pb.StatusResponse {
		return &pb.StatusResponse{Header: &pb.ResponseHeader{MemberId: 2}, Leader: leader, RaftTerm: term}
	}
	for term, want := range map[uint64]bool{3: false, 4: true} {
		var o office
		o.leads(status(1, 3))
		for range staleMax {
			o.leads(status(2, term))
		}
		got := o.leads(status(2, term))
		if got != want {
			t.Errorf("it has followed in term 3, and leads with the term %d: %v, want %v", term, got, want)
		}
	}
}
