package roster

import (
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// VotersOf returns a view of a cluster that has only its present voters. It is for polling.AwaitLeader, which counts a majority.
func (r *Roster) VotersOf(c harness.Cluster) harness.Cluster {
	view := voters{Cluster: c, roster: r}
	exact, isExact := c.(control.Exact)
	if isExact {
		return exactVoters{voters: view, Exact: exact}
	}
	return view
}

type voters struct {
	harness.Cluster
	roster *Roster
}

func (v voters) Nodes() []harness.Node {
	record := v.roster.Record()
	return sets.Filter(v.Cluster.Nodes(), func(n harness.Node) bool { return record.Last(n.Name).Standing == Voter })
}

// exactVoters keeps the order of concurrent requests in virtual time: see bubble.Apart.
type exactVoters struct {
	voters
	control.Exact
}
