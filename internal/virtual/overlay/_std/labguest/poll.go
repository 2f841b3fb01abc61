package labguest

import (
	"internal/poll"
	"runtime"
	"syscall"
	"time"
)

// direction is the state of reading or of writing. Package poll lets only one goroutine wait for each.
type direction struct {
	ready    bool  // something has changed since the last try
	deadline int64 // zero: none
	waiting  bool
	changed  chan struct{}
	timer    *time.Timer
}

func (d *direction) wake() {
	if d.waiting {
		notify(d.changed)
	}
}

func (d *direction) change() {
	d.ready = true
	d.wake()
}

// poller does for the sockets of virtual time what runtime/netpoll.go does for real ones. Its context is the file descriptor.
type poller struct{}

func (poller) ServerInit()               {}
func (poller) Close(uintptr)             {}
func (poller) WaitCanceled(uintptr, int) {}

func (poller) Open(fd uintptr) (uintptr, int) {
	if sockets[int(fd)] == nil {
		return 0, int(syscall.EPERM) // as epoll answers for a file
	}
	return fd, 0
}

// state returns a direction of a socket, and whether it can be used.
func state(fd uintptr, mode int) (*direction, int) {
	s := sockets[int(fd)]
	if s == nil || s.closing {
		return &direction{}, poll.LabClosing
	}
	d := &s.reading
	if mode == 'w' {
		d = &s.writing
	}
	if d.deadline != 0 && d.deadline <= runtime.LabNow() {
		return d, poll.LabTimeout
	}
	return d, poll.LabReady
}

func (poller) Reset(fd uintptr, mode int) int {
	d, result := state(fd, mode)
	d.ready = false
	return result
}

func (poller) Wait(fd uintptr, mode int) int {
	for {
		d, result := state(fd, mode)
		if result != poll.LabReady || d.ready {
			d.ready = false
			return result
		}
		d.wait()
	}
}

// wait sets the timer of a deadline only now, because most calls do not wait.
func (d *direction) wait() {
	if d.changed == nil {
		d.changed = make(chan struct{}, 1)
	}
	if d.deadline != 0 {
		left := time.Duration(d.deadline - runtime.LabNow())
		if d.timer == nil {
			d.timer = time.AfterFunc(left, d.wake)
		} else {
			d.timer.Reset(left)
		}
		defer d.timer.Stop()
	}
	d.waiting = true
	<-d.changed
	d.waiting = false
}

func (poller) SetDeadline(fd uintptr, after int64, mode int) {
	deadline := int64(0)
	if after != 0 {
		deadline = runtime.LabNow() + min(max(after, -1), 1<<62)
	}
	for _, m := range [...]int{'r', 'w'} {
		if d, _ := state(fd, m); mode == m || mode == 'r'+'w' {
			d.deadline = deadline
			d.wake()
		}
	}
}

func (poller) Unblock(fd uintptr) {
	if s := sockets[int(fd)]; s != nil {
		s.closing = true
		s.reading.wake()
		s.writing.wake()
	}
}
