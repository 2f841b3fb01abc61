package virtual

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// `.ci/measure findings` tries these properties with twelve bugs.

func TestAKnownFindingNeverHidesASecondBugSilently(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const hunt = "hunt . --backend virtual --faults chain --count 12 --for 20m --until-fail --parallel 1 --seed 1 --node-env MISTAKE="
	for _, c := range []struct{ accepted, other, same string }{
		{"local-read", "figure-8", "early-read"},
		{"figure-8", "local-read", "ack-by-index"},
		{"ack-by-index", "local-read", "figure-8"},
	} {
		t.Run(c.accepted, func(t *testing.T) {
			dir := copyOfRaftExample(t)
			first := typed(t, dir, hunt+c.accepted+" --out first")
			if first.Code != verdict.ExitFail {
				t.Fatalf("seed 1: got %+v, want a finding", first)
			}
			const known = " --known first/latest-hunt/known.yml"

			other := typed(t, dir, hunt+c.accepted+","+c.other+known)
			if other.Code != verdict.ExitFail {
				t.Errorf("seed 1: with %s, which has another symptom, got %+v, want FAIL", c.other, other)
			}

			same := typed(t, dir, hunt+c.accepted+","+c.same+known)
			namesLimit := strings.Contains(strings.Join(strings.Fields(same.Stdout), " "), "second bug with the same symptom")
			if same.Code != verdict.ExitFail && !namesLimit {
				t.Errorf("seed 1: with %s, which has the same symptom, got %+v, want FAIL or a note on this limit", c.same, same)
			}
		})
	}
}

func TestANewLogLineIsNoFix(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const place = "n.peers = map[string]*progress{}"
	logged := changedStore(t, place, `log.Print("the peers are reset"); `+place)
	for bug, scenario := range map[string]string{"local-read": "deposed-leader", "figure-8": "figure-8", "reply-before-fsync": "power-loss"} {
		failed, _ := scenarioResult(t, storeWithClassicBugs, scenario, "--node-env", "MISTAKE="+bug)
		got := e2e.InvokeIn(t, ".", nil, "replay", failed.Dir, "--system", logged, "--out", t.TempDir())
		if failed.Verdict != verdict.Fail || got.Code != verdict.ExitFail {
			t.Errorf("seed 1, %s: got %s and then %+v, want FAIL twice", bug, failed.Verdict, got)
		}
	}
}
