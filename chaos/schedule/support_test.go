package schedule

import (
	"errors"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/process"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/etcd"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/harness/control"
)

func TestAFaultThatTheSystemDoesNotSupportIsRefusedAndNeverDrawn(t *testing.T) {
	system := etcd.New(etcd.Options{})
	t.Cleanup(system.Close)
	wipe, err := fault.ParseFault("wipe follower")
	if err != nil {
		t.Fatal(err)
	}
	if err := wipe.Supports(anything{}, system); !errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), "etcd has no way to add and remove members") {
		t.Errorf("want an error that etcd does not support the fault wipe, got %v", err)
	}
	faults, cannot := Drawable(anything{}, system)
	for _, f := range faults {
		if f.Kind == fault.Wipe || f.String() == "crash follower during=snapshot" {
			t.Errorf("Drawable returned %s, which etcd does not support", f)
		}
	}
	if len(faults) == 0 || !strings.Contains(strings.Join(cannot, " "), "wipe") {
		t.Errorf("Drawable must return some faults, and say that wipe is not supported; it returned %v and %q", faults, cannot)
	}
}

func TestLinksBetweenProcessesThatIgnoreTheProxyCannotBeCut(t *testing.T) {
	for args, want := range map[string]error{"--peers={peers}": harness.ErrUnsupported, "--proxy={proxy}": nil} {
		system := &httpkv.System{Binary: "store", Args: []string{args}}
		t.Cleanup(system.Close)
		for _, text := range []string{"partition n1", "delay all"} {
			f, err := fault.ParseFault(text)
			if err != nil {
				t.Fatal(err)
			}
			if err := f.Supports(&process.Cluster{}, system); !errors.Is(err, want) {
				t.Errorf("%s with %s: %v, want %v", text, args, err, want)
			}
		}
	}
}

// The lab asks the backend before the start, and the cluster before each fault.
func TestABackendPromisesTheFaultsThatItsClusterOffers(t *testing.T) {
	for cluster, backend := range map[harness.Cluster]control.Able{
		&process.Cluster{}: process.Backend{}, &docker.Cluster{}: docker.Backend{}, &virtual.Cluster{}: virtual.Backend{},
		&compose.Cluster{Containers: &docker.Containers{}}: compose.Backend{},
	} {
		never := func(err error) bool {
			return err != nil && strings.HasPrefix(err.Error(), "backend "+cluster.Backend()+" cannot")
		}
		for _, kind := range fault.Types() {
			for _, f := range append(draws(kind), fault.Fault{Kind: kind.Kind}) {
				if promised, offered := f.PossibleOn(t.Context(), backend, nil), f.Supports(cluster, nil); never(promised) != never(offered) {
					t.Errorf("the fault %s on %s: before the start: %v; later: %v", f, cluster.Backend(), promised, offered)
				}
			}
		}
	}
}
