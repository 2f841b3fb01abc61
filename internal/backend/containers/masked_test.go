package containers

import (
	"strings"
	"testing"

	"raftlab/internal/text/mask"
)

func TestACutOutputSaysSoAndHasNoBeginningOfASecret(t *testing.T) {
	t.Parallel()
	mask.Add("cut-in-the-middle")

	var kept Kept
	_, _ = kept.Write([]byte(strings.Repeat("\n", OutputMax-len("cut-in")) + "cut-in-the-middle\n")) // Kept cannot fail

	got := strings.TrimSpace(Output{Stdout: kept.String()}.masked().Stdout)
	if got != CutNote {
		t.Errorf("the output ends with %q, want only %q", got, CutNote)
	}
}
