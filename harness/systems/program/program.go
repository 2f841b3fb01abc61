package program

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Options configure the client program. The field Command is required.
type Options struct {
	Command []string  // the executable and its arguments
	Env     []string  // KEY=value, in addition to the environment of the lab
	Stderr  io.Writer // receives what the client writes to standard error; nil discards it
	// Functions are the functions that the client supports, such as enqueue and dequeue. By default, a client supports get,
	// put, delete and cas.
	Functions []linearizability.Kind
	// Broken is optional and should end the run. The System calls it once, if the first invalidMax operations got no valid answer.
	Broken func(error)
	// Spawn, if set, starts a process of the program instead of Command. Virtual time uses it. The name tells the processes apart, and kill
	// returns how the process has ended.
	Spawn func(name string, stderr io.Writer) (stdin io.WriteCloser, stdout io.Reader, kill func() (state string), err error)
	// KeepShared lets a process that serves all clients run until System.Close; the last client ends only its sessions. To start it again
	// for the final reads would be much of the cost of a short run.
	KeepShared bool
}

const invalidMax = 20

// System is a harness.System that executes its operations with a program. Each client of the workload runs the program in
// its own process, unless the program offers to serve all clients in one.
type System struct {
	harness.System // starts the nodes
	options        Options
	commands       atomic.Int64 // number of commands sent
	slowestStart   atomic.Int64 // the longest time from the start of a client's process to its first answer

	clients, statuses *pool

	mu         sync.Mutex
	addresses  map[string]*address // by node
	dialled    int                 // number of open clients
	workers    map[string]*worker  // the key is Operation.Client, or the endpoint for the function Status
	answered   bool                // a process has given a valid answer
	lastError  error
	invalid    int   // operations without a valid answer; counted until the first valid answer
	broke      error // with which Options.Broken was called
	ended      int   // number of times that the program ended by itself
	lastEnd    error
	undeclared []string // the first questions of the program about replies
}

// New returns a System that executes operations with a program. The System `base` starts the nodes. If the lab does not
// start the nodes, `base` is a Server.
func New(base harness.System, o Options) (*System, error) {
	if len(o.Command) == 0 {
		return nil, errors.New("program: no command was given")
	}

	if o.Stderr == nil {
		o.Stderr = io.Discard
	}
	o.Stderr = &lockedWriter{to: o.Stderr}

	s := &System{System: base, options: o, workers: map[string]*worker{}, addresses: map[string]*address{}}
	s.clients = newPool("of all", 0)
	s.statuses = newPool("of all statuses", slots-100)
	return s, nil
}

func (s *System) Kinds() []linearizability.Kind {
	if s.options.Functions == nil {
		return []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS}
	}
	return s.options.Functions
}

// Unwrap returns the system that starts the nodes: see harness.Capability.
func (s *System) Unwrap() harness.System { return s.System }

// ClientAddress returns the address for clients: see harness.ClientAddresser.
func (s *System) ClientAddress(endpoint string) string {
	if a, ok := harness.Capability[harness.ClientAddresser](s.System); ok {
		return a.ClientAddress(endpoint)
	}
	return endpoint
}

// Command parses the name of a client program: the path of an executable, or a command with arguments such as "python3
// client.py".
func Command(text string) ([]string, error) {
	if info, err := os.Stat(text); err == nil {
		switch {
		case info.IsDir():
			return nil, fmt.Errorf("%s is a directory, not a program", text)
		case info.Mode()&0o111 == 0:
			return nil, fmt.Errorf("%s is not executable; run: chmod +x %s", text, text)
		case !strings.ContainsRune(text, os.PathSeparator):
			text = "." + string(os.PathSeparator) + text // exec looks for a bare name in PATH only
		}
		return []string{text}, nil
	}

	words := strings.Fields(text)
	if len(words) == 0 {
		return nil, errors.New("no program was given")
	}
	if _, err := exec.LookPath(words[0]); err != nil {
		return nil, fmt.Errorf("%s does not exist", words[0])
	}
	return words, nil
}

