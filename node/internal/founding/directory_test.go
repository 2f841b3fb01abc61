package founding

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// This file lets the search over returns run the real lineage.Store. A Store cannot be copied, so each of its states is kept as the calls that
// lead to it. The search numbers the states, and makes each call once in each state.

const snapshots = "/snapshots"

// files is the content of a snapshot directory.
type files struct {
	volume string // vfs.Identity of the files
	texts  [2]string
}

var fileNames = [2]string{"lineage.json", "predecessor.json"}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func (f files) mount() *faultfs.Mem {
	disk := faultfs.NewMem()
	disk.Volume = f.volume
	must(disk.MkdirAll(snapshots))
	for i, text := range f.texts {
		if text != "" {
			file, err := disk.Create(path.Join(snapshots, fileNames[i]))
			must(err)
			_, err = file.WriteAt([]byte(text), 0)
			must(errors.Join(err, file.Close()))
		}
	}
	return disk
}

func filesOf(disk *faultfs.Mem) files {
	f := files{volume: disk.Volume}
	names, err := disk.List(snapshots)
	must(err)
	for _, name := range names {
		file, err := disk.Open(path.Join(snapshots, name))
		must(err)
		size, err := file.Size()
		must(err)
		text := make([]byte, size)
		_, err = file.ReadAt(text, 0)
		must(errors.Join(err, file.Close()))
		f.texts[slices.Index(fileNames[:], name)] = string(text) // panics if package lineage writes a file that the search would lose
	}
	return f
}

// storeID is the number of a store.
type storeID uint32

// storeState identifies a store. No write fails, so the files show all that a Store has in memory, except the end of the log at its start.
type storeState struct {
	written files
	kept    files // what a restart finds; differs from `written` only by a planted fault
	atStart lineage.LogEnd
	open    bool
}

// store is a snapshot directory, and the lineage.Store of the process that has opened it.
type store struct {
	storeState
	replay         func() (*faultfs.Mem, *lineage.Store)
	*lineage.Store // only for methods that change nothing; nil if no process runs
}

// call is a call of package lineage in a state.
type call struct {
	at     storeID
	method string
	args   [2]uint64
	text   string
}

type outcome struct {
	next   storeID
	result any
}

type stores struct {
	all      []store
	number   map[storeState]storeID
	outcomes map[call]outcome
	loses    string // planted fault: a restart loses what this method has written
}

// newStores gives the number zero to an empty directory.
func newStores(loses string) *stores {
	s := &stores{number: map[storeState]storeID{}, outcomes: map[call]outcome{}, loses: loses}
	s.closed(files{volume: "original"})
	return s
}

func (s *stores) place(new store) storeID {
	id, known := s.number[new.storeState]
	if !known {
		id = storeID(len(s.all))
		s.number[new.storeState], s.all = id, append(s.all, new)
	}
	return id
}

func (s *stores) closed(f files) storeID {
	return s.place(store{storeState: storeState{written: f, kept: f}, replay: func() (*faultfs.Mem, *lineage.Store) { return f.mount(), nil }})
}

// close returns the directory that remains when the process ends.
func (s *stores) close(at storeID) storeID { return s.closed(s.all[at].kept) }

// copy returns a copy of a directory. Its files have other creation times.
func (s *stores) copy(at storeID) storeID {
	f := s.all[at].kept
	f.volume = "copy of " + f.volume
	return s.closed(f)
}

// open starts a process on a directory.
func (s *stores) open(at storeID, start lineage.Start, cluster raft.ClusterID, end lineage.LogEnd) storeID {
	c := call{at, "Open", [2]uint64{uint64(start)<<32 | uint64(cluster), pack(end)}, ""}
	if _, known := s.outcomes[c]; !known {
		before := s.all[at].kept
		next := store{replay: func() (*faultfs.Mem, *lineage.Store) {
			disk := before.mount()
			opened, err := lineage.Open(disk, snapshots, start, cluster, end)
			must(err)
			return disk, opened
		}}
		var disk *faultfs.Mem
		disk, next.Store = next.replay()
		next.storeState = storeState{filesOf(disk), filesOf(disk), end, true}
		s.outcomes[c] = outcome{next: s.place(next)}
	}
	return s.outcomes[c].next
}

// do runs f on the store c.at. The other fields of c must contain everything on which f depends. The Store is nil if no process runs.
func (s *stores) do(c call, f func(*faultfs.Mem, *lineage.Store) any) (storeID, any) {
	o, known := s.outcomes[c]
	if !known {
		before := s.all[c.at]
		disk, opened := before.replay()
		o.result = f(disk, opened)
		next := store{storeState: before.storeState, Store: opened, replay: func() (*faultfs.Mem, *lineage.Store) {
			disk, opened := before.replay()
			f(disk, opened)
			return disk, opened
		}}
		if next.written = filesOf(disk); c.method != s.loses && next.written != before.written {
			next.kept = next.written
		}
		o.next = s.place(next)
		s.outcomes[c] = o
	}
	return o.next, o.result
}

func pack(end lineage.LogEnd) uint64 {
	if end.Term >= 1<<32 || end.Last >= 1<<32 {
		panic(fmt.Sprint("the search cannot store the end of the log ", end))
	}
	return uint64(end.Term)<<32 | uint64(end.Last)
}
