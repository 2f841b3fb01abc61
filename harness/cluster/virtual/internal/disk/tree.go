package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/internal/virtual/wire"
	"raftlab/node/storage/vfs"
)

// Tree stores the files of a guest on its disk, which alone decides what survives. The guest reads a copy in a real directory.
//
// A faultfs.Mem cannot rename a directory, and no power cut takes one back. Each directory of the guest is therefore a numbered directory at the
// top of the Mem. Its name is an empty file in its parent, such as "wal\x007", which behaves like the name of any other file.
type Tree struct {
	*Mount
	// Times contains the messages that tell the guest the times of the files that it finds at its start.
	Times []wire.Message

	volumes bool                   // see Mount.Volumes
	asks    bool                   // the guest waits for the result of each call, so that a trap can refuse it
	root    string                 // the real directory
	fail    func(error)            // ends the run
	dirs    map[int]map[string]int // the subdirectories of each directory; the root has the number 0
	last    int                    // number of the newest directory
	open    map[int]*openFile      // by descriptor
	mapped  []*openFile            // by the number of the mapping, minus one
	shared  []*openFile            // the files that the guest can change through memory
	copies  map[*attributes]string // the first real path of each file

	descriptors atomic.Int64 // the size of `open`, for other goroutines
}

// sparse is what a file of a faultfs.Mem offers besides vfs.File.
type sparse interface {
	Extend(size int64)
	Extent() int64
	Link(name string) error
	Attach(value any)
	Attached() any
	NoteBlocks()
	NoteAttributes()
	SyncAttributes()
	SyncRange(from, to int64) error
}

func memDir(dir int) string { return "/" + strconv.Itoa(dir) }

func memFile(dir int, name string) string { return memDir(dir) + "/" + name }

func memSubdir(dir int, name string, sub int) string {
	return memFile(dir, name+"\x00"+strconv.Itoa(sub))
}

// plainName is the reverse of memSubdir for the base of a name.
func plainName(stored string) string {
	name, _, _ := strings.Cut(stored, "\x00")
	return name
}

// Tree copies the disk to the real directory root. A new disk first gets the directories `first`. If the Tree cannot go on, it calls fail.
func (m *Mount) Tree(root string, first []string, fail func(error)) (*Tree, error) {
	var seeds []Seed
	for _, dir := range first {
		seeds = append(seeds, Seed{Dir: dir})
	}
	return m.newTree(root, seeds, fail)
}

func (m *Mount) newTree(root string, first []Seed, fail func(error)) (*Tree, error) {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()

	t := &Tree{Mount: m, root: root, fail: fail, dirs: map[int]map[string]int{0: {}}, open: map[int]*openFile{}}
	m.tree = t
	t.copies = map[*attributes]string{}

	all, err := t.mem.List("/")
	t.last = len(all) - 1
	if len(all) == 0 {
		t.last = 0
		err = errors.Join(err, t.mem.MkdirAll(memDir(0)))
		for _, seed := range first {
			err = errors.Join(err, t.mkdirAll(seed.Dir), t.sow(seed))
		}
		t.mem.WriteBack()
		t.dirs = map[int]map[string]int{}
	}

	if err = errors.Join(err, t.copyDir(0, root)); err != nil {
		return nil, fmt.Errorf("copy its disk: %w", err)
	}

	for dir := range t.last + 1 {
		if t.dirs[dir] == nil { // a power cut has taken the name of the directory, so its files are gone
			names, _ := t.mem.List(memDir(dir)) // each number has its directory
			for _, name := range names {
				err = errors.Join(err, t.mem.Remove(memFile(dir, name)))
			}
		}
	}
	return t, err
}

func (t *Tree) mkdirAll(name string) error {
	if _, found := t.dir(name); found {
		return nil
	}
	return errors.Join(t.mkdirAll(path.Dir(name)), t.mkdir(t.mem, name))
}

