package fault

import (
	"os"
	"path/filepath"
	"testing"
)

func TestTheJournalListsFaultsThatWereNotHealed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "faults.jsonl")
	j, err := CreateJournal(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range []JournalEntry{
		{Step: Intent, Record: Record{Number: 1}}, {Step: Applied, Record: Record{Number: 1}}, {Step: Healed, Record: Record{Number: 1}}, {Step: Observed, Record: Record{Number: 1}},
		{Step: Intent, Record: Record{Number: 2}}, {Step: Applied, Record: Record{Number: 2}}, {Step: Healed, Record: Record{Number: 2}, Error: "no such member"},
		{Step: Intent, Record: Record{Number: 3, Nodes: []string{"n2"}}},
	} {
		if err := j.Write(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	// A lab that was killed can leave an incomplete last line.
	torn, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	torn.WriteString(`{"step":"inte`)
	torn.Close()

	open, err := Unfinished(path)
	if err != nil || len(open) != 2 || open[0].Number != 2 || open[1].Number != 3 {
		t.Fatalf("Unfinished returned %+v, %v; want the faults 2 and 3", open, err)
	}
	if err := CloseIntents(path, open); err != nil {
		t.Fatal(err)
	}
	if open, err := Unfinished(path); err != nil || len(open) != 0 {
		t.Errorf("after CloseIntents, Unfinished returned %v, %v; want no faults", open, err)
	}
	if _, err := CreateJournal(path); err == nil {
		t.Error("CreateJournal has overwritten an existing journal")
	}
	if open, err := Unfinished(filepath.Join(t.TempDir(), "none")); err != nil || open != nil {
		t.Errorf("for a journal that does not exist, Unfinished returned %v, %v; want no faults and no error", open, err)
	}
}
