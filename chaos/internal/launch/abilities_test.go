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
	"raftlab/internal/harness/control"
)

// allBackends have no options set.
var allBackends = []control.Declarer{
	process.Backend{}, docker.Backend{}, compose.Backend{}, kubernetes.Backend{},
	virtual.Backend{}, virtual.Programs{},
}

func TestEveryBackendRefusesAnAbilityThatItDoesNotList(t *testing.T) {
	for _, b := range allBackends {
		if err := b.(control.Able).Can(t.Context(), "do something new"); !errors.Is(err, harness.ErrUnsupported) {
			t.Errorf("%s answers %v, want a refusal", b.Abilities().Backend, err)
		}
	}
}

// Faults convert the cluster to the interface of an ability without a check.
func TestEachClusterHasTheInterfacesOfTheAbilitiesInItsTable(t *testing.T) {
	interfaces := map[reflect.Type][]control.Ability{
		reflect.TypeFor[control.Killer]():           {control.Kill, control.KillInSnapshot, control.Restart},
		reflect.TypeFor[control.Pauser]():           {control.Pause},
		reflect.TypeFor[control.Upgrader]():         {control.ChangeBuild},
		reflect.TypeFor[control.ClockChanger]():     {control.ChangeClocks},
		reflect.TypeFor[control.Limiter]():          {control.LimitCPU, control.LimitMemory},
		reflect.TypeFor[control.ResizableCluster](): {control.Resize},
		reflect.TypeFor[control.Machines]():         {control.Drain, control.PowerOff},
		reflect.TypeFor[control.Networker]():        {control.CutLinks, control.DirectLinks},
		reflect.TypeFor[control.Shaper]():           {control.ShapeLinks, control.MixPackets, control.BreakLinks, control.SelectPorts, control.ChangeNames},
		reflect.TypeFor[control.Disker]():           {control.BreakDisks, control.SimulateDisks, control.DelaySyncs, control.FillDisks},
		reflect.TypeFor[control.CallStopper]():      {control.StopAtCalls},
		reflect.TypeFor[control.FileDamager]():      {control.DamageFiles},
	}
	for _, c := range []control.Declarer{new(process.Cluster), new(docker.Cluster), new(compose.Cluster), new(kubernetes.Cluster), new(virtual.Cluster)} {
		table := c.Abilities()
		if _, sweeps := c.(control.Sweeper); !sweeps {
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
