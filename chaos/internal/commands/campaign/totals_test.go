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

func TestTheReportNamesTheCostOfARun(t *testing.T) {
	for part, says := range map[string][]string{
		`{"runs":1,"cpu_seconds":0.02}`:             {"50 seeds per second and core; one million seeds cost 5.56 core hours"},
		`{"runs":1,"cpu_seconds":2,"seconds":36}`:   {"36.0 s per run, with 2.0 s of CPU time\nPASS"},
		`{"runs":1,"seconds":9,"uncounted":"none"}`: {"9.0 s per run\nPASS"},
	} {
		totals := totals{c: &Campaign{Runs: 1, Parallel: 2, Progress: io.Discard}, results: map[int]Result{}}
		totals.add(0, part, nil)
		var said strings.Builder
		totals.report(&said)
		for _, text := range says {
			if !strings.Contains(said.String(), text) {
				t.Errorf("for the result %s, the report does not say %q:\n%s", part, text, said.String())
			}
		}
	}
}

// reportOf returns the output of a campaign with one failed run.
func reportOf(t *testing.T, image, reason string) string {
	var r Result
	r.AddReported(chaos.Fail, reason, "run default --seed 1", "runs/1/report.html")
	path := filepath.Join(t.TempDir(), "result")
	if err := r.Write(path); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil || len(text) > resultMax {
		t.Fatalf("the result has %d bytes, want at most %d: %v", len(text), resultMax, err)
	}
	totals := totals{c: &Campaign{Scenarios: []string{"default"}, Runs: 1, Image: image, Progress: io.Discard}, results: map[int]Result{}}
	totals.add(0, string(text), nil)
	var said strings.Builder
	totals.report(&said)
	return said.String()
}

func TestAFailedRunIsListedWithItsWholeReasonAndItsReport(t *testing.T) {
	reason := strings.Repeat("a stale read; ", 50) + "the end"
	if said := reportOf(t, "", reason); !strings.Contains(said, reason+"\nreport      runs/1/report.html\n") {
		t.Errorf("the reason or the report is missing:\n%s", said)
	}
}

func TestAReasonThatDoesNotFitIntoTheStatusOfAPodIsCutBetweenWords(t *testing.T) {
	if said := reportOf(t, "image", strings.Repeat("unbroken ", 1000)); !strings.Contains(said, " unbroken ...\nrepeat ") {
		t.Errorf("want whole words, a mark, and no path in a pod:\n%s", said)
	}
}
