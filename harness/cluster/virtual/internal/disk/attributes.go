package disk

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"strings"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/virtual/wire"
	"raftlab/node/storage/vfs"
)

// attributes are what a program knows about a file or directory besides its content. They are never lost, as if each change were durable.
type attributes struct {
	mode           fs.FileMode
	born, modified int64  // see wire.Times
	link           string // the content of a symbolic link
	space          space
}

// attributesOf returns the attributes of an open file of the Mem.
func attributesOf(f vfs.File) *attributes {
	a, found := f.(sparse).Attached().(*attributes)
	if !found {
		a = &attributes{mode: 0o755} // of a directory that the disk has from the start
		f.(sparse).Attach(a)
	}
	return a
}

// attributesAt returns attributes that nothing keeps for the root, and for what the lab has put into the machine.
func (t *Tree) attributesAt(name string) *attributes {
	f, err := t.mem.Open(t.entry(name).stored())
	if err != nil {
		return &attributes{}
	}
	return attributesOf(f)
}

// noteAttributes does to the attributes what a successful call with a name does. The open file of the call may be nil.
func (t *Tree) noteAttributes(m wire.Message, f *openFile, now int64) {
	name, other, _ := strings.Cut(string(m.Data), "\x00")
	target := func() *attributes {
		if name == "" && f != nil {
			return f.attributes
		}
		return t.attributesAt(name)
	}

	switch {
	case m.Op == wire.Mkdir, m.Op == wire.Open && m.A == 1:
		*target() = attributes{mode: fs.FileMode(m.B) & fs.ModePerm, born: now, modified: now}
		t.attributesAt(path.Dir(name)).modified = now
	case m.Op == protocol.MakeSpecial:
		*target() = attributes{mode: fs.FileMode(m.B), born: now, modified: now, link: other}
		t.attributesAt(path.Dir(name)).modified = now
	case m.Op == wire.Rename:
		t.attributesAt(path.Dir(name)).modified = now
		t.attributesAt(path.Dir(other)).modified = now
	case m.Op == wire.Remove, m.Op == wire.Link:
		t.attributesAt(path.Dir(cmp.Or(other, name))).modified = now
	case m.Op == wire.Chmod:
		target().mode = target().mode.Type() | fs.FileMode(m.A)&fs.ModePerm
		t.journalAttributes(name, f)
	case m.Op == wire.Touch:
		target().modified = m.A
		t.journalAttributes(name, f)
	}
}

// journalAttributes takes the name of a file, or else an open one.
func (t *Tree) journalAttributes(name string, f *openFile) {
	if name == "" && f != nil && f.file != nil {
		f.file.File.(sparse).NoteAttributes()
		return
	}

	named, missing := t.mem.Open(t.entry(name).stored())
	if missing == nil {
		named.(sparse).NoteAttributes()
	}
}

// restore gives a copy its permissions, and notes its times for the guest. The lab must stay able to remove a directory.
func (t *Tree) restore(copied string, a *attributes, always fs.FileMode) error {
	if a.born != 0 || a.modified != 0 {
		name := []byte(strings.TrimPrefix(copied, t.root))
		t.Times = append(t.Times, wire.Message{Op: wire.Times, A: cmp.Or(a.born, a.modified), B: a.modified, Data: name})
	}
	return os.Chmod(copied, a.mode|always)
}
