package applist

import (
	"slices"
	"testing"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/wire/steps"
)

func TestEachWriteToAStoreGetsEachErrorWhileReadsShareOne(t *testing.T) {
	with := func(errors string, step steps.Listed) steps.Listed {
		step.Errors = errors
		return step
	}
	list := listWithSteps(t, Subject{Only: []string{"refuse"}},
		with("57014 40P01", stepOf("api", "db", "UPDATE a", true)),
		with("57014", stepOf("api", "db", "SELECT FROM a", false)),
		with("57014", stepOf("api", "db", "SELECT FROM b", false)),
		with("500 503 429", stepOf("leader", "api", "POST /", true)))

	var got []string
	for _, e := range list.Entries {
		if e.Phase != ledger.RedundantPhase {
			got = append(got, e.Target)
		}
	}
	want := []string{
		"api → db: COMMIT, 12 × 57014",
		"api → db: UPDATE a, 12 × 57014", "api → db: UPDATE a, 40P01",
		"api → db: SELECT FROM a, 12 × 57014",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the list has %q, want %q", got, want)
	}
}