// Dial returns a client for one node. The process of the client starts with its first operation.
func (s *System) Dial(node string, lookup func(context.Context) (string, error)) (harness.Client, error) {
	endpoint := func(ctx context.Context) (string, error) {
		address, err := lookup(ctx)
		return s.ClientAddress(address), err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.dialled++
	a := s.addresses[node]
	if a == nil {
		a = &address{known: make(chan struct{})}
		s.addresses[node] = a
	}

	a.mu.Lock()
	a.lookup = endpoint // a later cluster of the same test has other endpoints
	a.mu.Unlock()
	return &client{system: s, node: node, endpoint: endpoint}, nil
}

// Close ends every process of the program. The processes also end when the last client is closed.
func (s *System) Close() {
	s.endWorkers()
	s.clients.closeIfIdle()
	s.statuses.closeIfIdle()
}

// endWorkers ends the process or the session of each worker.
func (s *System) endWorkers() {
	s.mu.Lock()
	workers := s.workers
	s.workers = map[string]*worker{}
	s.mu.Unlock()

	var ending sync.WaitGroup
	for _, w := range workers {
		ending.Go(func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			if w.process != nil {
				w.process.end(endTimeout)
				w.process = nil
			}
		})
	}
	ending.Wait()
}

// Err returns nil if the program has given a valid answer before any call of Options.Broken, and otherwise an error that describes the last
// failure. An error of the system that starts the nodes comes first.
func (s *System) Err() error {
	if base, ok := harness.Capability[interface{ Err() error }](s.System); ok {
		if err := base.Err(); err != nil {
			return err
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broke != nil && s.answered { // too late, because Broken has ended the run
		return fmt.Errorf("the client program gave no valid answer to its first %d operations: %v; if it starts slowly, use fewer --clients",
			invalidMax, s.broke)
	}
	if len(s.undeclared) > 0 {
		return control.Question{Why: "the client program got replies that its settings don't cover; " + strings.Join(s.undeclared, " · ")}
	}
	if s.answered || s.lastError == nil {
		return nil
	}
	return fmt.Errorf("the client program does not work: %w; try it with %s client-test", s.lastError, ownname.Command())
}

// Ended returns how often the program ended by itself, and the error of the last time.
func (s *System) Ended() (times int, last error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended, s.lastEnd
}

func (s *System) noteEnd(err error) {
	if errors.Is(err, errEnded) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ended++
		s.lastEnd = err
	}
}

const questionsMax = 10

// noteUndeclared notes an error with which the program says that it cannot tell what a reply means. The run then cannot pass.
func (s *System) noteUndeclared(text string) {
	if question, isUndeclared := strings.CutPrefix(text, "undeclared: "); isUndeclared {
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.undeclared) < questionsMax {
			s.undeclared = sets.Union(s.undeclared, []string{question})
		}
	}
}

func (s *System) note(err error) {
	s.noteEnd(err)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.answered = s.answered || err == nil
	s.lastError = err
	if s.answered || errors.Is(err, errStarting) {
		return
	}

	s.invalid++
	if s.invalid == invalidMax && s.options.Broken != nil {
		s.broke = err
		s.options.Broken(err)
	}
}

// turn is a lock for which a goroutine can wait in virtual time. A wait for a sync.Mutex stops that clock.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

func (t turn) TryLock() bool {
	select {
	case t <- struct{}{}:
		return true
	default:
		return false
	}
}

type worker struct {
	mu       turn // held during an operation
	name     string
	pool     *pool // nil if the worker never shares a process
	slot     slot
	process  *process      // nil while the program does not run
	starting time.Duration // the time that a new process may need to answer; the first valid answer shortens it
	answered bool          // a process has given a valid answer
	replaced int           // number of processes replaced since the last successful operation
	// asked numbers the requests for the status. With one counter for all nodes, two requests at the same virtual time would get their
	// numbers by chance, and a seed would not repeat the run.
	asked int64
}

// start starts the program. The program may start more slowly than before, for example because the machine is busy. Therefore each
// replacement without a successful operation gets twice the time of the one before.
func (w *worker) start(o Options) (err error) {
	starting := min(w.starting<<min(w.replaced, 5), startTimeout)
	w.process = nil
	if w.pool != nil {
		w.process, err = w.pool.session(o, w.slot, starting)
	}
	if w.process == nil && err == nil {
		w.process, err = start(o, w.name, starting)
	}
	if err == nil {
		w.process.first = !w.answered
	}
	return err
}

// worker returns the worker with a name. A new one belongs to the pool p, which may be nil.
func (s *System) worker(name string, p *pool) *worker {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.workers[name] == nil {
		s.workers[name] = &worker{mu: make(turn, 1), name: name, starting: startTimeout, pool: p, slot: noSlot}
		if p != nil && s.options.Spawn != nil {
			s.workers[name].slot = p.nextSlot()
		}
	}
	return s.workers[name]
}

