package summary

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"raftlab/chaos/internal/diagnosis"
	"raftlab/chaos/internal/rounds"
	"raftlab/chaos/internal/sequence"
)

func TestAPartSendsItsOnlyFindingHoweverLongItsExplanationAndItsScheduleAre(t *testing.T) {
	var noise string // which compression cannot shorten enough
	for i := range byte(200) {
		noise += fmt.Sprintf("%x", sha256.Sum256([]byte{i}))
	}
	lines := []diagnosis.Line{{Text: noise}}
	explained := diagnosis.Diagnosis{Title: "A write was lost", Story: lines, Log: lines, Diagram: &sequence.Cluster{Nodes: []string{noise}}}
	part := Summary{Rounds: &rounds.Coverage{Missing: []string{noise}}, Findings: []*Finding{{Diagnosis: explained, Schedule: noise}}}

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