func (t *Tree) copyDir(dir int, to string) error {
	t.dirs[dir] = map[string]int{}
	names, err := t.mem.List(memDir(dir))
	for _, stored := range names {
		name, number, isDir := strings.Cut(stored, "\x00")
		sub, _ := strconv.Atoi(number)
		_, missing := os.Lstat(filepath.Join(to, name))

		switch {
		case missing == nil || isDir && t.dirs[sub] != nil: // a power cut has kept the new name, and also an old one in its way
			err = errors.Join(err, t.mem.Remove(memFile(dir, stored)))
		case isDir:
			t.dirs[dir][name] = sub
			err = errors.Join(err, os.Mkdir(filepath.Join(to, name), 0o700), t.copyDir(sub, filepath.Join(to, name)))
			if own, missing := t.mem.Open(memFile(dir, stored)); missing == nil {
				err = errors.Join(err, t.restore(filepath.Join(to, name), attributesOf(own), 0o700))
			}
		default:
			err = errors.Join(err, t.copyFile(memFile(dir, name), filepath.Join(to, name)))
		}
	}
	return err
}

func (t *Tree) copyFile(from, to string) error {
	f, err := t.mem.Open(from)
	if err != nil {
		return err
	}

	a := attributesOf(f)
	if first, linked := t.copies[a]; linked {
		return os.Link(first, to)
	}
	t.copies[a] = to
	a.space.filled = nil // a power cut may have left holes
	if a.mode.Type() != 0 {
		return t.copySpecial(to, a)
	}

	size, err := f.Size()
	if err != nil {
		return err
	}
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, io.NewSectionReader(f, 0, size))
	return errors.Join(err, target.Truncate(f.(sparse).Extent()), target.Close(), t.restore(to, a, 0))
}

// dir returns the number of the directory with this path.
func (t *Tree) dir(name string) (dir int, found bool) {
	for part := range strings.FieldsFuncSeq(name, func(r rune) bool { return r == '/' }) {
		if dir, found = t.dirs[dir][part]; !found {
			return 0, false
		}
	}
	return dir, true
}

// entry is a name in a directory of the guest.
type entry struct {
	dir   int
	name  string
	sub   int // the directory that it names, or zero
	found bool
}

func (t *Tree) entry(name string) (e entry) {
	e.dir, e.found = t.dir(path.Dir(name))
	e.name = path.Base(name)
	e.sub = t.dirs[e.dir][e.name]
	return e
}

// stored returns the name of the entry in the Mem.
func (e entry) stored() string {
	if !e.found {
		return "/missing/" + e.name
	}
	if e.sub != 0 {
		return memSubdir(e.dir, e.name, e.sub)
	}
	return memFile(e.dir, e.name)
}

func (t *Tree) mkdir(fs vfs.FS, name string) error {
	e := t.entry(name)
	t.last++
	e.sub = t.last
	t.dirs[e.dir][e.name] = t.last
	t.dirs[t.last] = map[string]int{}

	if err := t.mem.MkdirAll(memDir(e.sub)); err != nil {
		return err
	}
	_, err := fs.Create(e.stored())
	return err
}

func (t *Tree) remove(name string) error {
	e := t.entry(name)
	delete(t.dirs[e.dir], e.name)
	return t.Remove(e.stored())
}

func (t *Tree) rename(oldName, newName string) error {
	if oldName == newName {
		return nil
	}

	from := t.entry(oldName)
	to := t.entry(newName)
	for _, f := range t.open {
		if rest, below := strings.CutPrefix(f.name+"/", oldName+"/"); below {
			f.name = path.Join(newName, rest)
		}
	}

	replaced := to
	to.sub = from.sub
	if from.sub != 0 {
		delete(t.dirs[from.dir], from.name)
		t.dirs[to.dir][to.name] = from.sub
	}
	if from.dir == to.dir && replaced.sub == 0 {
		return t.Rename(from.stored(), to.stored())
	}

	// A Mem loses the changes of each directory on their own, but a rename is atomic. Both directories therefore become durable.
	t.disk.limits.Add(limit.DurableMove)
	return t.change(func(*Disk) error {
		if replaced.sub != 0 {
			_ = t.mem.Remove(replaced.stored()) // the kernel has found it
		}
		return errors.Join(t.link(from, to), t.mem.Remove(from.stored()), t.mem.SyncDir(memDir(from.dir)), t.mem.SyncDir(memDir(to.dir)))
	})
}

func (t *Tree) link(from, to entry) error {
	f, err := t.mem.Open(from.stored())
	if err != nil {
		return err
	}
	return f.(sparse).Link(to.stored())
}
