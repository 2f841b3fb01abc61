package run

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	runjudge "raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// lagging is a store of registers. A read at a node shows the writes that are older than the lag of this node.
type lagging struct {
	store
	node string
	lags map[string]time.Duration
	log  *writeLog
}

type writeLog struct {
	sync.Mutex
	writes []linearizability.Operation
	times  []time.Time
}

func (lagging) Kinds() []linearizability.Kind {
	return []linearizability.Kind{linearizability.Get, linearizability.Put}
}

func (s lagging) Dial(node string, _ func(context.Context) (string, error)) (harness.Client, error) {
	s.node = node
	return s, nil
}

func (s lagging) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	<-time.After(time.Millisecond)
	s.log.Lock()
	defer s.log.Unlock()
	r := linearizability.Result{Outcome: linearizability.OK}
	if op.Kind == linearizability.Put {
		s.log.writes, s.log.times = append(s.log.writes, op), append(s.log.times, time.Now())
		return r
	}
	for i, w := range s.log.writes {
		if w.Key == op.Key && time.Since(s.log.times[i]) >= s.lags[s.node] {
			r.Got = linearizability.Value(w.Value)
		}
	}
	return r
}

// lagged executes a load of two seconds and the final reads, and judges the stored run. It also returns how long the final reads took.
func lagged(t *testing.T, model string, within time.Duration, lags map[string]time.Duration) (verdict.Result, time.Duration) {
	w, err := workload.Registers.JudgedBy(judge.Options{Model: model})
	if err != nil {
		t.Fatal(err)
	}
	p := opened(t, Test{Cluster: threeNodes{}, System: lagging{lags: lags, log: &writeLog{}}, Workload: w, Bounds: record.Bounds{Converge: within}})
	dir := p.test.Dir
	err1 := p.clients.Prepare(3)
	err2 := p.clients.Start(t.Context(), loadgen.LoadConfig{Rate: 100})
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	<-time.After(2 * time.Second)
	err1 = p.clients.Load.Stop()
	reads, _ := p.subject.(*equalNodes).reader.ReadAll(t.Context())
	stored := record.Record{WorkloadName: w.Name, Model: w.Promise, Final: reads}
	if err := errors.Join(err1, p.observer.History.Close(), stored.Write(dir)); err != nil {
		t.Fatal(err)
	}
	record, err1 := record.Read(dir.Dir())
	result, err2 := runjudge.Again(t.Context(), record, dir.Dir(), judge.Options{})
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return result, reads.To - reads.From
}

func TestTheFinalReadsOfAWeakModelWaitUntilTheNodesAgreeOrTheirTimeIsOver(t *testing.T) {
	const s, ever = time.Second, time.Hour
	for name, c := range map[string]struct {
		lags        map[string]time.Duration
		want        verdict.Verdict
		says        string
		least, most time.Duration
	}{
		"no node lags":          {nil, verdict.Pass, "", 0, s},
		"one node lags":         {map[string]time.Duration{"n2": 8 * s}, verdict.Pass, "", 7 * s, 11 * s},
		"all nodes lag":         {map[string]time.Duration{"n1": 19 * s, "n2": 19 * s, "n3": 19 * s}, verdict.Pass, "", 18 * s, 21 * s},
		"one node never learns": {map[string]time.Duration{"n2": ever}, verdict.Fail, "the nodes do not agree in the end", 20 * s, 21 * s},
		"no node ever learns": {map[string]time.Duration{"n1": ever, "n2": ever, "n3": ever}, verdict.Fail, "was acknowledged but is lost", 20 * s,
			21 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, took := lagged(t, "eventual-registers", 20*s, c.lags)
			if got := r.Checks[0]; got.Verdict != c.want || !strings.Contains(got.Reason, c.says) || took < c.least || took > c.most {
				t.Errorf("%s: after %v, the check is %+v; want %s with %q after %v to %v", name, took, got, c.want, c.says, c.least, c.most)
			}
		})
	}
}

func TestByDefaultOnlyNodesThatDisagreeGetMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if r, took := lagged(t, "eventual-registers", 0, map[string]time.Duration{"n2": 3 * time.Minute}); r.Checks[0].Verdict != verdict.Pass {
			t.Errorf("with a slow node, the check is %+v after %v", r.Checks[0], took)
		}
		r, took := lagged(t, "eventual-registers", 0, map[string]time.Duration{"n1": time.Hour, "n2": time.Hour, "n3": time.Hour})
		if r.Checks[0].Verdict != verdict.Fail || took > 35*time.Second {
			t.Errorf("with lost writes, the check is %+v after %v, want FAIL after 30s", r.Checks[0], took)
		}
	})
}

func TestStaleReadsWithoutAFaultNameTheModelThatAcceptsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := lagged(t, "", 0, map[string]time.Duration{"n2": 8 * time.Second})
		if c := r.Checks[0]; c.Verdict != verdict.Fail || r.Weaker != "eventual-registers" || !strings.Contains(c.Reason, "--model eventual-registers") {
			t.Errorf("the weaker model is %q, and the check is %+v", r.Weaker, c)
		}
	})
}
