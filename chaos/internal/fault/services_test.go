package fault

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/harness/control"
)

var (
	dbs   = []string{"db1", "db2", "db3"}
	etcds = []string{"etcd1", "etcd2", "etcd3"}
)

func parse(t *testing.T, text string) Fault {
	t.Helper()
	f, err := ParseFault(text)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// record returns the record of a fault at a store with three databases, and an etcd of three nodes in which they elect the leader db1.
func record(t *testing.T, text string) Record {
	t.Helper()
	f := parse(t, text)
	nodes, err := f.Target.Resolve(View{Members: dbs, Services: etcds, Leader: "db1"}, rand.New(rand.NewPCG(1, 1)))
	if err != nil {
		t.Fatal(err)
	}
	r := Record{Fault: f, Nodes: nodes, Leader: "db1", Services: etcds}
	r.SetEffects(dbs, Effect{})
	return r
}

func TestAPartitionCutsANodeOffFromServicesThatAreNoNodes(t *testing.T) {
	all := "db2 db3 etcd1 etcd2 etcd3"
	for fault, want := range map[string]string{
		"partition leader":                all,
		"one-way leader":                  all,
		"partition leader from=nodes":     "db2 db3",
		"partition leader from=etcd*":     "etcd1 etcd2 etcd3",
		"partition db1 etcd*":             "etcd1 etcd2 etcd3",
		"partition leader from=db2,etcd1": "db2 etcd1",
	} {
		var cut []string
		for _, link := range record(t, fault).Effect.Cut {
			if link.From != "db1" && link.To != "db1" {
				t.Errorf("%s cuts the link %v, which is not one of db1", fault, link)
			}
			cut = append(cut, strings.Trim(link.From+link.To, " "))
		}
		for i := range cut {
			cut[i] = strings.Replace(cut[i], "db1", "", 1)
		}
		slices.Sort(cut)
		if got := strings.Join(slices.Compact(cut), " "); got != want {
			t.Errorf("%s cuts db1 off from %q, want %q", fault, got, want)
		}
	}
}

func TestALeaderWithoutAMajorityOfAServiceMustBeReplaced(t *testing.T) {
	for fault, want := range map[string]struct{ hitLeader, quorum bool }{
		"partition leader":                  {true, true},
		"partition leader from=etcd*":       {true, true},
		"partition leader from=etcd1,etcd2": {true, true},
		"partition leader from=etcd1":       {false, true},
		"partition db2 from=etcd*":          {false, true},
		"crash etcd1":                       {false, true},
		"pause etcd3":                       {false, true},
		"partition etcd2":                   {false, true},
		"crash etcd*":                       {true, false},
		"pause etcd1,etcd2":                 {true, false},
		"partition etcd*":                   {true, false},
	} {
		if r := record(t, fault); r.HitLeader != want.hitLeader || r.Quorum != want.quorum {
			t.Errorf("%s: HitLeader is %v and Quorum is %v, want %v and %v", fault, r.HitLeader, r.Quorum, want.hitLeader, want.quorum)
		}
	}
	one, other := record(t, "crash etcd1"), record(t, "crash etcd2")
	if one.Effect.And(other.Effect).Quorum(dbs) {
		t.Error("after the end of two of three services of one kind, a node can still lead; want no such node")
	}
}

func TestOnlyNamesSelectServices(t *testing.T) {
	v := View{Members: dbs, Services: append([]string{"db-proxy"}, etcds...), Leader: "db1"}
	for target, want := range map[Target]string{"all": "db1 db2 db3", "db*": "db1 db2 db3", "etcd*": "etcd1 etcd2 etcd3", "db-proxy,db2": "db2 db-proxy"} {
		if got, err := target.Resolve(v, rand.New(rand.NewPCG(1, 1))); err != nil || strings.Join(got, " ") != want {
			t.Errorf("the target %s selects %v (error %v), want %s", target, got, err, want)
		}
	}
	if _, err := Target("zoo1").Resolve(v, nil); !errors.Is(err, ErrTarget) || !strings.Contains(err.Error(), "no node or service zoo1") {
		t.Errorf("the target zoo1 returns the error %v, want one that says that there is no such node or service", err)
	}
}

func TestAServiceStaysATargetWhenNeighborsAreAdded(t *testing.T) {
	got, err := View{Members: dbs, Services: etcds}.WithNeighbors([]string{"db2", "etcd1"})
	if err != nil || !slices.Equal(got, []string{"db2", "etcd1"}) {
		t.Errorf("the targets are %v (error %v), want db2 and etcd1", got, err)
	}
}

func TestAFaultThatNamesABystanderIsRefusedWithTheCause(t *testing.T) {
	bystanders := map[string]control.Bystander{"db-setup": {Why: "it has ended"}}
	for text, refused := range map[string]bool{
		"crash db-setup": true, "crash db-setup-2": true, "crash db1,*setup": true, "partition db1 from=db2,db-s*": true, "delay all from=db-setup": true,
		"crash db*": false, "crash all": false, "partition db1 from=db*": false, "partition db1": false,
	} {
		err := parse(t, text).Avoids(bystanders, dbs)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "db-setup, because it has ended") {
			t.Errorf("%s returns the error %v; want a refusal with the cause: %v", text, err, refused)
		}
	}
}

func TestAFaultThatNeedsANodeIsRefusedAtAService(t *testing.T) {
	for _, fault := range []string{"replace etcd1", "client-cut etcd1", "bridge etcd1",
		"delay etcd1 from=clients", "crash etcd1 after=write", "crash etcd1 during=snapshot"} {
		if err := parse(t, fault).Fits([]string{"etcd1"}, dbs, etcds...); !errors.Is(err, ErrTarget) || !strings.Contains(err.Error(), "a service, not a node") {
			t.Errorf("%s returns the error %v, want one that says that etcd1 is a service", fault, err)
		}
	}
	if err := parse(t, "partition db1 from=etcd1,zoo1").Fits([]string{"db1"}, dbs, etcds...); !errors.Is(err, ErrTarget) || !strings.Contains(err.Error(), "there is no zoo1 among") {
		t.Errorf("a partition from a service that does not exist returns the error %v, want one that names zoo1", err)
	}
	for _, fault := range []string{"partition leader from=leader", "partition leader from=", "one-way db1 from=[", "pause db1 etcd1"} {
		if _, err := ParseFault(fault); err == nil {
			t.Errorf("ParseFault accepts %q, want an error", fault)
		}
	}
}

// The links between a node and the services are slow too, because the fault affects every link of its targets.
func TestALinkFaultAffectsTheLinksToServices(t *testing.T) {
	i := &Injection{Record: record(t, "delay leader")}
	l := &link{}
	if err := l.Prepare(t.Context(), i); err != nil || !slices.Contains(l.links, control.Link{From: "db1", To: "etcd1"}) {
		t.Errorf("delay leader affects the links %v (error %v), want also db1 → etcd1", l.links, err)
	}
}
