package run_test

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
)

const isolatedLeader = "seed 1\nat 100ms partition leader for 4s\nend 5s"

func TestAFailedRunShowsItsMessagesAndNoneCrossesAPartition(t *testing.T) {
	x := virtualTest(t, mutant(t, "local-read"), isolatedLeader)
	cut := judged(t, x).Faults[0]
	record, err := traffic.Read(x.Dir.Dir())
	if err != nil {
		t.Fatal(err)
	}

	during := func(at time.Duration) bool { return cut.InForce < at && at < cut.To }
	held, delivered := 0, 0
	for _, m := range record.Messages {
		crosses := m.From == cut.Leader || m.To == cut.Leader
		switch {
		case crosses && during(m.Arrived):
			t.Fatalf("%+v arrived while %s was cut off", m, cut.Leader)
		case crosses && during(m.Sent):
			held++
		case during(m.Arrived):
			delivered++
		}
	}
	if held == 0 || delivered == 0 {
		t.Errorf("during the partition, %d messages were held and %d delivered, want some of both", held, delivered)
	}

	page, err := os.ReadFile(x.Dir.Path("report.html"))
	if err != nil || !strings.Contains(string(page), `class="is-delivered"`) {
		t.Errorf("the report has no message: %v", err)
	}
}

// deaf is a backend that finds no witness.
type deaf struct{ harness.Backend }

func (d deaf) Start(ctx context.Context, s harness.System, nodes int, dir *harness.RunDir) (harness.Cluster, error) {
	return d.Backend.Start(ctx, unwitnessed{s}, nodes, dir)
}

type unwitnessed struct{ harness.System }

func (unwitnessed) Witness() containers.Witness { return nil }

func (u unwitnessed) Unwrap() harness.System { return u.System }

func TestListeningToTheNodesDoesNotChangeARun(t *testing.T) {
	heard := judged(t, virtualTest(t, mutant(t, "local-read"), isolatedLeader))
	x := virtualTest(t, mutant(t, "local-read"), isolatedLeader)
	x.Backend = deaf{x.Backend}
	unheard := judged(t, x)

	if _, err := os.Stat(x.Dir.Path(traffic.FileName)); err == nil || unheard.Verdict != chaos.Fail {
		t.Fatalf("want a FAIL without messages, got %s and %v", unheard.Verdict, err)
	}
	if heard.Fingerprint == "" || heard.Fingerprint != unheard.Fingerprint {
		t.Errorf("the fingerprint is %q with the recorder, and %q without", heard.Fingerprint, unheard.Fingerprint)
	}
}
