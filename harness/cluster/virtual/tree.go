package virtual

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"raftlab/node/storage/vfs"
)

// tree stores the files of a guest on its disk, which alone decides what survives. The guest reads a copy in a real directory.
//
// A vfs.Mem cannot rename a directory, and no power cut takes one back. Each directory of the guest is therefore a numbered directory at the
// top of the Mem. Its name is an empty file in its parent, such as "wal\x007", which behaves like the name of any other file.
type tree struct {
	*mounted
	dirs   map[int]map[string]int // the subdirectories of each directory; the root has the number 0
	last   int                    // number of the newest directory
	open   map[int]*openFile      // by descriptor
	mapped []*openFile            // by the number of the mapping, minus one
}

// sparse is what a file of a vfs.Mem offers besides vfs.File.
type sparse interface {
	Extend(size int64)
	Extent() int64
	Link(name string) error
}

func memDir(dir int) string { return "/" + strconv.Itoa(dir) }

func memFile(dir int, name string) string { return memDir(dir) + "/" + name }

func memSubdir(dir int, name string, sub int) string {
	return memFile(dir, name+"\x00"+strconv.Itoa(sub))
}

// mountTree copies the disk to the real directory root. A new disk first gets the directories `first`.
func mountTree(m *mounted, root string, first []string) (*tree, error) {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	t := &tree{mounted: m, dirs: map[int]map[string]int{0: {}}, open: map[int]*openFile{}}
	m.p.ending = t.readMappings
	all, err := t.mem.List("/")
	if t.last = len(all) - 1; len(all) == 0 {
		t.last, err = 0, errors.Join(err, t.mem.MkdirAll(memDir(0)))
		for _, dir := range first {
			err = errors.Join(err, t.mkdirAll(dir))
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

func (t *tree) mkdirAll(name string) error {
	if _, found := t.dir(name); found {
		return nil
	}
	return errors.Join(t.mkdirAll(path.Dir(name)), t.mkdir(t.mem, name))
}

func (t *tree) copyDir(dir int, to string) error {
	t.dirs[dir] = map[string]int{}
	names, err := t.mem.List(memDir(dir))
	for _, stored := range names {
		name, number, isDir := strings.Cut(stored, "\x00")
		sub, _ := strconv.Atoi(number)
		switch _, missing := os.Lstat(filepath.Join(to, name)); {
		case missing == nil || isDir && t.dirs[sub] != nil: // a power cut has kept the new name, and also an old one in its way
			err = errors.Join(err, t.mem.Remove(memFile(dir, stored)))
		case isDir:
			t.dirs[dir][name] = sub
			err = errors.Join(err, os.Mkdir(filepath.Join(to, name), 0o700), t.copyDir(sub, filepath.Join(to, name)))
		default:
			err = errors.Join(err, t.copyFile(memFile(dir, name), filepath.Join(to, name)))
		}
	}
	return err
}

func (t *tree) copyFile(from, to string) error {
	f, err := t.mem.Open(from)
	if err != nil {
		return err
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
	return errors.Join(err, target.Truncate(f.(sparse).Extent()), target.Close())
}

// dir returns the number of the directory with this path.
func (t *tree) dir(name string) (dir int, found bool) {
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

func (t *tree) entry(name string) (e entry) {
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

func (t *tree) mkdir(fs vfs.FS, name string) error {
	e := t.entry(name)
	t.last++
	e.sub, t.dirs[e.dir][e.name], t.dirs[t.last] = t.last, t.last, map[string]int{}
	if err := t.mem.MkdirAll(memDir(e.sub)); err != nil {
		return err
	}
	_, err := fs.Create(e.stored())
	return err
}

func (t *tree) remove(name string) error {
	e := t.entry(name)
	delete(t.dirs[e.dir], e.name)
	return t.Remove(e.stored())
}

func (t *tree) rename(oldName, newName string) error {
	if oldName == newName {
		return nil
	}
	from, to := t.entry(oldName), t.entry(newName)
	for _, f := range t.open {
		if rest, below := strings.CutPrefix(f.name+"/", oldName+"/"); below {
			f.name = path.Join(newName, rest)
		}
	}
	replaced := to
	if to.sub = from.sub; from.sub != 0 {
		delete(t.dirs[from.dir], from.name)
		t.dirs[to.dir][to.name] = from.sub
	}
	if from.dir == to.dir && replaced.sub == 0 {
		return t.Rename(from.stored(), to.stored())
	}
	// A Mem loses the changes of each directory on their own, but a rename is atomic. Both directories therefore become durable.
	t.p.host.net.limits.add(durableMove)
	return t.change(func(*disk) error {
		if replaced.sub != 0 {
			_ = t.mem.Remove(replaced.stored()) // the kernel has found it
		}
		return errors.Join(t.link(from, to), t.mem.Remove(from.stored()), t.mem.SyncDir(memDir(from.dir)), t.mem.SyncDir(memDir(to.dir)))
	})
}

func (t *tree) link(from, to entry) error {
	f, err := t.mem.Open(from.stored())
	if err != nil {
		return err
	}
	return f.(sparse).Link(to.stored())
}
