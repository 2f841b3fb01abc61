package budgets

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"raftlab/raft"
)

// checkFiles asserts what the data directory shows. It reports no error of the disk, because the node does.
func (a *Auditor) checkFiles(r round) {
	if a.files.needsNames(r) {
		stale := a.files.look(r, logFileNames(a.config.Dir))
		a.checks.soon("a snapshot shortens the log on disk", stale == "", "file", stale)
	}

	// A write gets disk_full only if this state has lasted for a second. Each member asserts the cause of its own.
	reserve := a.config.Node.DiskReserve
	var free, needed int64
	lacksCause := r.status.DiskFull && r.status.DiskErr == nil && r.log != nil && !r.log.hasFullPeer && reserve.Space != nil
	if lacksCause {
		space, err := reserve.Space()
		free = space.Free
		needed = reserve.Log + 2*(directoryBytes(a.config.Dir)+r.log.bytes+r.store.Estimate) // more than the next snapshot
		lacksCause = err == nil && !space.NoFiles && free > 4*needed
	}
	a.checks.soon("disk_full has its cause", !lacksCause, "free", free, "needed", needed)
}

// logFiles finds the files of the log that have only entries which the log in memory has dropped. It follows one file at a time.
type logFiles struct {
	term    raft.Term
	newest  string     // the last file when the log was settled in this term
	needed  string     // a file that was begun later; empty until there is one
	last    raft.Index // no file before `needed` has a later entry; zero until it is known
	durable raft.Index // at the previous look
}

// needsNames reports whether the log has been written since the last look. After a full disk, only the next write removes files.
func (f *logFiles) needsNames(r round) bool {
	return r.log != nil && r.log.isSettled && r.status.Durable != f.durable
}

// look returns a file that should be gone, or an empty string. The names are sorted.
func (f *logFiles) look(r round, names []string) (stale string) {
	s := r.status
	f.durable = s.Durable
	if len(names) == 0 || s.DiskErr != nil || s.DiskFull {
		return ""
	}

	newest := names[len(names)-1]
	isDropped := f.last > 0 && s.First > f.last
	switch {
	case s.Term != f.term || r.log.term != f.term: // a file that a new leader's entries have cut needs the ones before it
		*f = logFiles{term: r.log.term, newest: newest, durable: s.Durable}
	case f.needed == "" && newest != f.newest:
		f.needed = newest
	case f.needed != "" && f.last == 0: // this status is certainly younger than the file
		f.last = s.Last
	case isDropped && names[0] < f.needed:
		return names[0]
	case isDropped:
		f.needed = ""
		f.last = 0
	}
	return ""
}

func logFileNames(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return slices.DeleteFunc(names, func(name string) bool { return !logFileName.MatchString(name) })
}

var logFileName = regexp.MustCompile(`^[0-9a-f]{16}\.wal$`)

func directoryBytes(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		info, err := entry.Info()
		if err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
