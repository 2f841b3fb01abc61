package schedule

import (
	"strings"
	"testing"
)

func TestACalmRateIsPartOfTheTextOfASchedule(t *testing.T) {
	const text = "seed 1\nload rate=300 calm=30\nend 1s\n"
	s, err := ParseSchedule(strings.NewReader(text))
	if err != nil || s.Load.Calm != 30 || s.String() != text {
		t.Errorf("the schedule is %q, with the error %v; want %q", s, err, text)
	}
	for _, wrong := range []string{"0", "-1", "slow", "NaN", "Inf"} {
		_, err := ParseSchedule(strings.NewReader(strings.Replace(text, "=30\n", "="+wrong+"\n", 1)))
		if err == nil || !strings.Contains(err.Error(), "calm="+wrong) {
			t.Errorf("calm=%s gave the error %v, want one that names it", wrong, err)
		}
	}
}

func TestAnotherRateCancelsTheCalmRate(t *testing.T) {
	for rate, want := range map[float64]float64{0: 30, 300: 30, 200: 0} {
		if got := (Load{Rate: rate}).Or(Load{Rate: 300, Calm: 30}).Calm; got != want {
			t.Errorf("with the rate %g, the calm rate is %g, want %g", rate, got, want)
		}
	}
}

func TestReadersArePartOfTheTextOfASchedule(t *testing.T) {
	const text = "seed 1\nload clients=9 readers=3\nend 1s\n"
	s, err := ParseSchedule(strings.NewReader(text))
	if err != nil || DefaultLoad.Or(s.Load).Readers != 3 || s.String() != text {
		t.Errorf("the schedule is %q, with the error %v; want %q", s, err, text)
	}
}
