package disk

import (
	"cmp"
	"slices"
	"strings"

	"raftlab/internal/sets"
	"raftlab/internal/virtual/wire"
)

// fileCall is a call that changes files, as a trap sees it.
type fileCall struct{ name, file string }

// basicCalls are those that count without containers.Trap.AnyCall.
var basicCalls = []string{"write", "fsync", "rename"}

var callNames = map[wire.Op]string{
	wire.Write: "write", wire.Truncate: "truncate", wire.Allocate: "fallocate", wire.Zero: "fallocate",
	wire.Open: "create", wire.Mkdir: "mkdir", wire.Remove: "unlink", wire.Rename: "rename", wire.Link: "link",
}

// callOf returns a call without a name if no trap counts the message. A call with two paths has the new one.
func callOf(m wire.Message, f *openFile) fileCall {
	switch m.Op {
	case wire.Write, wire.Truncate, wire.Allocate, wire.Zero:
		return fileCall{callNames[m.Op], f.name}
	case wire.Open:
		if m.A == 0 { // the file exists
			return fileCall{}
		}
	}

	name, to, _ := strings.Cut(string(m.Data), "\x00")
	return fileCall{callNames[m.Op], cmp.Or(to, name)}
}

// recentCalls tell the routine of a program, such as the appends to its log, from its other calls. The oldest is the first.
type recentCalls []fileCall

const (
	recentMax   = 64 // enough to still see the appends after the calls for a snapshot
	latestMax   = 16 // enough to see the calls for one write of a client several times
	frequentMin = 3
)

func (d *Disk) remember(call fileCall) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.recent = append(d.recent[max(0, len(d.recent)+1-recentMax):], call)
}

func (r recentCalls) isFrequent(call fileCall) bool {
	times := 0
	for _, earlier := range r {
		if earlier == call {
			times++
		}
	}
	return times >= frequentMin
}

// justRepeated returns the routine of a program whose clients have just written.
func (r recentCalls) justRepeated(counts func(fileCall) bool) (routine []fileCall) {
	counted := sets.Filter(r, counts)
	latest := counted[max(0, len(counted)-latestMax):]

	for i, call := range latest {
		if slices.Contains(latest[:i], call) {
			routine = append(routine, call)
		}
	}
	return routine
}
