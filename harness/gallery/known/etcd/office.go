package main

import pb "go.etcd.io/etcd/api/v3/etcdserverpb"

// office follows the role of a member. RaftTerm in a status is the term of the last applied entry (setTerm in etcdserver/server.go), so a new
// leader reports the term of its predecessor until it has committed an entry.
type office struct {
	followed uint64 // RaftTerm in the latest status of a follower
	stale    int    // number of statuses since then in which the member has led with this term
}

// staleMax covers an ordinary takeover. The lab asks every 100 ms, and accepts an old term from a new leader for 3 s.
const staleMax = 5

// leads is false for a leader that cannot commit its first entry. The lab would otherwise see two leaders in one term.
func (o *office) leads(s *pb.StatusResponse) bool {
	if s.Leader != s.Header.MemberId {
		*o = office{followed: s.RaftTerm}
		return false
	}
	if s.RaftTerm > o.followed {
		return true
	}
	o.stale++
	return o.stale <= staleMax
}
