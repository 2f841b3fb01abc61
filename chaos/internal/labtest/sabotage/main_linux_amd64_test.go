package main

import (
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/internal/testenv"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// Among these draws are a deadlock, an exit, a nil pointer at the first start, and one in which nothing fires.
func TestAHuntAccountsForHarmAtRandomStatements(t *testing.T) {
	testenv.Long(t)
	t.Chdir("../../../..")
	*lab = "raftlab"

	properties, err := measure([]string{"2", "6", "8", "12", "24"})
	if err != nil {
		t.Fatal(err)
	}

	for _, p := range properties {
		if p.holds < p.among || p.name == "accounted" && p.among == 0 {
			t.Errorf("only %d of %d draws: %s", p.holds, p.among, p.text)
		}
	}
}
