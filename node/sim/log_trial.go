package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// checkLogAtEnd runs after the end of a run. It checks that a random node could continue to use its log.
func checkLogAtEnd(c *cluster) {
	rng := c.blank.rng
	m := c.random(rng)
	if m.up && c.hasItsData(m.id) && rng.oneIn(8) { // in other runs, the check would take too much time
		m.mark("log-at-end-checked")
		copyLog(m).check()
	}
}

// logTrial is a copy of a node's log on its own disk. The trial changes only this copy.
type logTrial struct {
	disk
	*recorder
	id    raft.ID
	model logModel
}

func copyLog(m *node) *logTrial {
	return &logTrial{disk{Mem: m.fs.CrashClone(m.rng.Rand), mark: func(string) {}, chance: m.rng.Rand}, m.recorder, m.id, m.audit.log}
}

// trialRounds is the number of rounds in check.
const trialRounds = 9

// check opens the log again and again, adds or replaces an entry, and deletes all other entries. In all rounds except the last,
// the process ends or the power fails at a random moment. Afterwards, the log must have only one file.
func (t *logTrial) check() {
	rng := dice{t.chance}
	for left := trialRounds - 1; left >= 0 && t.failure == nil; left-- {
		replaced := 0
		if left > 0 {
			t.cutAt, replaced = t.calls+1+rng.Uint64N(pick(rng, uint64(4), 10, 30)), rng.IntN(4)
		}
		if err := t.round(raft.Index(replaced)); err != nil {
			t.fail(corruptLog, "the log of %v cannot be used again: %v", t.id, err)
		}
		if left > 0 && rng.oneIn(2) {
			t.Crash(t.chance)
		}
		t.Kill()
		t.cutAt, t.dead = 0, false
	}
	t.checkFiles()
}

func (t *logTrial) checkFiles() {
	names, err := t.List(dataDir)
	if files := slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".wal") }); err != nil || len(files) != 1 {
		t.fail(diskLeak, "the log of %v needs only its last file, but has the files %v (error: %v)", t.id, files, err)
	}
}

// round opens the log, replaces its last entries by one entry, and deletes all entries before this one. A power failure may end the
// round.
func (t *logTrial) round(replaced raft.Index) (err error) {
	defer func() {
		if p := recover(); p != nil && p != any(powerCut{}) {
			err = fmt.Errorf("panic: %v", p)
		}
	}()

	log, found, err := wal.Open(&t.disk, dataDir, wal.Sizes{Segment: trialEntry, Chunk: 1})
	if err != nil {
		return err
	}

	is := imageOf(found)
	if !t.model.allows(is) {
		return fmt.Errorf("no crash can leave the last entry %d of term %d and the state %+v", is.last(), is.term(is.last()), is.hard)
	}

	l := modelledLog{log, &t.model}
	next := raft.Entry{Index: is.last() - min(replaced, is.last()-is.base.Index) + 1, Term: is.hard.Term, Data: make([]byte, trialEntry)}
	if err := l.Append(nil, []raft.Entry{next}); err != nil {
		return err
	}
	return errors.Join(l.Sync(), l.DropPrefix(next.Index))
}

// trialEntry is the size of an entry that fills a log file, so that the log begins a new file.
const trialEntry = 512
