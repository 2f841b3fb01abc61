package launch

import (
	"errors"
	"reflect"
	"testing"

	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/kubernetes"
	"raftlab/harness/cluster/process"
	"raftlab/harness/cluster/virtual"
)

// allBackends have no options set.
var allBackends = []harness.Declarer{
	process.Backend{}, docker.Backend{}, compose.Backend{}, kubernetes.Backend{},
	virtual.Backend{}, virtual.Programs{},
}

func TestEveryBackendRefusesAnAbilityThatItDoesNotList(t *testing.T) {
	for _, b := range allBackends {
		if err := b.(harness.Able).Can(t.Context(), "do something new"); !errors.Is(err, harness.ErrUnsupported) {
			t.Errorf("%s answers %v, want a refusal", b.Abilities().Backend, err)
		}
	}
}

// Faults convert the cluster to the interface of an ability without a check.
func TestEachClusterHasTheInterfacesOfTheAbilitiesInItsTable(t *testing.T) {
	interfaces := map[reflect.Type][]harness.Ability{
		reflect.TypeFor[harness.Killer]():           {harness.Kill, harness.KillInSnapshot, harness.Restart},
		reflect.TypeFor[harness.Pauser]():           {harness.Pause},
		reflect.TypeFor[harness.Upgrader]():         {harness.ChangeBuild},
		reflect.TypeFor[harness.ClockChanger]():     {harness.ChangeClocks},
		reflect.TypeFor[harness.Limiter]():          {harness.LimitCPU, harness.LimitMemory},
		reflect.TypeFor[harness.ResizableCluster](): {harness.Resize},
		reflect.TypeFor[harness.Machines]():         {harness.Drain, harness.PowerOff},
		reflect.TypeFor[harness.Networker]():        {harness.CutLinks, harness.DirectLinks},
		reflect.TypeFor[harness.Shaper]():           {harness.ShapeLinks, harness.MixPackets, harness.BreakLinks, harness.SelectPorts, harness.ChangeNames},
		reflect.TypeFor[harness.Disker]():           {harness.BreakDisks, harness.SimulateDisks, harness.DelaySyncs, harness.FillDisks},
		reflect.TypeFor[harness.CallStopper]():      {harness.StopAtCalls},
		reflect.TypeFor[harness.FileDamager]():      {harness.DamageFiles},
	}
	for _, c := range []harness.Declarer{new(process.Cluster), new(docker.Cluster), new(compose.Cluster), new(kubernetes.Cluster), new(virtual.Cluster)} {
		table := c.Abilities()
		if _, sweeps := c.(harness.Sweeper); !sweeps {
			t.Errorf("a cluster of %s cannot list what it leaves behind", table.Backend)
		}
		for needed, abilities := range interfaces {
			for _, a := range abilities {
				if offer, listed := table.Offers[a]; listed && offer.Never == nil && !reflect.TypeOf(c).Implements(needed) {
					t.Errorf("%s offers to %s, but its cluster is no %v", table.Backend, a, needed)
				}
			}
		}
	}
}
