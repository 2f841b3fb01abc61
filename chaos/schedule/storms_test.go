package schedule

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
)

func scheduleOfPlans(t *testing.T, seed int, plans ...string) Schedule {
	t.Helper()
	text := fmt.Sprintf("seed %d\nend 1s\n", seed)
	for i, plan := range plans {
		text += fmt.Sprintf("at %d00ms chain all plan=%s for 100ms\n", i+1, plan)
	}

	s, err := ParseSchedule(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// stormWith returns 32 actions, of which the given ones take some places.
func stormWith(given map[int]string) string {
	noise := []string{"pause:c+for=50ms", "write:leader", "transfer:c", "kill:c+for=50ms", "compact:a", "deaf:a+for=50ms"}
	items := []string{"load:all+at=0s+for=4s"}
	for n := range 30 {
		action, isGiven := given[n]
		if !isGiven {
			action = noise[n%len(noise)]
		}
		items = append(items, fmt.Sprintf("%s+at=%d00ms", action, n+1))
	}
	return strings.Join(append(items, "calm:a"), ",")
}

// transfersToMuted reports whether b gets two transfers while it is mute.
func transfersToMuted(e Event) bool {
	var until time.Duration
	count := 0
	for _, s := range e.Fault.Plan().Actions() {
		switch {
		case !s.Timed || s.Does == chain.Mute && s.Node == "b":
			until = s.Begins + s.Lasts
		case s.Does == chain.Transfer && s.Node == "b" && s.Begins < until:
			count++
		}
	}
	return count >= 2
}

func TestAStormShrinksToItsCauseAlthoughHalfOfItsRunsPass(t *testing.T) {
	idle := stormWith(nil)
	cause := stormWith(map[int]string{5: "mute:b+for=2s", 9: "transfer:b", 20: "transfer:b"})

	for seed := range 6 {
		plans := []string{idle, idle, idle}
		plans[seed%3] += "," + cause
		whole := Candidate{Schedule: scheduleOfPlans(t, seed, plans...)}
		fails := func(_ context.Context, c Candidate) (bool, error) {
			isLucky := c.Equal(whole) || Random(uint64(crc32.ChecksumIEEE([]byte(c.Schedule.String()))), 0).IntN(2) == 0
			return isLucky && slices.ContainsFunc(c.Schedule.Events, transfersToMuted), nil
		}

		shrinker := Shrinker{Tries: 1, Rate: 1, Quick: true, Runs: 100, Try: fails}
		small, err := shrinker.Shrink(t.Context(), whole)
		stillFails, _ := fails(t.Context(), small)
		if err != nil || !stillFails || small.Schedule.StormActions() > 5 {
			t.Errorf("seed %d: got %v, after %d runs:\n%s", seed, err, shrinker.ran, small.Schedule)
		}
	}
}

func TestAQuickSearchGivesUpAStormThatFailsOnlyAsAWhole(t *testing.T) {
	whole := Candidate{Schedule: scheduleOfPlans(t, 1, stormWith(nil), stormWith(nil))}
	fails := func(_ context.Context, c Candidate) (bool, error) { return c.Equal(whole), nil }

	shrinker := Shrinker{Tries: 1, Rate: 1, Quick: true, Try: fails}
	got, err := shrinker.Shrink(t.Context(), whole)
	if err != nil || !got.Equal(whole) || shrinker.ran > 2*stormMissesMax {
		t.Errorf("got %v, %s, after %d runs", err, got, shrinker.ran)
	}
}

func TestACutStormHasOnlyWhatHappenedBeforeTheViolation(t *testing.T) {
	s := scheduleOfPlans(t, 1, "kill:b+at=0s+for=9s,pause:b+at=1s,transfer:c+at=2s,cut:a+at=4s,calm:a")
	round := chain.Round{Met: []bool{true, false, true, true}, Began: []time.Duration{0, time.Second, 2 * time.Second, 4 * time.Second}}
	executed := fault.Record{Number: 1, To: time.Minute, Chain: &chain.Record{Rounds: []chain.Round{round}}}

	got := s.Cut([]fault.Record{executed}, 0, 3*time.Second).Events[0].Fault.Word("plan")
	if got != "kill:b+at=0s+for=4s,transfer:c+at=2s" {
		t.Errorf("got %s", got)
	}
}

func TestAStormIsSavedWithOneActionInEachLine(t *testing.T) {
	s := scheduleOfPlans(t, 1, "kill:b+at=0s,cut:a+at=1s,calm:a rounds=2")
	edited := strings.Replace(s.String(), "\n    cut:a", "\r\n    # cut:a", 1)

	got, err := ParseSchedule(strings.NewReader(edited))
	if err != nil || got.Events[0].Fault.String() != "chain all plan=kill:b+at=0s,calm:a rounds=2" {
		t.Errorf("got %v, %s from:\n%s", err, got, edited)
	}
}

func TestAStormIsTriedAloneUnderTheLeaderAndThePartitionWithWhichItBegan(t *testing.T) {
	const want = "cut:c+at=0s,transfer:b+at=1s,calm:a"
	latest := Candidate{Schedule: scheduleOfPlans(t, 1, "kill:a+at=0s,calm:b,transfer:a+at=1s,calm:b,pause:c+at=0s")}
	round := chain.Round{Openings: []chain.Opening{{Leader: "a"}, {Leader: "b", CutOff: []chain.Word{"c"}}}}
	executed := []fault.Record{{Number: 1, Chain: &chain.Record{Rounds: []chain.Round{round}}}}

	shrinker := Shrinker{Tries: 1, Rate: 1, Quick: true}
	shrinker.Cut = func() (Candidate, []fault.Record) { return latest, executed }
	shrinker.Try = func(_ context.Context, c Candidate) (bool, error) {
		if c.Schedule.Events[0].Fault.Word("plan") == want {
			latest = c
		}
		return c.Equal(latest), nil
	}

	got, err := shrinker.Shrink(t.Context(), latest)
	if err != nil || got.Schedule.Events[0].Fault.Word("plan") != want {
		t.Errorf("got %v:\n%s", err, got.Schedule)
	}
}
