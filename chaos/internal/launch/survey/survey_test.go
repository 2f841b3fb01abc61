package survey

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/starter"
	"raftlab/linearizability"
)

// server is a container of a test. The settings select the port 6379 for each.
type server struct {
	image   string
	port    int    // for clients
	other   int    // a port that answers no client
	data    string // servers with the same name here have the same keys
	refuses string // the error of each put
	status  string // the error of status
	from    time.Duration
	healthy time.Duration
	exit    *int
}

type project struct {
	servers map[string]server
	began   time.Time
	blind   error // of Listening

	mu      sync.Mutex
	keys    map[string]bool
	written map[string]time.Duration // the first put to each server
}

func (p *project) Nodes() (nodes []harness.Node) {
	for _, name := range slices.Sorted(maps.Keys(p.servers)) {
		nodes = append(nodes, harness.Node{Name: name, Address: name + ":6379"})
	}
	return nodes
}

func (p *project) Probe(_ context.Context, name string) (harness.Probe, error) {
	if exit := p.servers[name].exit; exit != nil {
		return harness.Probe{State: harness.Exited, Exit: *exit}, nil
	}
	return harness.Probe{State: harness.Running}, nil
}

func (p *project) Health(_ context.Context, name string) (h docker.Health, _ error) {
	if time.Since(p.began) < p.servers[name].healthy {
		h.Why = "not healthy"
	}
	return h, nil
}

func (p *project) Listening(context.Context) (map[string][]int, error) {
	all := map[string][]int{}
	for name, s := range p.servers {
		if s.other != 0 {
			all[name] = []int{s.other}
		}
		if s.port != 0 && time.Since(p.began) >= s.from {
			all[name] = append(all[name], s.port)
		}
	}
	return all, p.blind
}

func (p *project) EndpointOf(_ context.Context, name string, port int) (string, error) {
	return fmt.Sprint(name, ":", port), nil
}

type client struct {
	*project
	name, endpoint string
}

func (client) Close() error { return nil }

func (c client) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.servers[c.name]
	if _, ok := c.written[c.name]; !ok {
		c.written[c.name] = time.Since(c.began)
	}
	switch {
	case c.endpoint != fmt.Sprint(c.name, ":", s.port):
		return linearizability.Result{Outcome: linearizability.Unknown, Error: "another protocol"}
	case op.Kind == "status":
		return linearizability.Result{Outcome: linearizability.Failed, Error: s.status}
	case s.refuses != "":
		return linearizability.Result{Outcome: linearizability.Failed, Error: s.refuses}
	case op.Kind == linearizability.Put:
		c.keys[s.data+op.Key] = true
	case c.keys[s.data+op.Key]:
		return linearizability.Result{Outcome: linearizability.OK, Got: new("1")}
	}
	return linearizability.Result{Outcome: linearizability.OK}
}

// ask surveys a copy of a project whose services a and b are the nodes, unless `change` says otherwise.
func ask(t *testing.T, p *project, copied bool, change func(*Survey)) (r Result, err error) {
	synctest.Test(t, func(t *testing.T) {
		p.began, p.keys, p.written = time.Now(), map[string]bool{}, map[string]time.Duration{}
		s := &Survey{NoFailover: true, Patience: 2 * time.Minute, Dial: func(name, endpoint string) (harness.Client, error) { return client{p, name, endpoint}, nil }}
		for _, n := range p.Nodes() {
			if name := strings.TrimRight(n.Name, "-2"); !strings.HasSuffix(n.Name, "-22") {
				s.Services = append(s.Services, starter.Service{Name: name, Image: "redis" + p.servers[n.Name].image})
				if name == "a" || name == "b" {
					s.Nodes = append(s.Nodes, name)
				}
			}
		}
		if change != nil {
			change(s)
		}
		r, err = s.Ask(t.Context(), p, copied)
	})
	return r, err
}

var (
	primary = server{port: 6379}
	standby = server{port: 6379, refuses: "READONLY You can't write against a read only replica."}
	another = server{port: 6379, data: "other"}
)

