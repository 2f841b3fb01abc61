package final

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/clients"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// manyReads is a generator that reads 2,000 keys on each node after the run.
type manyReads struct {
	workload.Generator
	read *atomic.Int32
}

func (manyReads) Observe(linearizability.Operation) {}
func (r manyReads) Final(string) (linearizability.Operation, bool) {
	return linearizability.Operation{Kind: linearizability.Get, Key: "k"}, r.read.Add(1) <= 2000
}

func TestFinalReadsFailOnlyIfOneOfThemDoesNotSucceedInTime(t *testing.T) {
	for _, row := range []struct {
		name    string
		takes   time.Duration // time for one read
		outcome linearizability.Outcome
		want    verdict.Verdict
		says    string
	}{
		{"all reads succeed, and take 40 s", 20 * time.Millisecond, linearizability.OK, verdict.Pass, ""},
		{"no read succeeds", 20 * time.Millisecond, linearizability.Failed, verdict.Fail, "a final operation did not succeed within 30s"},
		{"all reads succeed, but take half an hour", 900 * time.Millisecond, linearizability.OK, verdict.Unknown, "the final operations took longer than 10m0s"},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := reading(t, "n1")
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				r.Clients.Prepared = loadgen.Clients{Generator: manyReads{read: &atomic.Int32{}}, System: store{answer: func() linearizability.Outcome {
					<-time.After(row.takes)
					return row.outcome
				}}}
				if c := finalReads(r.ReadAll(ctx)); c.Verdict != row.want || !strings.Contains(c.Reason, row.says) {
					t.Errorf("want %s with a reason that contains %q, got %+v", row.want, row.says, c)
				}
			})
		})
	}
}

// replicated is a store. Its nodes refuse operations, except if the function serves returns true.
type replicated struct {
	store
	serves func(node string) bool
}

func (s replicated) Dial(node string, _ func(context.Context) (string, error)) (harness.Client, error) {
	return store{answer: func() linearizability.Outcome {
		if s.serves(node) {
			return linearizability.OK
		}
		return linearizability.Failed
	}}, nil
}

// finalReads returns the result of the check "final reads".
func finalReads(f *record.FinalReads, _ *record.Copies) verdict.Check {
	return check(judge.Run(context.Background(), record.Record{Final: f}), "final reads")
}

// readAllAfter runs clients for a warm-up of 2 s, and then the final reads. `serves(node, since)` returns true if the node executes an
// operation. The parameter `since` is the time since the last heal; it is negative during the warm-up.
func readAllAfter(t *testing.T, rate float64, serves func(node string, since time.Duration) bool) verdict.Check {
	t.Helper()
	r := reading(t, "n1", "n2", "n3")
	r.Pace.Overrides.Converge = 5 * time.Second
	healed := time.Now().Add(2*time.Second + record.OperationMax)
	r.Clients.Prepared.System = replicated{serves: func(node string) bool { return serves(node, time.Since(healed)) }}
	var err error
	if r.Clients.Prepared.Generator, err = workload.Registers.New(workload.Config{}); err != nil {
		t.Fatal(err)
	}
	if r.Clients.Load, err = loadgen.StartLoad(t.Context(), r.Observer.Cluster, r.Clients.Prepared.System, loadgen.LoadConfig{Generator: r.Clients.Prepared.Generator, Recorder: r.Observer.History, Rate: rate}); err != nil {
		t.Fatal(err)
	}
	r.Clients.Load.Phase(clients.WarmUp)
	<-time.After(2 * time.Second)
	if err := r.Clients.Load.Stop(); err != nil {
		t.Fatal(err)
	}
	<-time.After(time.Until(healed))
	return finalReads(r.ReadAll(t.Context()))
}

