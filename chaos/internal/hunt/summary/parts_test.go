package summary

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	"raftlab/chaos/internal/generate/rounds"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/chaos/internal/story/sequence"
)

func incompressible() (noise string) {
	for i := range byte(200) {
		noise += fmt.Sprintf("%x", sha256.Sum256([]byte{i}))
	}
	return noise
}

func TestAPartSaysThatItsLimitsDidNotFit(t *testing.T) {
	packed, err := Summary{NotChecked: []string{incompressible()}}.Pack(2900)
	if err != nil {
		t.Fatal(err)
	}
	sum, err := Join(Summary{}, [][]byte{packed}, t.TempDir(), func(file string) string { return file })
	if err != nil || !slices.Contains(sum.Limits, limitsLeftOut) {
		t.Errorf("%v: the sum has the limits %q", err, sum.Limits)
	}
}

func TestAPartSendsItsOnlyFindingHoweverLongItsExplanationAndItsScheduleAre(t *testing.T) {
	noise := incompressible()
	lines := []diagnosis.Line{{Text: noise}}
	explained := diagnosis.Diagnosis{Title: "A write was lost", Story: lines, Log: lines, Diagram: &sequence.Cluster{Nodes: []string{noise}}}
	part := Summary{Rounds: &rounds.Coverage{Missing: []string{noise}}, Findings: []*Finding{{OfCluster: OfCluster{Diagnosis: explained}, Schedule: noise}}}

	packed, err := part.Pack(2900)
	if err != nil {
		t.Fatal(err)
	}
	sum, err := Join(Summary{}, [][]byte{packed}, t.TempDir(), func(file string) string { return file })
	if err != nil {
		t.Fatal(err)
	}
	if len(sum.Findings) != 1 || sum.Findings[0].Diagnosis.Title != explained.Title {
		t.Errorf("the sum lacks the finding:\n%s", sum.Page())
	}
}