func TestTheRunningProjectCorrectsTheGuessesOrInitSaysWhatItDoesNotKnow(t *testing.T) {
	type servers = map[string]server
	for name, c := range map[string]struct {
		servers         servers
		corrected, said string
	}{
		"right guesses":           {servers{"a": primary, "b": standby}, "", "only a fault can show whether a replica takes over"},
		"another port":            {servers{"a": {port: 7001, other: 17001}, "b": standby}, "port: a=7001,b=6379", "a accepts writes on port 7001"},
		"another port for all":    {servers{"a": {port: 7001}, "b": {port: 7001}}, "port: 7001", "replicates a"},
		"several containers":      {servers{"a-2": {port: 7001, refuses: "this node is a replica"}, "a-22": {port: 7001}}, "port: 7001", "a-22 accepts writes"},
		"a replica by any name":   {servers{"a": primary, "backup": standby}, "nodes: a,backup", "backup is a read-only replica"},
		"the primary by any name": {servers{"a": standby, "main": primary}, "nodes: a,main", "main accepts writes"},
		"a peer by any name":      {servers{"a": primary, "peer": primary}, "nodes: a,peer", "replicates a"},
		"a separate service":      {servers{"a": primary, "cache": another}, "", "cache accepts writes on port 6379, but is a separate database"},
		"a faster database":       {servers{"a": {port: 6379, other: 1, from: time.Minute}, "cache": another}, "", "is a separate database"},
		"a replica of either":     {servers{"a": primary, "cache": another, "copy": standby}, "", "can't tell of which database"},
		"a separate node":         {servers{"a": primary, "b": another}, "", "is missing a key that was written to a; if it is a separate database"},
		"a follower":              {servers{"a": primary, "b": {port: 6379, refuses: "not the leader"}}, "", "b is a read-only replica"},
		"a node that refuses":     {servers{"a": primary, "b": {port: 6379, refuses: "NOAUTH"}}, "", "(NOAUTH); init can't tell"},
		"a slow replica":          {servers{"a": primary, "b": {port: 6379, other: 8008, refuses: standby.refuses, from: 100 * time.Second}}, "", "b is a read-only replica"},
		"another protocol":        {servers{"a": primary, "b": {other: 26379}}, "nodes: a", "b listens on [26379], but rejects writes (another protocol) even after 2m0s"},
		"a worker":                {servers{"a": primary, "b": {}}, "nodes: a", "b isn't listening on any port even after"},
		"a job":                   {servers{"a": primary, "b": {exit: new(0)}}, "nodes: a", "so it is a job"},
		"a node that has crashed": {servers{"a": {port: 7001}, "b": {exit: new(2)}}, "", "could not check the nodes and their ports: b exited with code 2"},
		"a client without put":    {servers{"a": {port: 6379, refuses: "unknown function"}}, "", "can't execute a put"},
		"a Sentinel": {servers{"a": {port: 6379, status: "a Sentinel watches this node, so delete no-failover and REDIS_FIXED from x-raftlab"}, "b": standby},
			"without no-failover and SQL_FIXED or REDIS_FIXED, because a says: a Sentinel watches this node", "a accepts writes"},
	} {
		r, err := ask(t, &project{servers: c.servers}, true, nil)
		corrected, said := strings.Join(r.Corrections(), "; "), strings.Join(slices.Concat(r.Seen, r.Unsure), "\n")
		if err != nil || corrected != c.corrected || !strings.Contains(said, c.said) {
			t.Errorf("%s: corrected %q (error %v), want %q; want %q in\n%s", name, corrected, err, c.corrected, c.said, said)
		}
	}
}

func TestNodesThatTheUserHasNamedStay(t *testing.T) {
	p := &project{servers: map[string]server{"a": {port: 7001}, "b": {exit: new(0)}, "backup": standby}}
	if r, err := ask(t, p, true, func(s *Survey) { s.Named = true }); err != nil || r.Nodes != "" || !strings.Contains(r.Port, "a=7001") {
		t.Errorf("Ask returned %+v and the error %v, want only another port", r, err)
	}
}

