package proxy

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// gate is one direction of a link. After shut has returned, no data passes until open is called. gate is safe for
// concurrent use.
type gate struct {
	writers sync.RWMutex // each write holds a read lock, so that shut can wait for all writes

	mu        sync.Mutex
	way       chan struct{} // an open gate has a closed channel here, so that a receive returns at once
	cuts      int           // number of cuts that keep the gate shut
	held      uint64        // how many chunks of data, ends of streams and connections the gate has stopped so far
	receivers map[*net.TCPConn]int
	shapes    []*shaped
}

func newGate() *gate {
	g := &gate{way: make(chan struct{}), receivers: map[*net.TCPConn]int{}}
	close(g.way)
	return g
}

// shut closes the gate until the matching call of open. The result is the value of `held` at the start of the call. shut also
// interrupts writes that have begun, because a write to a paused node could otherwise complete during the cut.
func (g *gate) shut() (before uint64) {
	g.mu.Lock()
	before = g.held
	if g.cuts++; g.cuts == 1 {
		g.way = make(chan struct{})
	}
	g.setDeadlines(time.Unix(1, 0))
	g.mu.Unlock()
	g.writers.Lock() // waits for current writes
	defer g.writers.Unlock()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.setDeadlines(time.Time{})
	return before
}

func (g *gate) setDeadlines(at time.Time) {
	for conn := range g.receivers {
		conn.SetWriteDeadline(at)
	}
}

// open reverts one call of shut.
func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.cuts--; g.cuts == 0 {
		close(g.way)
	}
}

func (g *gate) withheld() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.held
}

func (g *gate) hold() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.cuts > 0 {
		g.held++
	}
}

// passable returns a channel that is closed as soon as the gate is open.
func (g *gate) passable() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.way
}

// pass waits until the gate is open, and then calls write.
func (g *gate) pass(ctx context.Context, write func() error) error {
	for {
		select {
		case <-g.passable():
		case <-ctx.Done():
			return ctx.Err()
		}
		if done, err := g.tryPass(write); done {
			return err
		}
	}
}

// tryPass calls `write` if the gate is open. Otherwise, the result done is false.
func (g *gate) tryPass(write func() error) (done bool, err error) {
	g.writers.RLock()
	defer g.writers.RUnlock()
	select {
	case <-g.passable():
		return true, write()
	default:
		return false, nil
	}
}

// receiver adds n, which is 1 or -1, to the number of streams that write to conn through this gate.
func (g *gate) receiver(conn *net.TCPConn, n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.receivers[conn] += n; g.receivers[conn] == 0 {
		delete(g.receivers, conn)
	}
}

// errReceiver means that the receiver of a stream has closed the connection.
var errReceiver = errors.New("proxy: the receiver has closed the connection")

const chunkBytes = 32 << 10

// carry forwards data in both directions until both streams have ended, or one stream has failed. carry reads from client through
// br, which may already contain data.
func carry(ctx context.Context, br *bufio.Reader, client, server *net.TCPConn, there, back *gate) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	broken := func() { // resets both connections
		client.SetLinger(0)
		server.SetLinger(0)
		client.Close()
		server.Close()
		cancel()
	}

	var both, readers sync.WaitGroup
	direction := func(src io.Reader, sender, dst *net.TCPConn, g, other *gate) {
		both.Go(func() {
			err := pump(ctx, src, dst, g, &readers)
			switch {
			case err == nil:
				// This direction of the connection has ended without an error, so the other direction may continue.
			case errors.Is(err, errEnded):
				dst.CloseWrite()
				sender.SetLinger(0)
				sender.Close()
			case errors.Is(err, errReceiver):
				if other.pass(ctx, func() error { return nil }) == nil {
					broken()
				}
			default:
				broken()
			}
		})
	}

	direction(br, client, server, there, back)
	direction(server, server, client, back, there)
	both.Wait()

	client.Close()
	server.Close()
	readers.Wait()
}

// pump forwards the data of one direction through the gate g, in order. pump returns nil when the end of the stream has passed
// the gate, and errReceiver when dst refuses data. If a read of src fails, pump waits until the gate is open before it returns
// this error. The goroutine that reads src may still run when pump returns, and ends when src is closed.
func pump(ctx context.Context, src io.Reader, dst *net.TCPConn, g *gate, readers *sync.WaitGroup) error {
	g.receiver(dst, 1)
	defer g.receiver(dst, -1)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	queue := newQueue()
	var readErr error // written before queue is closed
	readers.Go(func() {
		defer queue.close()
		readErr = read(ctx, src, queue, g)
	})

	for c := range queue.all {
		if err := c.wait(ctx); err != nil {
			return err
		}
		if err := write(ctx, dst, g, c.bytes); err != nil {
			return err
		}
	}

	return g.pass(ctx, func() error {
		if readErr != nil {
			return readErr
		}
		if dst.CloseWrite() != nil {
			return errReceiver
		}
		return nil
	})
}

func read(ctx context.Context, src io.Reader, queue *queue, g *gate) error {
	buffer := make([]byte, chunkBytes)
	sent := map[*shaped]uint64{}
	for {
		n, err := src.Read(buffer)
		if n > 0 {
			g.hold()
			c, broken := g.shape(slices.Clone(buffer[:n]), sent)
			if errors.Is(broken, errReset) {
				return broken
			}
			if err := queue.add(ctx, c); err != nil {
				return err
			}
			if broken != nil {
				return broken
			}
		}

		if err != nil {
			g.hold()
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
	}
}

func write(ctx context.Context, dst *net.TCPConn, g *gate, chunk []byte) error {
	for len(chunk) > 0 {
		var n int
		var refused error
		err := g.pass(ctx, func() error {
			n, refused = dst.Write(chunk)
			return nil
		})
		if err != nil {
			return err
		}
		chunk = chunk[n:]
		// ErrDeadlineExceeded means that shut has interrupted the write, so try again.
		if refused != nil && !errors.Is(refused, os.ErrDeadlineExceeded) {
			return errReceiver
		}
	}
	return nil
}