type client struct {
	system   *System
	node     string
	endpoint func(context.Context) (string, error)
	closed   sync.Once
}

// Close ends all processes if no other client is open.
func (c *client) Close() error {
	c.closed.Do(func() {
		c.system.mu.Lock()
		c.system.dialled--
		last := c.system.dialled == 0
		c.system.mu.Unlock()
		if last && c.system.options.KeepShared {
			c.system.endWorkers()
		} else if last {
			c.system.Close()
		}
	})
	return nil
}

// Do sends the operation to the program and waits for the answer. If the program gives no valid answer to a write, the
// outcome is Unknown, and the program is started again.
func (c *client) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	endpoint, err := c.endpoint(ctx)
	if err != nil {
		return linearizability.Result{Outcome: linearizability.Failed, Error: err.Error()}
	}

	endpoints := c.system.running(ctx, c.node)
	endpoints[c.node] = endpoint
	w := c.system.worker(strconv.Itoa(op.Client), c.system.clients)
	w.mu.Lock()
	defer w.mu.Unlock()

	result, err := w.do(ctx, c.system.options, op, server{node: c.node, endpoint: endpoint, endpoints: endpoints})
	if err == nil && int64(w.process.took) > c.system.slowestStart.Load() {
		c.system.slowestStart.Store(int64(w.process.took))
	}
	c.system.note(err)
	c.system.noteUndeclared(result.Error)
	return result
}

// do executes one operation. If the program gives no valid answer, do returns an error and a result. The
// outcome of that result is Failed or Unknown.
func (w *worker) do(ctx context.Context, o Options, op linearizability.Operation, to server) (result linearizability.Result, err error) {
	result.Outcome = linearizability.Failed
	without := linearizability.NothingSent + ": " // the program has not received the operation yet
	defer func() {
		if err != nil {
			result.Error = without + err.Error()
		}
	}()

	if w.pool != nil {
		err = w.pool.awaitOffer(ctx, w)
		if err != nil {
			result.Starting = true
			return result, err
		}
		defer func() {
			if !errors.Is(err, errStarting) {
				w.pool.endWait()
			}
		}()
	}

	if w.process == nil {
		if err = w.start(o); err != nil {
			return result, err
		}
	}

	err = w.process.awaitStarted(ctx)
	var answer string
	if err == nil {
		without = ""
		if op.Kind != linearizability.Get { // a get without an answer stays Failed, because it changes nothing
			result.Outcome = linearizability.Unknown
		}
		answer, err = w.process.exchange(ctx, request(ctx, op, to))
	}

	var valid linearizability.Result
	if err == nil {
		valid, err = parse(answer, op, to)
	}
	if err == nil {
		w.starting = min(w.starting, 2*w.process.took+time.Second)
		w.answered = true
		if valid.Outcome == linearizability.OK {
			w.replaced = 0
		}
		if w.pool != nil {
			w.process = w.pool.accept(w.process, answer, w.slot)
		}
		return valid, nil
	}

	if errors.Is(err, errStarting) {
		// If the server hangs, the lab replaces the process repeatedly. Only the first replacement counts as starting, because the
		// availability check ignores the time of such operations.
		result.Starting = w.replaced <= 1
		return result, err
	}

	w.process.end(0)
	// Start the program now, so that the next operation need not wait. If the start fails, the next operation tries again.
	_ = w.start(o)
	w.replaced++
	return result, err
}

// lockedWriter lets several processes write to one file.
type lockedWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *lockedWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(b)
}

// Server is a harness.System whose nodes were started by another program, such as docker compose. The lab knows only their
// addresses. The clients of a Server must be programs: see New.
type Server struct{ Title string }

func (s Server) Name() string { return s.Title }

func (Server) Spec(harness.Node, []harness.Node) harness.Spec { return harness.Spec{} }

func (s Server) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return nil, fmt.Errorf("%w: %s has no client; set one with --client", harness.ErrUnsupported, s.Title)
}

// Ready returns nil if the port accepts a connection and keeps it. Docker itself accepts connections to a published port,
// and closes them at once if nothing listens in the container.
func (Server) Ready(ctx context.Context, endpoint string) error {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return fmt.Errorf("%w (--port selects another port)", err)
	}
	defer conn.Close()

	if err := conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
		return err
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("nothing listens at %s (--port selects another port): %w", endpoint, err)
	}
	return nil
}
