package check

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
)

func TestAPanicInACheckerMakesItsResultUnknown(t *testing.T) {
	c := Run("porcupine", func() Report {
		panic("a bug in the checker")
	})
	if c.Verdict != verdict.Unknown || c.Name != "porcupine" || !strings.Contains(c.Reason, "panicked") {
		t.Errorf("the checker panicked, so want UNKNOWN, got %+v", c)
	}
}
