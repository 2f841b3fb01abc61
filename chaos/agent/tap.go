//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"raftlab/internal/backend/tapwire"
)

// runTap shows the TCP connections between the containers whose gates call it to the lab, and carries out its verdicts, until stdin ends.
// Both speak the frames of package tapwire.
func runTap(stdin io.Reader, stdout io.Writer) error {
	ended := make(chan error, 1)
	end := func(err error) {
		select {
		case ended <- err:
		default:
		}
	}
	out := newOutbox()
	network := newTappedNetwork(out, end)

	own, err := os.Open(ownNamespace) // it shows at once what the kernel lacks
	if err == nil {
		err = network.admit(namespace{own})
	}
	if err != nil {
		return err
	}
	gates, err := serveGates(tapSocket, func(_ arrival, n namespace) error {
		err := network.admit(n)
		if err != nil {
			end(err)
		}
		return err
	})
	if err != nil {
		return err
	}
	defer gates.Close()
	out.put(tapwire.Frame{Kind: tapwire.Ready})

	// The end of the process ends these goroutines, because nothing else interrupts a read of stdin or a write to stdout.
	go func() { end(out.writeTo(stdout)) }()
	go func() {
		for frames := tapwire.NewReader(stdin); ; {
			f, err := frames.Next()
			if err != nil {
				end(err)
				return
			}
			network.mu.Lock()
			network.tracker.obey(f)
			network.mu.Unlock()
		}
	}()
	err = <-ended

	network.mu.Lock()
	defer network.mu.Unlock()
	network.tracker.intercept(false)
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// outbox has the frames that the lab has not got yet, so that no packet waits for a write to the lab.
type outbox struct {
	mu     sync.Mutex
	frames []byte
	lost   bool // a frame did not fit

	filled, urgent chan struct{}
}

const (
	// batchDelay is how long a frame for which nothing waits may wait for others. Each write wakes the engine and the lab.
	batchDelay = 5 * time.Millisecond
	// Above outboxBusy bytes, data that does not wait for a verdict becomes a gap. Above outboxMax bytes, the tap gives up.
	outboxBusy = 4 << 20
	outboxMax  = outboxBusy + 2*waitingMax
)

func newOutbox() *outbox {
	return &outbox{filled: make(chan struct{}, 1), urgent: make(chan struct{}, 1)}
}

func (o *outbox) busy() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.frames) > outboxBusy
}

func (o *outbox) put(f tapwire.Frame) {
	o.mu.Lock()
	o.lost = o.lost || len(o.frames) > outboxMax
	if !o.lost {
		o.frames = f.Append(o.frames)
	}
	o.mu.Unlock()

	if f.Kind != tapwire.Piece || f.Has(tapwire.Waits) {
		wake(o.urgent)
	}
	wake(o.filled)
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// writeTo returns only after an error.
func (o *outbox) writeTo(lab io.Writer) error {
	var batch []byte
	for {
		<-o.filled
		select {
		case <-o.urgent:
		case <-time.After(batchDelay):
		}

		o.mu.Lock()
		batch, o.frames = o.frames, batch[:0]
		lost := o.lost
		o.mu.Unlock()
		if lost {
			return fmt.Errorf("the lab has fallen behind by more than %d MiB", outboxMax>>20)
		}
		if _, err := lab.Write(batch); err != nil {
			return err
		}
	}
}
