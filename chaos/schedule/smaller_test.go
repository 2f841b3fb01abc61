package schedule

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
)

func TestACutKeepsWhatHadBegunAndEndsSoonAfterTheMoment(t *testing.T) {
	const text = "seed 1\nat 0s delay all for 20s\nat 1s crash leader for 2s\nat 5s pause one for 4s\nat 12s crash all for 1s\nend 20s"
	const start = 2 * time.Second
	s := candidate(t, text, 3, 1).Schedule
	var faults []fault.Record
	for i, e := range s.Events {
		from := start + e.When.Time
		faults = append(faults, fault.Record{Number: i + 1, From: from, InForce: from, To: from + e.For, HealedAt: from + e.For})
	}
	for at, want := range map[time.Duration]string{
		-time.Second:    "seed 1\nend 500ms\n",
		4 * time.Second: "seed 1\nat 0s delay all for 4.2s\nat 1s kill leader for 2s\nend 4.4s\n",
		7 * time.Second: "seed 1\nat 0s delay all for 7.2s\nat 1s kill leader for 2s\nat 5s pause one for 2.2s\nend 7.4s\n",
		time.Minute:     s.String(),
	} {
		if got := s.Cut(faults, start, start+at); got.String() != want || got.Validate() != nil {
			t.Errorf("cut at %v:\n%swant\n%s", at, got, want)
		}
	}
}

func TestShrinkingBeginsWithTimeAndTriesNoCandidateTwice(t *testing.T) {
	for _, quick := range []bool{false, true} {
		var tried []Candidate
		begin := candidate(t, eightFaults, 5, 20)
		s := Shrinker{Tries: 1, Rate: 1, Quick: quick, Try: func(_ context.Context, c Candidate) (bool, error) {
			if slices.ContainsFunc(tried, c.Equal) {
				t.Errorf("tried twice:\n%s", c.Schedule)
			}
			tried = append(tried, c)
			return strings.Contains(c.Schedule.String(), "ring"), nil
		}}
		got, err := s.Shrink(t.Context(), begin)
		if first := tried[1].Schedule; len(first.Events) != 8 || first.End >= begin.Schedule.End {
			t.Errorf("the first candidate is not the same faults in less time:\n%s", first)
		}
		if err != nil || len(got.Schedule.Events) != 1 || quick && len(tried) > 12 {
			t.Errorf("quick: %v; got %s after %d tries (error %v), want one fault, and at most 12 if quick", quick, got, len(tried), err)
		}
	}
}

func TestShrinkingFindsTheCommandAndTheSettingThatAFailureNeeds(t *testing.T) {
	needs := func(_ context.Context, c Candidate) (bool, error) {
		name := c.Schedule.Events[0].Fault.Word("name")
		return name != "snapshot" && slices.Contains(c.Schedule.Settings, "--batch=1"), nil
	}
	s := Shrinker{Tries: 1, Rate: 1, Quick: true, Commands: []string{"snapshot", "compact"}, Try: needs}
	got, err := s.Shrink(t.Context(), candidate(t, "seed 1\nsetting SYNC=no\nsetting --batch=1\nat 500ms command all for 2s\nend 3s", 3, 1))
	const want = "seed 1\nsetting --batch=1\nat 500ms command all name=compact for 2s\nend 3s\n"
	if err != nil || got.Schedule.String() != want {
		t.Errorf("got\n%swant\n%s(error %v)", got.Schedule, want, err)
	}
}

func TestALimitMustBeATime(t *testing.T) {
	for _, limit := range []string{"0s", "-1s", "soon"} {
		_, err := ParseSchedule(strings.NewReader("limit " + limit + "\nend 1s"))
		if err == nil || !strings.Contains(err.Error(), "line 1") {
			t.Errorf("limit %s: got the error %v, want one that names the line", limit, err)
		}
	}
}
