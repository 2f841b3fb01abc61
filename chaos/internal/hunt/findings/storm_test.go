package findings

import "testing"

func TestAStormCountsForAnotherVariantOnlyIfItsFaultsOrItsCauseTell(t *testing.T) {
	round := func(faults ...string) Traits {
		return Traits{Conditions: Conditions{Faults: []string{"chain"}}, Status: Proven, Round: faults, Causes: []string{"figure 8"}}
	}
	storm := func(faults ...string) Traits {
		s := round(faults...)
		s.Storm = true
		s.Crowded = len(faults) > 2
		return s
	}
	crowded := storm("crash", "pause", "transfer")
	unexplained := crowded
	unexplained.Causes = nil

	for name, c := range map[string]struct {
		earlier, later Traits
		want           bool
	}{
		"a shrunk storm with its faults":      {round("crash"), storm("crash", "pause"), true},
		"a shrunk storm with other faults":    {round("crash"), storm("transfer"), false},
		"a crowded storm with its cause":      {round("crash"), crowded, true},
		"a crowded storm without its cause":   {round("crash"), unexplained, false},
		"a round after a crowded storm":       {crowded, round("crash", "pause", "transfer"), false},
		"a storm after a bug without a fault": {Traits{Status: Proven}, unexplained, true},
	} {
		if got := c.earlier.standsFor(c.later); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
