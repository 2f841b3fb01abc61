package fault

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// slowAgents is a cluster whose engine needs some time to start the agent that cuts a link.
type slowAgents struct {
	harness.Cluster
	control.Networker
	needs time.Duration
}

func (slowAgents) Abilities() control.Abilities {
	return control.Abilities{Offers: map[control.Ability]control.Offer{control.CutLinks: {}, control.DirectLinks: {}}}
}

func (c slowAgents) Cut(ctx context.Context, _ []control.Link) (control.Cut, error) {
	select {
	case <-time.After(c.needs):
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestAPartitionWaitsForABusyEngineButNotForOneThatHangs(t *testing.T) {
	for needs, succeeds := range map[time.Duration]bool{3 * ProbeTimeout: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			i := &Injection{Cluster: slowAgents{needs: needs}, action: &partition{}}
			i.Record = Record{Fault: parse(t, "partition n1"), Nodes: []string{"n1"}, Members: all5}

			err := i.Inject(t.Context())

			if (err == nil) != succeeds {
				t.Errorf("the engine needs %v, and the injection ends with the error %v", needs, err)
			}
		})
	}
}
