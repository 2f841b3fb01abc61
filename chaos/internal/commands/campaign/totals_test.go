package campaign

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos"
)

func TestACampaignCountsEachPartOnceAndNamesMissingParts(t *testing.T) {
	c := Campaign{Runs: 40, Parallel: 1, First: 100, Lab: "raftlab", Progress: io.Discard}
	totals := totals{c: &c, results: map[int]Result{}}
	for part := range c.parts() - 1 {
		totals.add(part, `{"runs":5,"marks":[9999]}`, nil) // 9999: a rare event that only a newer build in the pods knows
	}
	failed := `{"runs":5,"failed":2,"findings":[{"verdict":"FAIL","reason":"stale","repeat":"sim --seed 102"}]}`
	totals.add(0, failed, nil) // part 0 again, as if Kubernetes had repeated it
	var said strings.Builder
	if v := totals.report(&said); v != chaos.Unknown || !strings.Contains(said.String(), "missing     1 part without a result") {
		t.Errorf("one part has no result, so want UNKNOWN and a line about it, got %s\n%s", v, said.String())
	}
	totals.add(c.parts()-1, failed, nil)
	said.Reset()
	if v := totals.report(&said); v != chaos.Fail {
		t.Errorf("one part has failed, so want FAIL, got %s", v)
	}
	for _, says := range []string{"the simulator  40    2", "stale", "raftlab sim --seed 102", "not listed  1 run that did not pass", "FAIL"} {
		if !strings.Contains(said.String(), says) {
			t.Errorf("the report does not say %q:\n%s", says, said.String())
		}
	}
}

func TestTheReportNamesTheCostOfASeed(t *testing.T) {
	totals := totals{c: &Campaign{Runs: 1, Parallel: 2, Progress: io.Discard}, results: map[int]Result{}}
	totals.add(0, `{"runs":1,"cpu_seconds":0.02}`, nil)
	var said strings.Builder
	totals.report(&said)
	if !strings.Contains(said.String(), "50 seeds per second per core; one million seeds cost 5.56 core hours") {
		t.Errorf("the report lacks the cost:\n%s", said.String())
	}
}

// reportOf returns the output of a campaign with one failed run.
func reportOf(t *testing.T, reason string) string {
	var r Result
	r.Add(chaos.Fail, reason, "sim --seed 1")
	path := filepath.Join(t.TempDir(), "result")
	if err := r.Write(path); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil || len(text) > resultMax {
		t.Fatalf("the result has %d bytes, want at most %d: %v", len(text), resultMax, err)
	}
	totals := totals{c: &Campaign{Runs: 1, Parallel: 1, Progress: io.Discard}, results: map[int]Result{}}
	totals.add(0, string(text), nil)
	var said strings.Builder
	totals.report(&said)
	return said.String()
}

func TestAFailedRunIsListedWithItsWholeReason(t *testing.T) {
	reason := strings.Repeat("a stale read; ", 50) + "the end"
	if said := reportOf(t, reason); !strings.Contains(said, reason+"\nrepeat ") {
		t.Errorf("the reason is cut:\n%s", said)
	}
}

func TestAReasonThatDoesNotFitIntoTheStatusOfAPodIsCutBetweenWords(t *testing.T) {
	if said := reportOf(t, strings.Repeat("unbroken ", 1000)); !strings.Contains(said, " unbroken ...\nrepeat ") {
		t.Errorf("want whole words and a mark:\n%s", said)
	}
}
