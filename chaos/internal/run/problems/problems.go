// Package problems collects what goes wrong with the lab's own work during a run: a heal that fails, a file that can't be written, a
// container platform that is too slow. Such a problem doesn't end the run. It goes into the record, so that the checks don't blame the
// system under test for it.
package problems

import (
	"errors"
	"fmt"
	"sync"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/harness/control"
)

// Log has the problems of one run. Its methods are safe for concurrent use. Read its fields only while no fault is in progress.
type Log struct {
	mu         sync.Mutex
	Unhealed   []string // a sentence for each fault that could not be healed, and for each node that has restarted by itself
	Unwritten  error    // the errors of writes to the files of the run
	TooSlow    string   // a sentence about the first control.EnvironmentError, or empty
	BrokenDisk string   // a sentence about the first error of the lab during a simulated power cut, or empty
}

// NoteUnhealed adds sentences for the check "everything healed".
func (l *Log) NoteUnhealed(sentences ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Unhealed = append(l.Unhealed, sentences...)
}

// NoteUnwritten adds the error of a write, which may be nil.
func (l *Log) NoteUnwritten(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Unwritten = errors.Join(l.Unwritten, err)
}

// BlameLab keeps an error if the system under test can't have caused it, and ignores any other. `doing` says what the lab was doing.
func (l *Log) BlameLab(err error, doing string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if reason, ok := errors.AsType[control.EnvironmentError](err); ok && l.TooSlow == "" {
		l.TooSlow = fmt.Sprintf("While the lab was %s, %s.", doing, reason)
	}
	if errors.Is(err, control.ErrBrokenDisk) && l.BrokenDisk == "" {
		l.BrokenDisk = fmt.Sprintf("The lab failed while %s, and may have destroyed durable data: %s.", doing, humanize.Error(err))
	}
}

// NoteFailedHeal marks a fault whose heal has returned an error, and adds its sentence.
func (l *Log) NoteFailedHeal(f *fault.Record, why error) {
	f.Unhealed = true
	l.NoteUnhealed(fmt.Sprintf("fault #%d (%s) may still be active: %s", f.Number, humanize.Fault(f.Fault.String()), humanize.Error(why)))
}
