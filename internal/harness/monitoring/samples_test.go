package monitoring

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"raftlab/harness"
)

func TestReadSamplesReturnsTheWrittenSamples(t *testing.T) {
	run, err := harness.CreateRunDir(filepath.Join(t.TempDir(), "a [run]*"), "default", 7, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if none, err := ReadSamples(run.Dir()); err != nil || len(none) != 0 {
		t.Errorf("ReadSamples of an empty run returned %v and the error %v, want no samples and no error", none, err)
	}
	want := map[string][]Sample{
		"n1": {
			{At: 1, Node: "n1", Status: &harness.Status{ID: "1", Role: "leader", Leader: "a:1", Term: 3, Commit: 9, Applied: 8, Hash: "ab", Voters: []string{"a:1", "b:2"}}},
			{At: 3, Node: "n1", Error: "connection refused"},
		},
		"n2": {{At: 2, Node: "n2", Status: &harness.Status{Role: "follower", Term: 3}}},
	}
	samples := NewSamples(run)
	for _, s := range append(want["n1"], want["n2"]...) {
		samples.Write(s)
	}
	if err := samples.Close(); err != nil {
		t.Fatal(err)
	}
	got, err := ReadSamples(run.Dir())
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("ReadSamples returned the error %v, and the result differs from the written samples:\n%s", err, diff)
	}
}

func TestReadSamplesIgnoresATornLastLineAndReportsOtherInvalidLines(t *testing.T) {
	run, err := harness.CreateRunDir(t.TempDir(), "default", 7, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	dir, err := run.Node("n1")
	if err != nil {
		t.Fatal(err)
	}
	whole := `{"at_ns":1,"node":"n1","status":{"role":"leader","term":3,"commit":1,"applied":1}}` + "\n"
	for text, lines := range map[string]struct {
		want  int
		fails string
	}{
		whole + whole[:20]:              {1, ""},
		whole + "garbage\n" + whole:     {1, "line 2"},
		whole + strings.Repeat("x", 40): {1, ""},
	} {
		if err := os.WriteFile(filepath.Join(dir, samplesFile), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		got, err := ReadSamples(run.Dir())
		if len(got["n1"]) != lines.want || (err == nil) != (lines.fails == "") || err != nil && !strings.Contains(err.Error(), lines.fails) {
			t.Errorf("ReadSamples of %q returned %d samples (want %d) and the error %v (want %q)", text, len(got["n1"]), lines.want, err, lines.fails)
		}
	}
}

func TestSamplesReportsAWriteErrorOnce(t *testing.T) {
	run, err := harness.CreateRunDir(t.TempDir(), "default", 7, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(run.Path("nodes"), nil, 0o644); err != nil { // this file prevents the creation of the directory `nodes`
		t.Fatal(err)
	}
	samples := NewSamples(run)
	samples.Write(Sample{Node: "n1"})
	samples.Write(Sample{Node: "n2"})
	if err := samples.Close(); err == nil || strings.Count(err.Error(), "run directory") != 1 {
		t.Errorf("Close returned %v, want one error about the run directory", err)
	}
}
