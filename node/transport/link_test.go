package transport

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

// link is a listener in memory for a test in virtual time. Until heal, each of its connections has a random latency and speed, and
// breaks after a random number of bytes, also in the middle of a write.
type link struct {
	address  net.TCPAddr
	accepted chan net.Conn
	closed   context.Context
	close    context.CancelFunc
	running  sync.WaitGroup

	mu     sync.Mutex
	random *rand.Rand
	healed bool
	faulty context.Context // ends the connections that were opened before heal
	endAll context.CancelFunc
	breaks [endings]int // how many connections have broken in each way
}

// ending is the way in which a connection breaks.
type ending int

const (
	afterDelivery ending = iota // the writer gets an error, and the bytes that it wrote before still arrive
	reset                       // both ends get an error, and the bytes in flight are lost
	silence                     // nothing arrives any more, and neither end gets an error

	endings
)

// way describes one direction of a connection.
type way struct {
	latency time.Duration
	perByte time.Duration
	bytes   int // the connection breaks after this number of bytes
	ending  ending
}

var soundWay = way{latency: time.Millisecond, bytes: 1 << 40}

func newLink(seed uint64) *link {
	l := &link{accepted: make(chan net.Conn), random: rand.New(rand.NewPCG(seed, 1))}
	l.closed, l.close = context.WithCancel(context.Background())
	l.faulty, l.endAll = context.WithCancel(l.closed)
	return l
}

func (l *link) Addr() net.Addr { return &l.address }

func (l *link) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed.Done():
		return nil, net.ErrClosed
	}
}

func (l *link) Close() error {
	l.close()
	return nil
}

// heal resets all connections. Later connections do not break.
func (l *link) heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.healed = true
	l.endAll()
}

func (l *link) draw() (lasts context.Context, there, back way) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.healed {
		return l.closed, soundWay, soundWay
	}
	one := func(bytesMax int) way {
		return way{
			latency: spread(l.random, 100_000) * time.Microsecond, perByte: spread(l.random, 4000),
			bytes: l.random.IntN(200 + int(spread(l.random, bytesMax))), ending: ending(l.random.IntN(int(endings))),
		}
	}
	there, back = one(1<<20), one(1<<20)
	if l.random.IntN(8) > 0 { // most handshakes succeed
		there.bytes, back.bytes = there.bytes+400, back.bytes+400
	}
	return l.faulty, there, back
}

// spread returns a number below `limit`. Small numbers are as likely as large ones: each order of magnitude has the same chance.
func spread(random *rand.Rand, limit int) time.Duration {
	return time.Duration(random.IntN(1 + limit>>random.IntN(10)))
}

func (l *link) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	dialer, near := net.Pipe()
	far, listener := net.Pipe()
	select {
	case l.accepted <- listener:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-l.closed.Done():
		return nil, errors.New("connection refused")
	}
	lasts, there, back := l.draw()
	lasts, end := context.WithCancel(lasts)
	context.AfterFunc(lasts, func() { _, _ = near.Close(), far.Close() })
	l.running.Go(func() { l.carry(lasts, end, near, far, there) })
	l.running.Go(func() { l.carry(lasts, end, far, near, back) })
	return dialer, nil
}

// carry moves the bytes of one direction until the connection breaks or the writer closes it.
func (l *link) carry(lasts context.Context, end func(), from, to net.Conn, w way) {
	type packet struct {
		bytes   []byte
		arrives time.Time
	}
	flying := make(chan packet, 8) // like the buffer of a socket: if it is full, the writer waits
	l.running.Go(func() {
		for p := range flying {
			select {
			case <-time.After(time.Until(p.arrives)):
				_, _ = to.Write(p.bytes) // the reader may have closed its end
			case <-lasts.Done():
			}
		}
		end()
	})
	defer close(flying)
	buffer, free := make([]byte, 16<<10), time.Now()
	for w.bytes > 0 {
		n, err := from.Read(buffer[:min(len(buffer), w.bytes)])
		if err != nil {
			return
		}
		w.bytes -= n
		free = free.Add(max(time.Since(free), 0) + time.Duration(n)*w.perByte)
		flying <- packet{append([]byte(nil), buffer[:n]...), free.Add(w.latency)}
	}
	l.mu.Lock()
	l.breaks[w.ending]++
	l.mu.Unlock()
	switch w.ending {
	case afterDelivery:
		_ = from.Close()
	case reset:
		end()
	case silence:
		<-lasts.Done()
	}
}
