package child

import (
	"context"
	"errors"
	"io"
	"runtime"
	"sync"
	"time"
)

// A run leaves goroutines behind that wait for ever, with all that they refer to. So a resident ends at these limits.
const (
	ordersMax = 50
	heapMax   = 256 << 20
)

// Pool keeps children that execute one order after the other, each on one core. Such a resident pays only once for its start and for the
// pages of its heap. The program must call Serve. A Pool is safe for concurrent use.
type Pool struct {
	Arguments, Variables []string // see Run

	mu   sync.Mutex
	idle []*resident
}

// receipt is the question with which a resident asks for its next order.
type receipt struct {
	Executed int           // number of orders
	CPU      time.Duration // since its start
	Heap     uint64
}

// Run is like the function Run, for an order that is not empty. The meter of ctx gets only the CPU time of this order.
func (p *Pool) Run(ctx context.Context, order string) (last string, err error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}

	r := p.take()
	r.assign(ctx)
	keep := context.AfterFunc(ctx, r.interrupt)
	defer keep()
	r.orders <- order

	select {
	case <-r.ended:
		return r.last, r.err
	case done := <-r.receipts:
		mustEnd := r.release(done.CPU)
		isWorn := done.Executed >= ordersMax || done.Heap > heapMax
		wasInterrupted := !keep()
		if mustEnd || isWorn || wasInterrupted {
			r.end()
		} else {
			p.put(r)
		}
		return "", nil
	}
}

// Close ends the residents. No order may execute now.
func (p *Pool) Close() {
	for _, r := range p.idle {
		r.end()
	}
	p.idle = nil
}

func (p *Pool) take() *resident {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return startResident(p.Arguments, p.Variables)
	}

	r := p.idle[0]
	p.idle = p.idle[1:]
	return r
}

func (p *Pool) put(r *resident) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, r)
}

// Serve is the other side of a Pool. It returns when the parent has no further order, or has ended. After an error, the process may
// be unfit for a further order, so Serve returns too.
func Serve(execute func(order string) error) error {
	ask := Parent[receipt, string]()
	if ask == nil {
		return errors.New("this process was not started by a hunt or a table")
	}

	var done receipt
	for order := ask(done); order != ""; order = ask(done) {
		if err := execute(order); err != nil {
			return err
		}

		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		done = receipt{Executed: done.Executed + 1, CPU: ownCPU(), Heap: memory.HeapAlloc}
	}
	return nil
}

// resident is one call of Run, whose output and CPU time belong to the present order.
type resident struct {
	orders    chan string
	receipts  chan receipt
	interrupt context.CancelFunc

	ended chan struct{} // closed when Run has returned the next two fields
	last  string
	err   error

	mu      sync.Mutex
	output  io.Writer     // nil between two orders, like meter
	meter   Meter         // may be nil
	charged time.Duration // for the earlier orders
	killed  bool
}

func startResident(arguments, variables []string) *resident {
	ctx, interrupt := context.WithCancel(context.Background())
	r := &resident{orders: make(chan string, 1), receipts: make(chan receipt, 1), interrupt: interrupt, ended: make(chan struct{})}
	ctx = Answering(Followed(Metered(ctx, r.measure), r), r.answer)

	go func() {
		defer close(r.ended)
		OnOneCore(func() { r.last, r.err = Run(ctx, arguments, variables...) })
	}()
	return r
}

func (r *resident) answer(done receipt) (order string) {
	if done.Executed > 0 {
		r.receipts <- done
	}
	return <-r.orders
}

func (r *resident) end() {
	close(r.orders)
	<-r.ended
}

// assign directs the output and the CPU time to the context of an order.
func (r *resident) assign(ctx context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.output, _ = ctx.Value(outputKey{}).(io.Writer)
	r.meter = MeterOf(ctx)
}

// release charges an order for the last time, and reports whether its meter has asked for a kill.
func (r *resident) release(used time.Duration) (killed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.meter != nil {
		r.meter(used - r.charged)
	}

	r.charged = used
	r.output = nil
	r.meter = nil
	return r.killed
}

func (r *resident) measure(used time.Duration) (kill bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.meter != nil {
		r.killed = r.meter(max(0, used-r.charged)) || r.killed // /proc rounds down
	}
	return r.killed
}

func (r *resident) Write(text []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.output == nil {
		return len(text), nil
	}
	return r.output.Write(text)
}
