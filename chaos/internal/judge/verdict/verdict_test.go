package verdict

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/humanize"
)

func TestTheWorstVerdictWinsInTheOrderFailUnknownEnvironmentPass(t *testing.T) {
	order := []Verdict{Pass, Environment, Unknown, Fail}
	for i, a := range order {
		for j, b := range order {
			if got := Worst(a, b); got != order[max(i, j)] {
				t.Errorf("Worst(%s, %s) returned %s, want %s", a, b, got, order[max(i, j)])
			}
		}
	}
	if got := Worst(); got != Unknown {
		t.Errorf("the verdict of a run without checks is %s, want UNKNOWN", got)
	}
	for _, none := range []Verdict{"", "pass", "ok"} {
		if got := Worst(Pass, none); got != Unknown {
			t.Errorf("Worst(PASS, %q) returned %s, want UNKNOWN because the second verdict is invalid", none, got)
		}
	}
}

func TestExitCodes(t *testing.T) {
	for v, want := range map[Verdict]int{Pass: 0, Fail: 1, Unknown: 2, Environment: 3, "": 2, "pass": 2} {
		if got := ExitCode(v); got != want {
			t.Errorf("the exit code of the verdict %q is %d, want %d", v, got, want)
		}
	}
}

func TestAPanicInACheckerMakesItsResultUnknown(t *testing.T) {
	c := guarded("porcupine", func() Check {
		panic("a bug in the checker")
	})
	if c.Verdict != Unknown || c.Name != "porcupine" || !strings.Contains(c.Reason, "panicked") {
		t.Errorf("the checker panicked, so want UNKNOWN, got %+v", c)
	}
}

func TestThousandsAreSeparatedByCommas(t *testing.T) {
	for n, want := range map[int]string{0: "0", 999: "999", 1000: "1,000", 1234567: "1,234,567", -1000: "-1,000", -100: "-100"} {
		if got := humanize.Thousands(n); got != want {
			t.Errorf("%d prints as %s, want %s", n, got, want)
		}
	}
}

func TestCountUsesTheRightPluralForm(t *testing.T) {
	for want, got := range map[string]string{
		"1 try": humanize.Count(1, "try"), "2 tries": humanize.Count(2, "try"), "3 keys": humanize.Count(3, "key"), "0 faults": humanize.Count(0, "fault"), "1,200 operations": humanize.Count(1200, "operation"),
	} {
		if got != want {
			t.Errorf("Count returned %q, want %q", got, want)
		}
	}
}