func TestReplicasThatAlwaysRefuseReadsNeedNoFinalReads(t *testing.T) {
	for _, row := range []struct {
		name          string
		before, after string        // the nodes that answer during the warm-up, and after the last heal
		slow          string        // a node that does not answer in the first 200 ms after the last heal
		takes         time.Duration // time for each reply after the last heal
		want          verdict.Verdict
		says          string
	}{
		{"only the primary n1 answers", "n1", "n1", "", 0, verdict.Pass, "ok on n1; not covered on n2, n3"},
		{"the reads on the primary n1 together take longer than the limit for a single read", "n1", "n1", "", 600 * time.Millisecond, verdict.Pass, "ok on n1; not covered on n2, n3"},
		{"n2 no longer answers, and n3 never answers", "n1 n2", "n1", "", 0, verdict.Fail, ""},
		{"n2 has replaced the primary n1", "n1", "n2", "", 0, verdict.Pass, "ok on n2; not covered on n1, n3"},
		{"all nodes answer", "n1 n2 n3", "n1 n2 n3", "", 0, verdict.Pass, "ok on 3 nodes"},
		{"n3 never answers, and n2 answers later than n1", "n1 n2", "n1 n2", "n2", 0, verdict.Pass, "ok on n1, n2; not covered on n3"},
		{"n3 no longer answers", "n1 n2 n3", "n1 n2", "", 0, verdict.Fail, ""},
		{"the primary no longer answers", "n1", "", "", 0, verdict.Fail, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := readAllAfter(t, 100, func(node string, since time.Duration) bool {
					if since < 0 {
						return strings.Contains(row.before, node)
					}
					<-time.After(row.takes)
					return strings.Contains(row.after, node) && (node != row.slow || since+row.takes >= 200*time.Millisecond)
				})
				if c.Verdict != row.want || !strings.Contains(c.Looked, row.says) {
					t.Errorf("want %s after a check of %q, got %+v", row.want, row.says, c)
				}
			})
		})
	}
}

// Only the primary n1 answers reads, but the warm-up does not show this.
func TestWithoutRefusedReadsInTheWarmUpTheFinalReadsOfReplicasAreUnknown(t *testing.T) {
	for name, row := range map[string]struct {
		rate  float64       // operations per second
		takes time.Duration // time for each reply of n2 and n3
	}{
		"a low rate":                  {2, 0},
		"reads on n2 and n3 time out": {100, record.OperationMax + time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := readAllAfter(t, row.rate, func(node string, _ time.Duration) bool {
					if node != "n1" {
						<-time.After(row.takes)
					}
					return node == "n1"
				})
				if c.Verdict != verdict.Unknown || !strings.Contains(c.Reason, "only one node at a time served these operations before the first fault") {
					t.Errorf("want UNKNOWN, because the other nodes may never answer reads, got %+v", c)
				}
			})
		})
	}
}

// The warm-up lasts from -3 s to -1 s. The primary moves from n1 to n2 in the middle of it.
func TestAPrimaryThatMovesDuringTheWarmUpIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := readAllAfter(t, 100, func(node string, since time.Duration) bool {
			return node == "n1" == (since < -2*time.Second) && node != "n3"
		})
		if c.Verdict != verdict.Pass {
			t.Errorf("only the primary answers reads, and it has read all keys, so want PASS, got %+v", c)
		}
	})
}

func TestAPrimaryThatMovesDuringTheFinalReadsIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := readAllAfter(t, 100, func(node string, since time.Duration) bool {
			if since >= 0 {
				<-time.After(10 * time.Millisecond) // n2 executes some final reads, but not all of them
			}
			return node == "n1" && (since < 0 || since >= 25*time.Millisecond) || node == "n2" && since >= 0 && since < 25*time.Millisecond
		})
		if c.Verdict != verdict.Pass {
			t.Errorf("only the primary answers reads, and it has read all keys, so want PASS, got %+v", c)
		}
	})
}

// The warm-up lasts from -3 s to -1 s. Without a leader, all nodes refuse reads.
func TestATimeWithoutALeaderDuringTheWarmUpDoesNotExcuseNodesThatStaySilentAfterTheHeal(t *testing.T) {
	for name, elected := range map[string]time.Duration{"before the first election": -2500 * time.Millisecond, "before a later election": -1500 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := readAllAfter(t, 100, func(node string, since time.Duration) bool {
					leaderless := since < elected && since >= elected-500*time.Millisecond
					return node == "n1" && since >= 0 || since < 0 && !leaderless
				})
				if c.Verdict != verdict.Fail {
					t.Errorf("all nodes answered reads before the first fault, so want FAIL, got %+v", c)
				}
			})
		})
	}
}

func TestANodeThatStaysSilentAfterTheHealIsAFailureIfSeveralOthersAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := readAllAfter(t, 2, func(node string, since time.Duration) bool { return since < 0 || node != "n3" })
		if c.Verdict != verdict.Fail {
			t.Errorf("n1 and n2 answer reads, so want FAIL, got %+v", c)
		}
	})
}
