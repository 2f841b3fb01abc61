package application

import (
	"strings"
	"testing"

	"raftlab/internal/backend/containers"
)

func TestTheLinesOfACutOutputAreNotCounted(t *testing.T) {
	t.Parallel()
	got := Invariant{Output: strings.Repeat("7\n", 100) + containers.CutNote}.Brief()
	if got != "7, 7, 7 (and more, which the lab did not count)" {
		t.Errorf("got %q", got)
	}
}
