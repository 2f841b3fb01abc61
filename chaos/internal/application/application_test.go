package application

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
)

func TestACommandBringsOnlyTheFilesThatItNamesInItsFolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "project")
	for _, name := range []string{"tests/a.py", "buy.sh", "db/init.sql", "../secret.txt"} {
		os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755)
		os.WriteFile(filepath.Join(dir, name), nil, 0o644)
	}
	c := Command{Args: []string{"/bin/sh", "-c", `./buy.sh && pytest tests/ -h db . ../secret.txt /etc/passwd missing.py`}}
	if got := c.Files(dir); !slices.Equal(got, []string{"buy.sh", "tests"}) {
		t.Errorf("the files are %q", got)
	}
}

func TestAProbeForOnePortWinsOverThatOfItsService(t *testing.T) {
	probes, err := ParseProbes("api:9229=none, api=/health?deep=1")
	s := System{Probes: probes}

	got := []string{s.PathAt("api", 80), s.PathAt("api", 9229), s.PathAt("web", 80)}
	if want := []string{"/health?deep=1", Unasked, ""}; err != nil || !slices.Equal(got, want) {
		t.Errorf("the paths are %q with the error %v, want %q", got, err, want)
	}
}

func TestAWrongProbeIsRefused(t *testing.T) {
	for _, text := range []string{"/health", "api=health", "api=", "=/x", "api:0=/", "api:http=/", "api=/a b", "api=http://other/", "api=/,"} {
		if probes, err := ParseProbes(text); err == nil {
			t.Errorf("%q is read as %v", text, probes)
		}
	}
}

func TestABaselineSurvivesItsFile(t *testing.T) {
	written := Baseline{Bound: time.Minute, Replicas: []Usual{{Name: "api", Phrases: Phrases{1, 70000, 1 << 31}}}}
	text, _ := json.Marshal(written)
	path := filepath.Join(t.TempDir(), BaselineFile)
	os.WriteFile(path, text, 0o644)

	read, err := ReadBaseline(path)
	if err != nil || !slices.Equal(read.Replicas[0].Phrases, written.Replicas[0].Phrases) {
		t.Errorf("%s is read as %+v, with the error %v", text, read, err)
	}
}

func TestAnEventualInvariantBlamesOnlyTheFaultsSinceItHeld(t *testing.T) {
	proven := fault.Evidence{Outcome: fault.Verified}
	faults := []fault.Record{
		{Number: 1, From: 1 * time.Second, To: 4 * time.Second, HealedAt: 4 * time.Second, Evidence: proven},
		{Number: 2, From: 9 * time.Second, To: 12 * time.Second, HealedAt: 12 * time.Second, Evidence: proven},
	}
	i := Invariant{Rule: Rule{Eventually: true}, Output: "17", HeldAt: 5 * time.Second, At: time.Minute}

	if got := new(Record).Suspects(i, faults); len(got) != 1 || got[0].Number != 2 {
		t.Errorf("the suspects are %+v, want the second fault", got)
	}
}
