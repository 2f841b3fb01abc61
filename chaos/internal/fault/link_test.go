package fault

import (
	"errors"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/process"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/harness/control"
)

func TestALinkFaultAffectsOnlyTheLinksThatItsParametersSelect(t *testing.T) {
	for text, want := range map[string]string{
		"delay db1":                              "db1 → db2, db1 → etcd1, db2 → db1, etcd1 → db1",
		"delay db1 from=nodes":                   "db1 → db2, db2 → db1",
		"delay db1 etcd*":                        "db1 → etcd1, etcd1 → db1",
		"delay db1,db2 etcd* direction=out":      "db1 → etcd1, db2 → etcd1",
		"loss db1 from=db2,etcd1 direction=in":   "db2 → db1, etcd1 → db1",
		"reset db1 from=clients":                 "clients → db1, db1 → clients",
		"truncate db1 from=clients direction=in": "clients → db1",
	} {
		f := parse(t, text)
		nodes := strings.Split(string(f.Target), ",")
		if got := arrows(f.disturbs(nodes, []string{"db1", "db2"}, []string{"etcd1"})); got != want {
			t.Errorf("%s affects %s, want %s", text, got, want)
		}
		if err := f.Fits(nodes, []string{"db1", "db2"}, "etcd1"); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
	if err := parse(t, "delay db1 from=db1").Fits([]string{"db1"}, []string{"db1", "db2"}); !errors.Is(err, ErrTarget) || !strings.Contains(err.Error(), "db1 has no link to db1") {
		t.Errorf("for a delay between a node and itself, Fits returned %v, want an error", err)
	}
}

func TestALinkFaultThatIsImpossibleIsRefusedBeforeTheStart(t *testing.T) {
	for _, c := range []struct {
		fault   string
		backend control.Able
		want    string
	}{
		{"delay db1 port=2379", process.Backend{}, "faults cannot select a port; use containers"},
		{"reset db1", virtual.Backend{}, "in virtual time, faults cannot reset connections"},
		{"truncate db1 from=clients", virtual.Backend{}, "backend virtual cannot disturb the connections of clients"},
		{"truncate db1 from=clients", process.Backend{}, ""},
		{"delay db1 spread=random", process.Backend{}, "cannot spread delays"},
		{"delay db1 spread=random", virtual.Backend{}, ""},
		{"reset db1", process.Backend{}, ""},
		{"dns db1", process.Backend{}, "which faults must not change; use containers"},
		{"dns db1", virtual.Backend{}, "nodes have no name servers"},
		{"dns db1", compose.Backend{}, ""},
		{"loss db1 etcd* port=2379", compose.Backend{}, ""},
	} {
		err := parse(t, c.fault).PossibleOn(t.Context(), c.backend, nil)
		if (err == nil) != (c.want == "") || err != nil && (!errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: PossibleOn returned %v, want %q", c.fault, err, c.want)
		}
	}
	for text, want := range map[string]string{
		"reorder db1 from=clients": "clients connect through the lab's proxy", "delay db1 from=clients port=80": "to a single port", "loss db1 port=70000": "must be from 0 to 65535",
		"delay db1 from=half": "from=half is none of", "dns db1 delay=3s": "delay=3s has no effect without answer=late",
		"delay db1 jitter=1ms spread=random": "cannot be combined with jitter",
		"dns db1 answer=wrong address=db2":   "neither an IP address nor the word other", "dns db1 name=[": "not a list of names",
	} {
		if _, err := ParseFault(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: ParseFault returned %v, want an error with %q", text, err, want)
		}
	}
}
