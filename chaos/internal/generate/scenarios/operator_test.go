package scenarios

import (
	"slices"
	"testing"

	"raftlab/chaos/internal/fault"
)

func TestTheOperatorRestoresOnlyIfTheClientsCanFollow(t *testing.T) {
	for _, keepsCluster := range []bool{false, true} {
		restores := false
		for seed := range uint64(50) {
			planned := drawOperator(seed, nil, Cluster{KeepsCluster: keepsCluster}).Planned()
			restores = restores || slices.ContainsFunc(planned, func(f fault.Fault) bool { return f.Kind == fault.Restore })
		}
		if restores == keepsCluster {
			t.Errorf("with KeepsCluster %t, a seed restores: %t", keepsCluster, restores)
		}
	}
}

// Otherwise a backend without procedures would run only the ordinary faults of some seeds, instead of refusing the scenario.
func TestTheOperatorBeginsWithAProcedure(t *testing.T) {
	for seed := range uint64(50) {
		if first := drawOperator(seed, nil, Cluster{}).Events[0].Fault; !first.Kind.FollowsGuide() {
			t.Errorf("seed %d begins with %s", seed, first)
		}
	}
}
