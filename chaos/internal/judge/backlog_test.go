package judge

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/linearizability"
)

// hangWrites lets all writes time out during the trouble. These are three in a second, while the store applies one entry.
func (c *cluster) hangWrites() *cluster {
	for i, op := range c.History.Operations {
		if op.Kind == linearizability.Put && isTroubled(op.Call) {
			c.History.Operations[i].Outcome = linearizability.Unknown
			c.History.Operations[i].Return = op.Call + record.OperationMax
		}
	}
	return c
}

// applying changes the applied index in each status.
func (c *cluster) applying(index func(usual uint64) uint64) *cluster {
	for _, samples := range c.Samples {
		for _, s := range samples {
			s.Status.Applied = index(s.Status.Applied)
		}
	}
	return c
}

func TestOnlyAStoreThatWorksAtItsUsualSpeedIsOverwhelmedByTheLoad(t *testing.T) {
	eachWrite := func(usual uint64) uint64 { return 3 * usual }
	fasterAtFirst := func(usual uint64) uint64 { return usual + 10*min(usual, 10) }

	for name, c := range map[string]struct {
		run  *cluster
		want verdict.Verdict
	}{
		"its queue grows":                         {healthy(t).hangWrites(), verdict.Unknown},
		"it applies each write, but answers none": {healthy(t).hangWrites().applying(eachWrite), verdict.Fail},
		"it has become slow":                      {healthy(t).hangWrites().applying(fasterAtFirst), verdict.Fail},
		"it applies nothing":                      {healthy(t).hangWrites().freeze("n1").freeze("n2").freeze("n3"), verdict.Fail},
		"it refuses the writes":                   {healthy(t).refuseWrites(), verdict.Fail},
	} {
		_, got := c.run.judged()
		if got.Verdict != c.want || strings.HasSuffix(got.Reason, "x-raftlab: rate: 1") != (c.want == verdict.Unknown) {
			t.Errorf("%s: want %s, got %+v", name, c.want, got)
		}
	}
}
