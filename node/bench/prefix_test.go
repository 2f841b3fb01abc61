package main

import (
	"io"
	"strings"
	"testing"
)

func TestDeletionsFailForAnElectionForMemoryAndForTheirGrowth(t *testing.T) {
	small := deletions{keys: 100_000, cpu: []float64{0.03}, peakMiB: 80}
	for want, large := range map[string]deletions{
		"":               {keys: 1_000_000, cpu: []float64{0.4}, peakMiB: 400},
		"the term rose":  {keys: 1_000_000, cpu: []float64{0.4}, peakMiB: 400, elections: 1},
		"of its 512 MiB": {keys: 1_000_000, cpu: []float64{0.4}, peakMiB: 513},
		"costs 3000 ns":  {keys: 1_000_000, cpu: []float64{3}, peakMiB: 400},
	} {
		err := judgeDeletions([]deletions{small, large}, 512)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%+v gave the error %v, want %q", large, err, want)
		}
	}
}

func TestAWrongNumberOfKeysIsRefused(t *testing.T) {
	_, err := parsePrefixRun([]string{"-raftd", "raftd", "-keys", "100,150"}, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "multiples of 100") {
		t.Errorf("got the error %v, want the rule of -keys", err)
	}
}
