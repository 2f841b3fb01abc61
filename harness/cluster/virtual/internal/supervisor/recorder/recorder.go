// Package recorder tells the lab's disk what the programs of a service do to their files.
//
// It names each file by its present path, because the real numbers of descriptors and inodes differ from run to run.
package recorder

import (
	"io/fs"
	"slices"
	"syscall"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/virtual/wire"
)

type recorder struct {
	lab     protocol.Lab
	open    string         // the path that the ID `current` stands for; empty if a name has changed since
	told    bool           // Before has told the disk about the call
	mapping map[uint64]int // by inode, which the lab keeps in use
}

// current is the ID of the file of the latest call. The following IDs belong to mappings.
const current = 3

// The flags of fallocate(2).
const keepSize, punchHole, zeroRange = 1, 2, 16

// New returns the Recorder of a supervisor.
func New(_ protocol.Spec, lab protocol.Lab) protocol.Recorder {
	return &recorder{lab: lab, mapping: map[uint64]int{}}
}

// send waits for the disk if a fault may refuse the call, or end the service in it.
func (r *recorder) send(m wire.Message) (refusal syscall.Errno) {
	if r.lab.Page().Careful {
		_, refusal = r.lab.Ask(m)
	} else {
		r.lab.Tell(m)
	}
	return refusal
}

// selects makes the file of a call the current one. It returns false for a file without a name, which no restart finds.
func (r *recorder) selects(c *protocol.FileCall) bool {
	if c.Unlinked {
		return false
	}

	if r.open != c.Path {
		r.open = c.Path
		r.lab.Tell(wire.Message{Op: wire.Open, ID: current, Data: []byte(c.Path)})
	}
	return true
}

func (r *recorder) giveUp(why string) {
	_, _ = r.lab.Ask(wire.Message{Op: wire.Broken, Data: []byte(why + "; the simulated disk cannot follow, so use containers")})
}

// Before asks the disk about a call that it may refuse.
func (r *recorder) Before(c *protocol.FileCall) syscall.Errno {
	r.told = r.lab.Page().Careful && (c.Kind == protocol.Write || c.Kind == protocol.Allocate)

	switch {
	case !r.told:
		return r.intend(c)
	case c.Kind == protocol.Allocate:
		return r.change(c)
	case !r.selects(c):
		return 0
	}

	c.Data = c.Data[:min(len(c.Data), wire.DataMax)]
	unwritten, refusal := r.lab.Ask(wire.Message{Op: wire.Write, ID: current, A: c.Offset, Data: c.Data})
	c.Data = c.Data[:len(c.Data)-int(unwritten)]
	return refusal
}

// intents are the calls that a fault may refuse, and that the disk learns only after the kernel has executed them.
var intents = map[protocol.FileKind]wire.Op{
	protocol.Create: wire.Open, protocol.Mkdir: wire.Mkdir, protocol.Remove: wire.Remove,
	protocol.Rename: wire.Rename, protocol.Link: wire.Link, protocol.Truncate: wire.Truncate,
}

func (r *recorder) intend(c *protocol.FileCall) syscall.Errno {
	op, mayFail := intents[c.Kind]
	if !mayFail || !r.lab.Page().Fallible || c.Unlinked {
		return 0
	}

	if op == wire.Truncate {
		r.selects(c)
	}
	return r.send(wire.Message{Op: op, ID: current, Data: []byte(c.Path + "\x00" + c.To)}.Intent())
}

func (r *recorder) After(c *protocol.FileCall) {
	told := r.told && c.Kind != protocol.Truncate // O_TRUNC comes without Before
	r.told = false

	switch c.Kind {
	case protocol.Write, protocol.Allocate, protocol.Truncate, protocol.Map:
		if !told {
			_ = r.change(c) // no fault is in force
		}
	case protocol.Create:
		if !c.Unlinked {
			r.open = c.Path
			_ = r.send(wire.Message{Op: wire.Open, ID: current, A: 1, B: int64(c.Mode), Data: []byte(c.Path)})
		}
	default:
		r.name(c)
	}
}