func TestTheClientUsesNoServiceThatMayHoldOtherData(t *testing.T) {
	for copied, other := range map[bool]server{true: {image: "-proxy", port: 6379}, false: primary} {
		p := &project{servers: map[string]server{"a": {port: 7001}, "b": {port: 6379}, "other": other}}
		r, err := ask(t, p, copied, nil)
		if _, used := p.written["other"]; used || err != nil || len(r.Unsure) != 1 || !strings.Contains(r.Unsure[0], "other listens on [6379] like a node") {
			t.Errorf("in a copy: %v; the client used the service: %v; Ask returned %+v and the error %v", copied, used, r, err)
		}
	}
}

func TestTheFirstWriteWaitsForThePortsAndHealthChecksOfAllNodes(t *testing.T) {
	for _, b := range []server{{port: 6379, from: time.Minute}, {port: 6379, healthy: time.Minute}} {
		p := &project{servers: map[string]server{"a": primary, "b": b}}
		if _, err := ask(t, p, true, nil); err != nil || p.written["a"] != time.Minute {
			t.Errorf("beside %+v, the first write came after %v (error %v), want a minute", b, p.written["a"], err)
		}
	}
}

func TestTheWaitForAWriteEndsWithTheAnswerOfEachNode(t *testing.T) {
	_, err := ask(t, &project{servers: map[string]server{"a": {port: 6379, refuses: "LOADING"}, "b": standby}}, true, nil)
	if err == nil || !strings.Contains(err.Error(), "(LOADING); b is a read-only replica") {
		t.Errorf("Ask returned the error %v, want the answers of a and b", err)
	}
}

func TestAnotherDatabaseDoesNotStandInForANodeThatRefuses(t *testing.T) {
	if r, err := ask(t, &project{servers: map[string]server{"a": {port: 6379, refuses: "NOAUTH"}, "cache": another}}, true, nil); err == nil {
		t.Errorf("Ask returned %+v, want an error, because no node takes a write", r)
	}
}

func TestWithoutThePortsNothingCountsAsChecked(t *testing.T) {
	r, err := ask(t, &project{servers: map[string]server{"a": primary}, blind: errors.New("an old agent")}, true, nil)
	if err != nil || r.Checked || len(r.Unsure) != 1 || !strings.Contains(r.Unsure[0], "an old agent") {
		t.Errorf("Ask returned %+v and the error %v, want only the reason", r, err)
	}
}

func TestCorrectChangesOnlyTheGuessesInTheMarkedSection(t *testing.T) {
	const before, after = "services: {a: {image: redis}}\nx-mine:\n  nodes: x\n\n", "x-later:\n  port: 1\n  no-failover: x\n"
	p := starter.Proposal{System: "x", Nodes: []string{"a"}, NoFailover: true, Environment: map[string]string{"REDIS_FIXED": "yes"}}
	right := starter.Proposal{System: "x", Nodes: []string{"a", "b"}, Port: 7001}
	for _, end := range []string{"\n", "\r\n"} {
		for _, p.Port = range []int{0, 6379} {
			path := filepath.Join(t.TempDir(), "compose.yaml")
			if err := os.WriteFile(path, []byte(strings.ReplaceAll(before+Mark(p.Section("c"))+after, "\n", end)), 0o600); err != nil {
				t.Fatal(err)
			}
			r := Result{Nodes: "a,b", Port: "7001", FailsOver: "a Sentinel"}
			err := r.Correct(path)
			got, _ := os.ReadFile(path)
			if want := strings.ReplaceAll(before+right.Section("c")+after, "\n", end); err != nil || string(got) != want {
				t.Errorf("Correct wrote %q (error %v), want %q", got, err, want)
			}
			if r.Correct(path) == nil {
				t.Error("Correct changed a section without the mark")
			}
		}
	}
}

func TestUnmarkKeepsTheGuesses(t *testing.T) {
	section := starter.Proposal{System: "x", Nodes: []string{"a"}, Port: 6379, NoFailover: true}.Section("c")
	for _, text := range []string{Mark(section), section} {
		path := filepath.Join(t.TempDir(), "compose.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		err := Unmark(path)
		if got, _ := os.ReadFile(path); err != nil || string(got) != section {
			t.Errorf("Unmark wrote %q (error %v), want %q", got, err, section)
		}
	}
}
