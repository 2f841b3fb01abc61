//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"raftlab/internal/backend/tapwire"
)

// runTap shows the TCP connections between the ports of some bridges to the lab, and carries out its verdicts, until stdin ends. Both
// speak the frames of package tapwire. The agent must run in the network namespace that has the bridges.
func runTap(names []string, stdin io.Reader, stdout io.Writer) (err error) {
	bridges, err := findBridges(names)
	if err != nil {
		return err
	}
	queue, err := openBridgeQueue(bridges)
	if err != nil {
		return err
	}
	defer queue.close()
	removeTable, err := addTapTable(bridges, queue.number)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, removeTable()) }()

	out := newOutbox()
	out.put(tapwire.Frame{Kind: tapwire.Ready})
	var mu sync.Mutex
	t := newTracker(queue, out)

	// The end of the process ends these goroutines, because nothing else interrupts a read of stdin or a write to stdout.
	ended := make(chan error, 3)
	go func() { ended <- out.writeTo(stdout) }()
	go func() {
		ended <- queue.receive(func(p queued) {
			mu.Lock()
			defer mu.Unlock()
			t.take(p, time.Now())
		})
	}()
	go func() {
		for frames := tapwire.NewReader(stdin); ; {
			f, err := frames.Next()
			if err != nil {
				ended <- err
				return
			}
			mu.Lock()
			t.obey(f)
			mu.Unlock()
		}
	}()
	err = <-ended

	mu.Lock()
	defer mu.Unlock()
	t.intercept(false)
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