// change tells the disk about a call that concerns the content of a file.
func (r *recorder) change(c *protocol.FileCall) (refusal syscall.Errno) {
	if !r.selects(c) {
		return 0
	}

	switch c.Kind {
	case protocol.Write:
		offset := c.Offset
		for part := range slices.Chunk(c.Data, wire.DataMax) {
			refusal = r.send(wire.Message{Op: wire.Write, ID: current, A: offset, Data: part})
			offset += int64(len(part))
		}
	case protocol.Truncate:
		refusal = r.send(wire.Message{Op: wire.Truncate, ID: current, A: c.Size})
	case protocol.Allocate:
		refusal = r.allocate(c)
	case protocol.Map:
		r.mapFile(c)
	}
	return refusal
}

func (r *recorder) allocate(c *protocol.FileCall) (refusal syscall.Errno) {
	if c.Mode&^(keepSize|punchHole|zeroRange) != 0 {
		r.giveUp("it moves a part of " + c.Path + " with fallocate")
	}

	end := c.Offset + c.Size
	zero := wire.Message{Op: wire.Zero, ID: current, A: c.Offset, B: end}
	if c.Mode&punchHole != 0 {
		zero.Data = wire.Span(c.Offset, end)
		return r.send(zero)
	}

	size := end
	var status syscall.Stat_t
	if syscall.Fstat(c.FD, &status) == nil && (c.Mode&keepSize != 0 || status.Size > size) {
		size = status.Size
	}
	refusal = r.send(wire.Message{Op: wire.Allocate, ID: current, A: size, Data: wire.Span(c.Offset, end)})
	if refusal == 0 && c.Mode&zeroRange != 0 {
		refusal = r.send(zero)
	}
	return refusal
}

// mapFile lets the disk read the real file from now on, because the program can change it without a call.
func (r *recorder) mapFile(c *protocol.FileCall) {
	if r.mapping[c.Inode] != 0 {
		return
	}

	number := len(r.mapping) + 1
	r.mapping[c.Inode] = number
	r.lab.Tell(wire.Message{Op: wire.Open, ID: current + number, Data: []byte(c.Path)})
	_, _ = r.lab.Ask(wire.Message{Op: wire.Map, ID: current + number, A: int64(number), B: 1})
}

// name tells the disk about a call that changes a name or an attribute.
func (r *recorder) name(c *protocol.FileCall) {
	if c.Unlinked {
		if c.Kind == protocol.Link {
			r.giveUp("it gives the name " + c.To + " to a file that had none")
		}
		return
	}

	one := []byte(c.Path)
	two := []byte(c.Path + "\x00" + c.To)
	permissions := fs.FileMode(c.Mode).Perm()

	var m wire.Message
	switch c.Kind {
	case protocol.Mkdir:
		m = wire.Message{Op: wire.Mkdir, B: int64(permissions), Data: one}
	case protocol.Remove:
		m = wire.Message{Op: wire.Remove, Data: one}
	case protocol.Rename:
		m = wire.Message{Op: wire.Rename, Data: two}
	case protocol.Link:
		m = wire.Message{Op: wire.Link, Data: two}
	case protocol.Symlink:
		m = wire.Message{Op: protocol.MakeSpecial, B: int64(fs.ModeSymlink), Data: two}
	case protocol.Special:
		m = wire.Message{Op: protocol.MakeSpecial, B: int64(fs.ModeSocket | permissions), Data: one}
		if c.Mode&syscall.S_IFMT == syscall.S_IFIFO {
			m.B = int64(fs.ModeNamedPipe | permissions)
		}
	case protocol.Chmod:
		m = wire.Message{Op: wire.Chmod, A: int64(permissions), Data: one}
	case protocol.Touch:
		m = wire.Message{Op: wire.Touch, A: c.Time, Data: one}
	}

	r.open = ""
	_ = r.send(m) // a fault can refuse only the intent
}

func (r *recorder) Sync(id int, c *protocol.FileCall) (waits bool, err syscall.Errno) {
	m := wire.Message{Op: wire.SyncAll, ID: id}
	if c.Kind == protocol.Sync {
		if !r.selects(c) {
			return false, 0
		}
		m.Op = wire.Sync
		m.A = current
		if c.IsFull {
			m.B = wire.FullSync
		}
		if c.Size > 0 {
			m.Data = wire.Span(c.Offset, c.Offset+c.Size)
		}
	}

	err = r.send(m)
	return err == 0, err
}
