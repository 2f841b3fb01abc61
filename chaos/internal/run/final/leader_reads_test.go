package final

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/clients"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// declared is the error text of a reply that the description lists under follower.
const declared = "status 421"

// leaderOnly is a store whose nodes execute an operation unless `why` returns an error text.
type leaderOnly struct {
	store
	node string
	why  func(node string) string
}

func (s leaderOnly) Dial(node string, _ func(context.Context) (string, error)) (harness.Client, error) {
	s.node = node
	return s, nil
}

func (s leaderOnly) Do(context.Context, linearizability.Operation) linearizability.Result {
	why := s.why(s.node)
	if why != "" {
		return linearizability.Result{Outcome: linearizability.Failed, Error: why, Marks: linearizability.Marks{Follower: why == declared}}
	}
	return linearizability.Result{Outcome: linearizability.OK}
}

func TestAfterAShortWarmUpOnlyFollowersThatNeverServeNeedNoFinalReads(t *testing.T) {
	for _, row := range []struct {
		name    string
		serving []string // the nodes that serve in each second of the load
		final   string   // and in the end
		refusal string
		takes   time.Duration // for a refusal in the end
		want    verdict.Verdict
	}{
		{"the followers say why", nil, "n1", "read-only", 0, verdict.Pass},
		{"they use the words of the server", nil, "n1", "503: node is not the leader", 0, verdict.Pass},
		{"the load shows it", []string{"n1", "n2", "n3"}, "n2", "status 503", 0, verdict.Pass},
		{"nothing shows it", nil, "n1", "status 503", 0, verdict.Unknown},
		{"their disks are broken", nil, "n1", "open log: read-only file system", 0, verdict.Unknown},
		{"they have served before", []string{"n1 n2 n3", "n1"}, "n1", "status 503", 0, verdict.Unknown},
		{"they have served before, and now say that they do not lead", []string{"n1 n2 n3"}, "n1", "not the leader", 0, verdict.Unknown},
		{"they have served before, and now give the declared refusal", []string{"n1 n2 n3"}, "n1", declared, 0, verdict.Pass},
		{"all give the declared refusal", []string{"n1"}, "", declared, 0, verdict.Fail},
		{"they hang", []string{"n1", "n2"}, "n1", "timeout", record.OperationMax * 4 / 5, verdict.Unknown},
		{"only one of them refuses", []string{"n1 n2 n3"}, "n1 n2", "read-only", 0, verdict.Fail},
		{"there is no leader", []string{"n1"}, "", "read-only", 0, verdict.Fail},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := reading(t, "n1", "n2", "n3")
				began := time.Now()
				r.Clients.Prepared.System = leaderOnly{why: func(node string) string {
					serving, takes := row.final, row.takes
					second := int(time.Since(began).Seconds())
					if second < len(row.serving) {
						serving, takes = row.serving[second], 0
					}
					if strings.Contains(serving, node) {
						return ""
					}
					<-time.After(takes)
					return row.refusal
				}}

				loadWithoutWarmUp(t, r, time.Duration(len(row.serving))*time.Second)
				got := finalReads(r.ReadAll(t.Context()))
				if got.Verdict != row.want {
					t.Errorf("got %+v, want %s", got, row.want)
				}
			})
		})
	}
}

// sharded is a store in which n1 is the leader for the key k0, and n2 for all others.
type sharded struct{ leaderOnly }

func (s sharded) Dial(node string, _ func(context.Context) (string, error)) (harness.Client, error) {
	s.node = node
	return s, nil
}

func (s sharded) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	s.why = func(node string) string {
		if node == "n1" && op.Key == "k0" || node == "n2" && op.Key != "k0" {
			return ""
		}
		return declared
	}
	return s.leaderOnly.Do(ctx, op)
}

func TestTheFinalReadsFindTheLeaderOfEachKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reading(t, "n1", "n2", "n3")
		r.Clients.Prepared.System = sharded{}
		loadWithoutWarmUp(t, r, time.Second)

		if got := finalReads(r.ReadAll(t.Context())); got.Verdict != verdict.Pass {
			t.Errorf("got %+v", got)
		}
	})
}

func startLoad(t *testing.T, r *Reader, rate float64) {
	t.Helper()
	generator, err := workload.Registers.New(workload.Config{})
	if err != nil {
		t.Fatal(err)
	}
	r.Clients.Prepared.Generator = generator
	r.Clients.Load, err = loadgen.StartLoad(t.Context(), r.Observer.Cluster, r.Clients.Prepared.System, loadgen.LoadConfig{Generator: generator, Recorder: r.Observer.History, Rate: rate})
	if err != nil {
		t.Fatal(err)
	}
}

func loadWithoutWarmUp(t *testing.T, r *Reader, lasts time.Duration) {
	t.Helper()
	startLoad(t, r, 100)
	<-time.After(lasts + 20*time.Millisecond) // the final reads need a key that was used
	if err := r.Clients.Load.Stop(); err != nil {
		t.Fatal(err)
	}
}

func TestTheFinalReadsEndSoonOnlyIfFollowersHaveNeverServed(t *testing.T) {
	for _, row := range []struct {
		name    string
		loaded  string // the nodes that serve during the load
		rate    float64
		refusal string
		lasts   time.Duration // until the followers serve the final reads
		want    []string      // the nodes that answer them
		most    time.Duration
	}{
		{"they refuse with a plain status", "n1", 100, "status 503", time.Hour, []string{"n1"}, time.Second},
		{"they have served, but give the declared refusal", "n1 n2 n3", 100, declared, time.Hour, []string{"n1"}, time.Second},
		{"they say why", "n1", 100, "read-only", time.Hour, []string{"n1"}, time.Second},
		{"they have served, and do so again after a while", "n1 n2 n3", 100, "not the leader", 3 * time.Second, []string{"n1", "n2", "n3"}, 4 * time.Second},
		{"they have served a load that was slow", "n1 n2 n3", 2, "not the leader", 3 * time.Second, []string{"n1", "n2", "n3"}, 4 * time.Second},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const loadLasts = 20 * time.Second
				r := reading(t, "n1", "n2", "n3")
				loadEnds := time.Now().Add(loadLasts)
				r.Clients.Prepared.System = leaderOnly{why: func(node string) string {
					since := time.Since(loadEnds)
					if node == "n1" || since < 0 && strings.Contains(row.loaded, node) || since > row.lasts {
						return ""
					}
					return row.refusal
				}}

				startLoad(t, r, row.rate)
				r.Clients.Load.Phase(clients.WarmUp)
				<-time.After(loadLasts)
				r.Clients.Stop()

				f, _ := r.ReadAll(t.Context())
				slices.Sort(f.Complete)
				if took := f.To - f.From; took > row.most || !slices.Equal(f.Complete, row.want) || finalReads(f, nil).Verdict != verdict.Pass {
					t.Errorf("after %v, the final reads are %+v; want a PASS on %v within %v", took, f, row.want, row.most)
				}
			})
		})
	}
}
