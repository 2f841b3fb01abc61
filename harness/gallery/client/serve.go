package client

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"os"
	"sync"
	"time"
)

// Handler executes one operation. The context ends after Operation.Timeout.
type Handler func(context.Context, Operation) Answer

// Serve executes the operations from standard input, one after the other, and writes the answers to standard output. Serve calls
// the function `open` once for each endpoint, so that the client keeps a connection to each node. The lab starts the program for each client.
func Serve(open func(endpoint string) Handler) {
	c, answers := caller{open: open, handlers: map[string]Handler{}}, json.NewEncoder(os.Stdout)
	for r := range requests(os.Stdin) {
		must(answers.Encode(c.execute(context.Background(), r.Operation)))
	}
}

// ServeAll is like Serve, but serves all clients in one process, which costs less CPU time. It calls `begin` once for each client, and the
// result is the function `open` of this client. Clients run at the same time, and must share neither connections nor variables.
//
// The context ends when the lab gives up on the client, for example because an operation hangs. The client must then close its
// connections, as the end of its process would; context.AfterFunc can do that.
func ServeAll(begin func(session context.Context) (open func(endpoint string) Handler)) {
	serveAll(os.Stdin, os.Stdout, begin)
}

func serveAll(in io.Reader, out io.Writer, begin func(context.Context) func(string) Handler) {
	var writing sync.Mutex
	answers := json.NewEncoder(out)
	answer := func(session int64, a Answer) {
		a["session"], a["all_clients"] = session, true
		writing.Lock()
		defer writing.Unlock()
		must(answers.Encode(a))
	}
	sessions := map[int64]*session{}
	for r := range requests(in) {
		s := sessions[r.Session]
		if r.Function == "end-session" {
			s.end()
			delete(sessions, r.Session)
			answer(r.Session, Answer{"id": r.ID, "outcome": "ok"})
			continue
		}
		if s == nil {
			s = beginSession(begin, func(a Answer) { answer(r.Session, a) })
			sessions[r.Session] = s
		}
		s.operations <- r.Operation
	}
	for _, s := range sessions { // as Serve, answer the operations that were read
		close(s.operations)
		<-s.done
	}
}

// session is one client of ServeAll.
type session struct {
	operations chan Operation // the lab sends the next one only after the answer
	cancel     context.CancelFunc
	done       chan struct{}
}

func beginSession(begin func(context.Context) func(string) Handler, answer func(Answer)) *session {
	ctx, cancel := context.WithCancel(context.Background())
	s := &session{operations: make(chan Operation, 1), cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(s.done)
		c := caller{open: begin(ctx), handlers: map[string]Handler{}}
		for op := range s.operations {
			answer(c.execute(ctx, op))
		}
	}()
	return s
}

// end accepts nil, because the lab may end a session in which it has sent no operation.
func (s *session) end() {
	if s != nil {
		s.cancel()
		close(s.operations)
	}
}

// caller has the connections of one client.
type caller struct {
	open     func(endpoint string) Handler
	handlers map[string]Handler
}

func (c caller) execute(ctx context.Context, op Operation) Answer {
	if c.handlers[op.Endpoint] == nil {
		c.handlers[op.Endpoint] = c.open(op.Endpoint)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(op.Timeout*float64(time.Second)))
	defer cancel()
	answer := c.handlers[op.Endpoint](ctx, op)
	answer["id"] = op.ID
	return answer
}

type request struct {
	Operation
	Session int64
}

func requests(in io.Reader) func(yield func(request) bool) {
	return func(yield func(request) bool) {
		lines := bufio.NewScanner(in)
		lines.Buffer(nil, 16<<20)
		for lines.Scan() {
			var r request
			must(json.Unmarshal(lines.Bytes(), &r))
			if !yield(r) {
				return
			}
		}
	}
}

// must ends the program if it cannot talk to the lab, which then shows the error.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
