package virtual

import (
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// The schedules end long before the bound, so the run has to wait by itself.
func TestACASThatHangsAfterARestartFails(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const cas = `e.Op, e.Expect = "cas"`
	dir := editedExample(t, [3]string{"server/api.go", cas, `if firstStart == nil { <-ctx.Done(); return "", ctx.Err() }; ` + cas})
	e2e.WriteFiles(t, dir, map[string]string{"server/start.go": "package main\nimport \"os\"\nvar _, firstStart = os.Stat(\"/data/log\")\n"})

	for _, target := range []string{"all", "leader"} {
		e2e.WriteFiles(t, dir, map[string]string{"faults.txt": "at 1s crash " + target + " for 1s\nend 5s\n"})
		wantSaid(t, dir, "run --system . --schedule faults.txt --seed 1 --rate 30", verdict.ExitFail, "the function cas keeps working")
	}
}

func TestASlowFailoverPassesWhateverTakesTheLeader(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const quickStart = `if n.term == 0 && id == "n1" { n.electionDeadline = time.Now().Add(200 * time.Millisecond) }`
	dir := editedExample(t,
		[3]string{"server/main.go", `300*time.Millisecond, "shortest`, `11*time.Second, "shortest`},
		[3]string{"server/node.go", "\treturn n\n", quickStart + "\nreturn n\n"})

	const run = "run --system . --schedule faults.txt --seed 1 --clients 3 --rate 10"
	for _, fault := range []string{"kill leader signal=KILL", "kill leader signal=TERM", "leave leader"} {
		e2e.WriteFiles(t, dir, map[string]string{"faults.txt": "at 1s " + fault + " for 40s\nend 45s\n"})
		wantSaid(t, dir, run, verdict.ExitUnknown, "the first failover took")
		wantSaid(t, dir, run+" --election 12s", verdict.ExitPass, "")
	}

	e2e.WriteFiles(t, dir, map[string]string{"faults.txt": "at 1s kill all for 1s\nend 45s\n"})
	wantSaid(t, dir, run, verdict.ExitUnknown, "election:")
	wantSaid(t, dir, run+" --election 12s", verdict.ExitPass, "")
}
