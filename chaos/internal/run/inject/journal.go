package inject

import (
	"fmt"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
)

// Open creates the journal, which gets a line for each step of each fault.
func (in *Injector) Open() (err error) {
	in.journal, err = fault.CreateJournal(in.Observer.Dir.Path(fault.JournalName))
	return err
}

// Close closes the journal, if Open has created it. Its error goes to Injector.Problems, like those of all writes.
func (in *Injector) Close() {
	if in.journal != nil {
		in.Problems.NoteUnwritten(in.journal.Close())
	}
}

// doing names each step of a fault for an error message.
var doing = map[fault.Step]string{fault.Intent: "preparing", fault.Applied: "injecting", fault.Observed: "checking", fault.Healed: "healing"}

// writeJournal records a step of a fault. `failed` is the error of this step, or nil. The result is the error of the write.
func (in *Injector) writeJournal(t *Scheduled, step fault.Step, failed error) error {
	err := in.journal.Write(fault.JournalEntry{
		Record: t.Record, Step: step, At: in.Observer.Now(), Backend: t.Cluster.Backend(), Error: humanize.Error(failed),
	})
	in.Problems.NoteUnwritten(err)
	in.Problems.BlameLab(failed,
		fmt.Sprintf("%s fault #%d (%s) on %s", doing[step], t.Number, humanize.Fault(t.Fault.String()), strings.Join(t.Nodes, " ")))
	return err
}
