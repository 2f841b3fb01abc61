package apphunt

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func (a *app) shards(t *testing.T, count int) (dirs []string) {
	t.Helper()
	for n := range count {
		_, dir := a.hunt(t, func(h *hunt.Hunt, _ *swarm.Subject) { h.Shard = summary.Shard{Number: n + 1, Count: count} })
		dirs = append(dirs, dir)
	}
	return dirs
}

func TestMergedShardsEqualOneHunt(t *testing.T) {
	testenv.Long(t)
	atDB := func(c *fakeCopy) bool { return strings.Contains(fmt.Sprint(c.had), " db ") }
	a := newApp().withSteps().failing(atDB, workerWorks)
	whole, wholeDir := a.hunt(t)

	dir := t.TempDir()
	merged, err := summary.Merge(a.shards(t, 4), dir)
	if err != nil {
		t.Fatal(err)
	}

	wantResult(t, merged, verdict.Fail, whole.Findings[0].Subject())
	if !maps.Equal(testsOf(t, dir), testsOf(t, wholeDir)) || read(t, dir, known.FileName) != read(t, wholeDir, known.FileName) {
		t.Errorf("the shards have\n%v\nand one hunt\n%v", statusesOf(merged), statusesOf(whole))
	}
}

func TestAMissingShardIsUnknown(t *testing.T) {
	s, err := summary.Merge(newApp().shards(t, 3)[:2], t.TempDir())
	if err != nil || s.Verdict != verdict.Unknown || !strings.Contains(s.Reason, "shard 3/3") {
		t.Errorf("%s %s, with the error %v", s.Verdict, s.Reason, err)
	}
}

func TestAnEntryThatItsOwnShardHasNotSeenIsUntried(t *testing.T) {
	s, err := summary.Merge([]string{newApp().withSteps().shards(t, 2)[0], newApp().shards(t, 2)[1]}, t.TempDir())
	if err != nil || len(huntlist.WithStatus(s.Table.Cells, ledger.Pending)) == 0 {
		t.Errorf("%s, with the error %v", s.Reason, err)
	}
}

func TestHuntsThatDoNotBelongTogetherAreNotMerged(t *testing.T) {
	first := newApp().shards(t, 2)[0]
	other := newApp()
	other.Containers = other.Containers[:2]

	for want, second := range map[string]string{
		"a different project": other.shards(t, 2)[1], "is one of 2": newApp().shards(t, 3)[1], "each shard once": first,
	} {
		s, err := summary.Merge([]string{first, second}, t.TempDir())
		if s.Verdict != "" || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the verdict is %q and the error %v, want %s", s.Verdict, err, want)
		}
	}
}

func TestAShardWithoutAnEntryOfTheFirstPassPassesIt(t *testing.T) {
	for n := range 8 {
		s, _ := newApp().hunt(t, untilFirstPass, func(h *hunt.Hunt, _ *swarm.Subject) { h.Shard = summary.Shard{Number: n + 1, Count: 8} })
		wantResult(t, s, verdict.Pass)
	}
}
