package loadgen_test

import (
	"strings"
	"sync"
	"testing"

	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// counted is a Recorder that counts the operations of each client on each node.
type counted struct {
	*linearizability.Recorder
	mu    sync.Mutex
	asked map[int]map[string]int
}

func (c *counted) Invoke(op linearizability.Operation) (linearizability.Operation, error) {
	c.mu.Lock()
	if c.asked[op.Client] == nil {
		c.asked[op.Client] = map[string]int{}
	}
	c.asked[op.Client][op.Node]++
	c.mu.Unlock()
	return c.Recorder.Invoke(op)
}

func (c *counted) by(client int, node string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.asked[client][node]
}

func TestLeaderClientsFollowTheLeaderAndOtherClientsStay(t *testing.T) {
	c, system := startKVD(t, 3)
	recorder, _ := record(t)
	defer recorder.Close()
	rec := &counted{Recorder: recorder, asked: map[int]map[string]int{}}
	var mu sync.Mutex
	target := "n3"
	aim := func() string { mu.Lock(); defer mu.Unlock(); return target }
	choose := struct{ workload.Generator }{registers(t)} // hides the method Reread, which would send reads to other nodes
	load, err := loadgen.StartLoad(t.Context(), c, system, loadgen.LoadConfig{
		Clients: 4, Rate: 400, Generator: choose, Recorder: rec, Leader: aim, LeaderClients: 2})
	if err != nil {
		t.Fatal(err)
	}
	await(t, "both leader clients to use n3", func() bool { return rec.by(0, "n3") > 3 && rec.by(1, "n3") > 3 })
	mu.Lock()
	target = "n2"
	mu.Unlock()
	await(t, "clients 0 and 1 to follow the leader to n2, and client 2 to stay at n2", func() bool {
		return rec.by(0, "n2") > 3 && rec.by(1, "n2") > 3 && rec.by(2, "n2") > 3
	})
	if err := load.Stop(); err != nil {
		t.Fatal(err)
	}
	if rec.by(0, "n1")+rec.by(1, "n1") > 0 || rec.by(2, "n1")+rec.by(2, "n3") > 0 {
		t.Errorf("clients 0 and 1 must use only n3 and n2, and client 2 must use only n2; operations by client and node: %v", rec.asked)
	}
	_, err = loadgen.StartLoad(t.Context(), c, system, loadgen.LoadConfig{Generator: registers(t), Recorder: rec, LeaderClients: 1})
	if err == nil {
		t.Error("StartLoad returned no error for LeaderClients: 1, although the function Leader is nil")
	}
	_, err = loadgen.StartLoad(t.Context(), c, system, loadgen.LoadConfig{Generator: registers(t), Recorder: rec, Clients: -5})
	if err == nil || !strings.Contains(err.Error(), "clients -5") {
		t.Errorf("StartLoad returned %v for Clients: -5, want an error about the clients", err)
	}
}
