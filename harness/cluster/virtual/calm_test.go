package virtual_test

import (
	"testing"
	"time"

	"raftlab/chaos/chaostest"
	"raftlab/harness"
	"raftlab/node/storage/vfs"
)

func TestACalmLoadSendsItsOperationsJustBeforeTheFault(t *testing.T) {
	t.Setenv(chaostest.SeedVariable, "7")
	const schedule = "load clients=10 rate=400 calm=20\nat 5s crash n1 for 500ms\nend 7s"
	result := chaostest.Virtual(t, test(t, register(vfs.File.Sync), schedule))
	history, err := harness.ReadHistory(result.Dir)
	if err != nil {
		t.Fatal(err)
	}
	var early, late int
	for _, op := range history.Operations {
		switch before := result.Faults[0].From - op.Call; {
		case before > 0 && before < 100*time.Millisecond:
			late++
		case before > time.Second && before < 4*time.Second:
			early++
		}
	}
	if late < 35 || early < 55 || early > 90 {
		t.Errorf("seed 7: %d operations in 3 s long before the fault, and %d in the last 0.1 s; want about 60 and 40", early, late)
	}
	again := chaostest.Virtual(t, test(t, register(vfs.File.Sync), schedule))
	if readFile(t, result.Dir, "history.jsonl") != readFile(t, again.Dir, "history.jsonl") {
		t.Error("two runs with seed 7 have different histories")
	}
}
