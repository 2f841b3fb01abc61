package kvdtest

import (
	"context"

	"raftlab/harness"
	"raftlab/internal/harness/polling"
)

// AwaitConverged returns when all nodes report the same applied index and state hash, and no node has a committed entry
// that it has not applied. If the nodes do not report their state, AwaitConverged returns ErrUnsupported at once.
func AwaitConverged(ctx context.Context, c harness.Cluster, s harness.System) (map[string]harness.Status, error) {
	if err := polling.ReportsState(s); err != nil {
		return nil, err
	}
	// The applied index of a client program may count only writes, and so stay below the commit index.
	_, mayTrail := harness.Capability[harness.LeaderReporter](s)

	var statuses map[string]harness.Status
	err := polling.Await(ctx, "all nodes have converged", func(ctx context.Context) (bool, string, error) {
		var failed map[string]error
		var err error
		statuses, failed, err = polling.InspectAll(ctx, c, s)
		return err == nil && len(failed) == 0 && converged(statuses, mayTrail), polling.Describe(statuses, failed), err
	})
	return statuses, err
}

func converged(statuses map[string]harness.Status, mayTrail bool) bool {
	var first *harness.Status
	for _, st := range statuses {
		if first == nil {
			first = &st
		}
		if st.Applied != first.Applied || st.Hash != first.Hash || st.Commit > st.Applied && !mayTrail {
			return false
		}
	}
	return first != nil
}
