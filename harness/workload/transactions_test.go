package workload

import (
	"math/rand/v2"
	"strings"
	"testing"

	"raftlab/linearizability"
)

// sites returns a history of two sites. In each round, each site executes some transactions without seeing those of the other site. The
// second site aborts a transaction that writes a list that the first one has written, so no update is lost. With one transaction for
// each site, this is snapshot isolation.
func sites(t *testing.T, w Workload, perRound int, seed uint64) (history []linearizability.Operation) {
	g, err := w.New(Config{Keys: 1})
	if err != nil {
		t.Fatal(err)
	}
	r, merged := rand.New(rand.NewPCG(seed, 1)), ""
	for len(history) < 100 {
		before, owner := merged, map[any]int{}
		for site := 1; site <= 2; site++ {
			local := before
			for range perRound {
				op, _ := g.Next(r, 0)
				op.ID, op.Process, op.Return, op.Outcome = int64(len(history)+1), len(history), 1, linearizability.OK
				steps, _ := decode[[]step](op.Value)
				for _, s := range steps {
					if s[0] != "r" && owner[s[1]] == 1 && site == 2 {
						op.Outcome = linearizability.Failed
					} else if s[0] != "r" {
						owner[s[1]] = site
					}
				}
				if op.Outcome == linearizability.OK {
					local, op.Got = w.Apply(local, op)
					merged, _ = w.Apply(merged, op)
				}
				g.Observe(op)
				history = append(history, op)
			}
		}
	}
	return history
}

func TestTheClassicWorkloadsFindTheirAnomalies(t *testing.T) {
	for _, c := range []struct {
		workload       Workload
		perRound       int
		anomaly, holds string
	}{
		{WriteSkew, 1, "write skew", "snapshot-isolation"},
		{LongFork, 4, "long fork", "consistent-view"},
	} {
		for seed := range uint64(10) {
			f := worstFinding(t, c.workload, sites(t, c.workload, c.perRound, seed))
			if !strings.HasPrefix(f.Reason, c.anomaly) || !strings.HasSuffix(f.Examined, "that holds: "+c.holds) {
				t.Errorf("%s, seed %d: the checkers returned %+v, want a %s, and that %s holds", c.workload.Name, seed, f, c.anomaly, c.holds)
			}
		}
	}
}
