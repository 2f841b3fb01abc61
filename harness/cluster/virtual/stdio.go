package virtual

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"raftlab/internal/virtual/wire"
)

// input is the standard input of a client.
type input struct {
	g     *guest
	job   int // zero for the main program
	ended func() bool
}

func (in input) Write(b []byte) (int, error) {
	if in.ended() {
		return 0, syscall.EPIPE
	}
	for part := range slices.Chunk(b, wire.DataMax) {
		in.g.post(wire.Message{Op: wire.Input, ID: in.job, Data: slices.Clone(part)})
	}
	return len(b), nil
}

func (in input) Close() error {
	in.g.post(wire.Message{Op: wire.Input, ID: in.job})
	return nil
}

// pipe is the standard output of a client. A write never waits, because the conductor must not.
type pipe struct {
	changed *sync.Cond
	unread  []byte
	closed  atomic.Bool
	exit    int // of the process; does not change after the first close
}

func (p *pipe) Write(b []byte) (int, error) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	p.unread = append(p.unread, b...)
	p.changed.Broadcast()
	return len(b), nil
}

func (p *pipe) Read(b []byte) (int, error) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	for len(p.unread) == 0 {
		if p.closed.Load() {
			return 0, io.EOF
		}
		p.changed.Wait()
	}

	n := copy(b, p.unread)
	p.unread = p.unread[n:]
	return n, nil
}

func (p *pipe) close(exit int) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	if !p.closed.Load() {
		p.exit = exit
		p.closed.Store(true)
		p.changed.Broadcast()
	}
}
