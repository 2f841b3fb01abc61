package judge

import (
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/linearizability"
)

// resting leaves one write every four seconds, at each node in turn. The bound is three seconds.
func resting(refused int) func(*record.Record) {
	return func(r *record.Record) {
		r.Interval = 4 * time.Second
		r.Bounds.Client = 3 * time.Second
		r.TryAll = []int{2}
		for i := range 24 {
			at := time.Duration(i) * r.Interval
			op := operation{Client: 2, Node: r.Nodes[i%3], Kind: linearizability.Put, Call: at, Return: at + time.Millisecond}
			op.Outcome = linearizability.OK
			if 0 < i && i <= refused {
				op.Outcome = linearizability.Failed
			}
			r.History.Operations = append(r.History.Operations, op)
		}
	}
}

// withoutWrites removes the writes between two seconds.
func withoutWrites(from, to time.Duration) func(*record.Record) {
	return func(r *record.Record) {
		r.History.Operations = slices.DeleteFunc(r.History.Operations, func(op operation) bool {
			return op.Kind == linearizability.Put && from*time.Second <= op.Call && op.Call < to*time.Second
		})
	}
}

func TestATimeInWhichTheLabDidNotAskIsNoStall(t *testing.T) {
	for name, c := range map[string]struct {
		run  *cluster
		want verdict.Verdict
	}{
		"a client rests beyond the bound":    {healthy(t).with(resting(0)), verdict.Pass},
		"it rests after two refusals":        {healthy(t).with(resting(2)), verdict.Pass},
		"each node refuses it three times":   {healthy(t).with(resting(9)), verdict.Fail},
		"no write between two refusals":      {healthy(t).refuseWrites().with(withoutWrites(11, 49)), verdict.Pass},
		"refusals beyond the bound":          {healthy(t).refuseWrites().with(withoutWrites(20, 40)), verdict.Fail},
		"reads fail, and no write is sent":   {healthy(t).refuse(linearizability.Get).with(withoutWrites(9, 51)), verdict.Unknown},
		"reads fail, although writes follow": {healthy(t).refuse(linearizability.Get), verdict.Fail},
	} {
		_, got := c.run.judged()
		if got.Verdict != c.want {
			t.Errorf("%s: want %s, got %+v", name, c.want, got)
		}
	}
}
