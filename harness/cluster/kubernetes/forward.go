package kubernetes

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/harness/cluster/proxy"
	"raftlab/internal/harness/control"
)

// forward forwards the connections of clients to a port of a pod. Clients connect to this process, which forwards their data to
// `kubectl port-forward`.
//
// `kubectl port-forward` can keep its port open without forwarding anything. After one failed connection, it waits until all
// other connections have ended, and new connections get no reply. The lab therefore ends a kubectl process that reports an
// error or stays silent. The next call of the method address starts a new kubectl process.
type forward struct {
	kubectl   kubectl
	pod       string
	container string
	port      int
	clients   *proxy.Network
	running   sync.WaitGroup

	mu       sync.Mutex
	local    string      // address for clients; empty before the first call of the method address
	current  *forwarding // the latest kubectl process; nil before the first call of the method address
	openings []*opening
	closed   bool
	checks   context.Context // canceled by the method close; nil before the first call of the method address
	stop     context.CancelFunc
}

// opening is an attempt to open the port to a pod. If kubectl fails and the lab starts it again within openWithin, the same
// attempt continues. After a longer pause, a new attempt begins, because no client needed the port during the pause.
type opening struct {
	began, ended time.Time // ended is zero while kubectl tries to open the port
	causes       []cause   // results of the method explain, earliest first
}

// cause is a reason why a port stayed closed. It applies until the next cause begins.
type cause struct {
	since time.Time
	lab   bool // true: kubectl or the API server kept the port closed; false: the machine of the pod did not answer
}

// forwarding is a process of `kubectl port-forward`.
type forwarding struct {
	stream  *stream
	network string // see pod.network
	began   time.Time
	opening *opening
	opened  chan struct{} // closed when address or failed is set
	ended   chan struct{}
	address string
	failed  error

	mu      sync.Mutex
	waiting time.Time // time of the first request since the last reply; zero if there was no such request
}

const (
	// retryAfter is the shortest time between two starts of kubectl for one pod. Without this limit, clients of a pod
	// that refuses connections would start kubectl again and again.
	retryAfter = 500 * time.Millisecond
	// replyWithin is the timeout of a reply through kubectl. After this time, forward ends the kubectl process.
	replyWithin = 3 * time.Second
	// openWithin is the longest time that kubectl normally needs to open a port. It takes longer if the machine is
	// overloaded, or if the API server does not answer.
	openWithin = 3 * time.Second
	// checkTimeout limits the requests that find out why a port does not open.
	checkTimeout = 10 * time.Second
)

// address returns the local address for clients, and starts `kubectl port-forward` if necessary. If ctx ends first, `kubectl port-forward`
// keeps running, so that a later call can use it.
func (f *forward) address(ctx context.Context, p pod) (string, error) {
	current, err := f.open(p.network())
	if err != nil {
		return "", fmt.Errorf("kubernetes: open the port to %s: %w", f.pod, err)
	}
	select {
	case <-current.opened:
		return f.local, current.failed
	case <-ctx.Done():
		return "", fmt.Errorf("kubernetes: open the port to %s: %w", f.pod, context.Cause(ctx))
	}
}

func (f *forward) open(network string) (current *forwarding, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil, errors.New("the cluster is closed")
	}

	if f.local == "" {
		if f.local, err = f.clients.Listen(f.serve); err != nil {
			return nil, err
		}
		f.checks, f.stop = context.WithCancel(context.Background())
	}

	if f.current != nil && f.current.network == network {
		select {
		case <-f.current.ended:
			if time.Since(f.current.began) < retryAfter {
				return nil, errors.Join(errors.New("kubectl port-forward has ended"), f.current.failed)
			}
		default:
			return f.current, nil
		}
	}
	if f.current != nil {
		f.current.stream.Close() // this kubectl process may still forward to the old pod
	}

	s, err := f.kubectl.stream("port-forward", "--address", "127.0.0.1", "pod/"+f.pod, fmt.Sprintf(":%d", f.port))
	if err != nil {
		return nil, err
	}
	s.logged = func(line string) {
		// After "error copying", kubectl still forwards all other connections.
		if strings.HasPrefix(line, "E") && !strings.Contains(line, "error copying") {
			s.Close()
		}
	}

	current = &forwarding{stream: s, network: network, began: time.Now(), opened: make(chan struct{}), ended: make(chan struct{})}
	retries := f.current != nil && f.current.network == network && f.current.failed != nil
	if retries && time.Since(f.current.opening.ended) < openWithin {
		current.opening = f.current.opening
		current.opening.ended = time.Time{}
	} else {
		current.opening = &opening{began: current.began}
		f.openings = append(f.openings, current.opening)
	}

	f.current = current
	f.running.Go(func() { f.follow(current) })
	f.running.Go(func() { f.explain(current) })
	return current, nil
}

