package tapwire

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"raftlab/internal/backend/containers"
)

// Stream is the connection to a running `agent tap`.
type Stream interface {
	io.Writer          // to standard input
	CloseWrite() error // ends standard input
	Close()            // closes the connection; later calls do nothing
	// Copy copies the output of the agent until it ends, or until Close.
	Copy(stdout, stderr io.Writer) error
}

// Tap is the containers.Tap of a project in containers.
type Tap struct {
	stream  Stream
	stdout  *io.PipeReader
	frames  *Reader
	stderr  containers.Kept
	closing atomic.Bool
	copied  chan struct{} // closed when the output has ended, so that stderr is complete
	ended   chan struct{} // closed after the last call of the Listener

	// The lock covers See and its verdict together. Otherwise a Release could overtake the verdict that holds its piece.
	mu      sync.Mutex
	pending []command // in the order in which the agent answers them
}

type command struct {
	Frame
	done chan struct{}
}

// Start waits until the agent is ready, and gives the Tap to the Listener. If it fails, it closes the stream and tells the Listener
// nothing.
func Start(ctx context.Context, stream Stream, l containers.Listener) (*Tap, error) {
	stdout, write := io.Pipe()
	t := &Tap{stream: stream, stdout: stdout, frames: NewReader(stdout), copied: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		defer close(t.copied)
		write.CloseWithError(stream.Copy(write, &t.stderr))
	}()

	stop := context.AfterFunc(ctx, stream.Close)
	first, err := t.frames.Next()
	if !stop() {
		err = ctx.Err()
	}
	if err == nil && first.Kind != Ready {
		err = errors.New("the agent has not said that it is ready")
	}
	if err != nil {
		return nil, t.disconnect(err)
	}

	told := make(chan struct{})
	defer close(told)
	go t.listen(l, told) // first, so that Tapped can use the Tap
	l.Tapped(t, nil)
	return t, nil
}

// disconnect ends the connection after an error, and returns the best explanation: the agent's own, if it has given one.
func (t *Tap) disconnect(err error) error {
	t.stream.Close()
	t.stdout.Close()
	<-t.copied

	said, _, _ := strings.Cut(strings.TrimSpace(t.stderr.String()), "\n")
	switch {
	case said != "":
		return errors.New(strings.TrimPrefix(said, "agent: "))
	case errors.Is(err, io.EOF):
		return errors.New("its agent has ended")
	}
	return err
}

// listen reports a breakdown only after the Listener has been `told` of the Tap.
func (t *Tap) listen(l containers.Listener, told <-chan struct{}) {
	defer close(t.ended)
	var err error
	for err == nil {
		var f Frame
		if f, err = t.frames.Next(); err == nil {
			err = t.handle(f, l)
		}
	}

	err = t.disconnect(err)
	<-told
	if !t.closing.Load() {
		l.Tapped(nil, fmt.Errorf("the tap broke down: %w", err))
	}
}

func (t *Tap) handle(f Frame, l containers.Listener) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.Kind == Done && len(t.pending) > 0 {
		close(t.pending[0].done)
		t.pending = t.pending[1:]
		return nil
	}
	if f.Kind != Piece {
		return fmt.Errorf("the agent has sent an unexpected frame of kind %d", f.Kind)
	}

	breaks := func(c command) bool { return c.Kind == Break && c.Conn == f.Conn }
	if !f.Has(End) && slices.ContainsFunc(t.pending, breaks) { // the piece was on its way when Break was called
		return nil
	}
	hold := l.See(containers.Piece{Conn: f.Conn, Client: f.Client, Server: f.Server, FromClient: f.Has(FromClient), Data: f.Data,
		Gap: f.Has(Gap), End: f.Has(End)})
	if f.Has(Waits) {
		t.send(Frame{Kind: Verdict, Flags: f.Flags&FromClient | Hold.If(hold), Conn: f.Conn, Number: f.Number})
	}
	return nil
}

// send needs the lock. A write fails only if the connection has ended, which the reader notices too, and explains better.
func (t *Tap) send(f Frame) { t.stream.Write(f.Append(nil)) }

// ask returns when the agent has carried out a command.
func (t *Tap) ask(ctx context.Context, f Frame) error {
	c := command{f, make(chan struct{})}
	t.mu.Lock()
	t.pending = append(t.pending, c)
	t.send(f)
	t.mu.Unlock()

	select {
	case <-c.done:
		return nil
	case <-t.copied: // not `ended`, because the Listener may call the Tap when it learns of the breakdown
		return errors.New("the agent of the tap has ended")
	case <-ctx.Done():
		return fmt.Errorf("the agent of the tap has not answered: %w", ctx.Err())
	}
}

func (t *Tap) Intercept(ctx context.Context, on bool) error {
	return t.ask(ctx, Frame{Kind: Intercept, Flags: On.If(on)})
}

func (t *Tap) Release(ctx context.Context, conn uint64) error {
	return t.ask(ctx, Frame{Kind: Release, Conn: conn})
}

func (t *Tap) Replace(ctx context.Context, conn uint64, fromClient bool, size int, data []byte) error {
	f := Frame{Kind: Replace, Flags: FromClient.If(fromClient), Conn: conn}
	for ; len(data) > fieldMax; data = data[fieldMax:] {
		f.Data = data[:fieldMax]
		if err := t.ask(ctx, f); err != nil {
			return err
		}
	}

	f.Number = uint64(size)
	f.Data = data
	return t.ask(ctx, f)
}

func (t *Tap) Break(ctx context.Context, conn uint64, reset bool) error {
	return t.ask(ctx, Frame{Kind: Break, Flags: Reset.If(reset), Conn: conn})
}

// Close lets the agent release all pieces and remove its rules. It waits for that until ctx ends. Afterwards, the Listener gets no calls.
func (t *Tap) Close(ctx context.Context) {
	t.closing.Store(true)
	if err := t.stream.CloseWrite(); err != nil {
		t.stream.Close()
	}
	stop := context.AfterFunc(ctx, t.stream.Close)
	defer stop()
	<-t.ended
}
