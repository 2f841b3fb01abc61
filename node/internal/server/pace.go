package server

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// A client holds memory while it sends a large body or reads a large reply. While other requests wait for this memory, the client keeps it
// only if it keeps pace. The rule looks at progress and not at the total time, or under load no long transfer would ever finish.

const (
	paceMin  = 128 << 10       // bytes per second
	patience = 2 * time.Second // how far a client may fall behind paceMin
	paceStep = 64 << 10        // bytes of a reply between two reports of progress
)

// pace watches one transfer.
type pace struct {
	moved atomic.Int64 // bytes since the last check

	mu           sync.Mutex
	timer        *time.Timer
	stopped, cut bool
}

// watchPace calls mayStay regularly, at first after `patience`. If mayStay returns false, watchPace calls cut. Neither is called after stop.
// Earlier progress pays for a pause of at most pauseMax.
func watchPace(pauseMax time.Duration, mayStay func(behind bool) bool, cut func()) *pace {
	const checkEvery = patience / 8
	p := &pace{}
	began := time.Now()
	due := began.Add(patience)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timer = time.AfterFunc(checkEvery, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		now := time.Now()
		earned := time.Duration(p.moved.Swap(0)) * time.Second / paceMin
		due = now.Add(min(due.Sub(now)+earned, pauseMax))
		switch {
		case p.stopped:
		case now.Sub(began) < patience || mayStay(!now.Before(due)):
			p.timer.Reset(checkEvery)
		default:
			p.cut = true
			cut()
		}
	})
	return p
}

// stop ends the watch, and reports whether the transfer was cut.
func (p *pace) stop() (cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	p.timer.Stop()
	return p.cut
}

// write writes in steps, because a write shows its progress only when it returns.
func (p *pace) write(to io.Writer, b []byte) {
	for len(b) > 0 {
		n, err := to.Write(b[:min(len(b), paceStep)])
		if err != nil {
			return // the client has disconnected, or was cut
		}
		p.moved.Add(int64(n))
		b = b[n:]
	}
}

// pacedReader reports its progress to a pace.
type pacedReader struct {
	io.Reader
	pace *pace
}

func (r pacedReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.pace.moved.Add(int64(n))
	return n, err
}