// explain finds out why a port has not opened within openWithin. If the machine of the pod does not answer, explain ends
// kubectl, because kubectl could still wait after the machine has restarted.
func (f *forward) explain(current *forwarding) {
	select {
	case <-current.opened:
		return
	case <-time.After(openWithin - time.Since(current.opening.began)):
	}

	ctx, cancel := context.WithTimeout(f.checks, checkTimeout)
	defer cancel()
	var known, reached error
	var requests sync.WaitGroup
	requests.Go(func() {
		_, known = f.kubectl.run(ctx, nil, "get", "pod", f.pod, "--ignore-not-found", "--output", "name")
	})
	requests.Go(func() { reached = f.kubectl.askKubelet(ctx, f.pod, f.container) })
	requests.Wait()
	if f.checks.Err() != nil {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	lab := known != nil || reached == nil
	if o := current.opening; len(o.causes) == 0 {
		o.causes = []cause{{o.began, lab}}
	} else if o.causes[len(o.causes)-1].lab != lab {
		o.causes = append(o.causes, cause{time.Now(), lab})
	}

	if lab {
		return
	}
	select {
	case <-current.opened:
	default:
		current.stream.Close()
	}
}

// follow reads the address from the first line, such as: Forwarding from 127.0.0.1:41234 -> 8000.
func (f *forward) follow(current *forwarding) {
	defer close(current.ended)
	var stderr strings.Builder
	stdout, write := io.Pipe()
	go func() { write.CloseWithError(errors.Join(current.stream.Copy(write, &stderr), io.EOF)) }()
	lines := bufio.NewScanner(stdout)
	for lines.Scan() { // after the first line, kubectl prints a line for each connection
		if words := strings.Fields(lines.Text()); current.address == "" && len(words) > 2 && words[0] == "Forwarding" {
			current.address = words[2]
			f.attempted(current)
		}
	}
	if current.address == "" {
		current.failed = fmt.Errorf("kubernetes: port-forward: %w: %s", lines.Err(), strings.TrimSpace(stderr.String()))
		f.attempted(current)
	}
}

// attempted records that a kubectl process has opened its port, or has failed.
func (f *forward) attempted(current *forwarding) {
	f.mu.Lock()
	defer f.mu.Unlock()
	current.opening.ended = time.Now()
	close(current.opened)
}

func (f *forward) serve(client *net.TCPConn) {
	f.mu.Lock()
	current := f.current
	f.mu.Unlock()
	<-current.opened
	conn, err := net.Dial("tcp", current.address)
	if err != nil {
		return
	}
	defer conn.Close()
	var requests sync.WaitGroup
	requests.Go(func() {
		io.Copy(conn, noted{client, current.request})
		conn.(*net.TCPConn).CloseWrite()
	})
	io.Copy(client, noted{conn, current.reply})
	client.Close()
	requests.Wait()
}

type noted struct {
	io.Reader
	note func()
}

func (n noted) Read(b []byte) (int, error) {
	read, err := n.Reader.Read(b)
	if read > 0 {
		n.note()
	}
	return read, err
}

// request is called when a client has sent data. It ends kubectl if kubectl has returned no reply for more than replyWithin.
// The cause may also be a silent node, which the lab cannot distinguish from a broken kubectl.
func (f *forwarding) request() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.waiting.IsZero() {
		f.waiting = time.Now()
	} else if time.Since(f.waiting) > replyWithin {
		f.stream.Close()
	}
}

func (f *forwarding) reply() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waiting = time.Time{}
}

func (f *forward) close() {
	f.mu.Lock()
	f.closed = true
	if f.current != nil {
		f.stop()
		f.current.stream.Close()
	}
	f.mu.Unlock()
	f.running.Wait()
}

// directWithin is the timeout of a connection to a pod without kubectl. If this machine can reach the pod, the connection opens
// much faster.
const directWithin = 500 * time.Millisecond

// unusedPort is a port on which no pod listens.
const unusedPort = 1

// reachable reports whether this machine can connect to a pod without kubectl. If even unusedPort accepts the connection, a
// proxy in the network answers instead of the pod.
func (c *Cluster) reachable() bool {
	for _, n := range c.all() {
		if p := c.watch.pod(n.name); len(p.addresses()) > 0 && accepts(p, n.port) && !accepts(p, unusedPort) {
			return true
		}
	}
	return false
}

func accepts(p pod, port int) bool {
	conn, err := net.DialTimeout("tcp", netip.AddrPortFrom(p.addresses()[0], uint16(port)).String(), directWithin)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// Interruptions returns the intervals in which kubectl or the API server kept the port to a pod closed. It leaves out ports
// that opened within openWithin, and the time in which the machine of the pod did not answer. The times in the result are
// relative to `began`.
func (c *Cluster) Interruptions(began time.Time) (long []control.Interval) {
	for _, n := range c.all() {
		n.forward.mu.Lock()
		for _, o := range n.forward.openings {
			ended := o.ended
			if ended.IsZero() {
				ended = time.Now()
			}
			for _, cause := range slices.Backward(o.causes) {
				if !cause.since.Before(ended) {
					continue // the method explain found this cause only after the port had opened
				}
				if cause.lab {
					long = append(long, control.Interval{From: cause.since.Sub(began), To: ended.Sub(began)})
				}
				ended = cause.since
			}
		}
		n.forward.mu.Unlock()
	}
	return long
}

// clientAddress returns the address for clients inside the cluster.
func (n *node) clientAddress(p pod) string {
	return netip.AddrPortFrom(p.addresses()[0], uint16(n.port)).String()
}
