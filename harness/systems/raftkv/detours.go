package raftkv

import (
	"cmp"
	"fmt"
	"sync"
)

// detours checks that the Go client stays away from a node that it cannot reach. A detour is a call that tries such a node first, and then
// succeeds at another one. It returns the right result, so no checker of the history sees that it has waited in vain.
type detours struct {
	mu      sync.Mutex
	first   string // the node that the current call has tried first
	replied bool   // this node has sent a reply, even if a mishap hides it

	node  string // of the latest detour
	count int    // of the detours in a row via this node
}

// detoursMax leaves room for the client's probes, whose dials look like those of a call.
const detoursMax = 3

// try notes a dial or a request.
func (d *detours) try(node string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.first = cmp.Or(d.first, node)
}

// hear notes a reply.
func (d *detours) hear(node string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.replied = d.replied || node == d.first
}

// endCall returns a violation, or an empty text. `counts` is false for a call that has failed, or whose client could learn nothing from it.
func (d *detours) endCall(counts bool) (violation string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	isDetour := counts && d.first != "" && !d.replied
	if !isDetour || d.first != d.node {
		d.count = 0
	}
	if isDetour {
		d.count++
	}
	d.node = d.first
	d.first = ""
	d.replied = false

	if d.count <= detoursMax {
		return ""
	}
	return fmt.Sprintf("%d calls of the Go client in a row have first tried %s, which did not reply, although another node served them", d.count, d.node)
}
