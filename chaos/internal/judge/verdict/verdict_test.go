package verdict

import (
	"testing"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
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
func TestChecksThatDoNotApplyAreIgnored(t *testing.T) {
	for _, v := range []Verdict{Pass, Environment, Unknown, Fail} {
		if Worst(Nothing, v) != v || Worst(v, Nothing) != v {
			t.Errorf("Worst must ignore the verdict NOTHING, but for %s and NOTHING it returned %s", v, Worst(Nothing, v))
		}
	}
	if v := Worst(Nothing, Nothing); v != Unknown {
		t.Errorf("Worst(NOTHING, NOTHING) returned %s, want UNKNOWN", v)
	}
}

func TestEachFailureIsClassifiedAsSafetyOrLiveness(t *testing.T) {
	for want, checks := range map[string][]Check{
		"":         {{Name: "linearizable", Verdict: Pass}, {Name: "x", Verdict: Unknown}},
		"liveness": {{Name: checklist.Availability, Verdict: Fail}, {Name: checklist.Converged, Verdict: Fail}, {Name: "linearizable", Verdict: Pass}},
		"safety":   {{Name: "linearizable", Verdict: Fail}, {Name: checklist.Availability, Verdict: Fail}},
	} {
		if got := failure(checks); got != want {
			t.Errorf("for the checks %v, failure returned %q, want %q", checks, got, want)
		}
	}
}
