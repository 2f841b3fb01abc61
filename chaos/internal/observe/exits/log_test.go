package exits

import (
	"context"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
)

type recordingCluster struct {
	harness.Cluster
	queue containers.ExitQueue[containers.Exit]
}

func (c *recordingCluster) Nodes() []harness.Node { return []harness.Node{{Name: "n1"}} }

func (c *recordingCluster) TakeExits(context.Context) ([]containers.Exit, error) {
	return c.queue.Take(), nil
}

func TestOnlyAnExitDuringTheStartOfThisRunHasThatOccasion(t *testing.T) {
	zero := time.Now()
	c := &recordingCluster{}
	for _, at := range []time.Duration{-time.Hour, -time.Second, time.Hour} {
		c.queue.Add(containers.Exit{Node: "n1", At: zero.Add(at), Code: 1})
	}

	silent := func(string) (string, []string) { return "", nil }
	log := NewLog(t.Context(), Config{Cluster: c, Zero: zero, Began: zero.Add(-time.Minute), LastWords: silent})
	got := log.Record(t.Context()).Judge()
	if len(got) != 2 || got[0].Cause.Kind != Starting || got[1].Cause.Kind != "" {
		t.Errorf("got %v", got)
	}
}

func TestAnExitAtTheFirstStartIsRecordedOnceWheneverTheBackendReportsIt(t *testing.T) {
	zero := time.Now()
	early := containers.Exit{Node: "n1", At: zero.Add(-time.Second), Code: 1}
	silent := func(string) (string, []string) { return "", nil }

	for _, reported := range []string{"never", "at once", "later"} {
		c := &recordingCluster{}
		if reported == "at once" {
			c.queue.Add(early)
		}
		config := Config{Cluster: c, Zero: zero, Began: zero.Add(-time.Minute), Early: []containers.Exit{early}, LastWords: silent}
		log := NewLog(t.Context(), config)
		if reported == "later" {
			c.queue.Add(early)
		}

		got := log.Record(t.Context()).Judge()
		if len(got) != 1 || got[0].Verdict != Crashed {
			t.Errorf("%s: got %v", reported, got)
		}
	}
}
