package network

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
)

// request is a dial in progress. It has its own condition, because thousands of dials may wait in a long partition, or on a slow link.
type request struct {
	there, back *link
	at          time.Time // of the next try; zero before the first loss
	changed     *sync.Cond
}

func (r *request) wake() {
	r.changed.L.Lock()
	defer r.changed.L.Unlock()
	r.changed.Broadcast()
}

// connectTimeouts contains the seconds that Linux waits after each request for a connection, before it gives up (tcp_syn_retries and
// tcp_syn_linear_timeouts in Documentation/networking/ip-sysctl.rst).
var connectTimeouts = [...]time.Duration{1, 1, 1, 1, 1, 2, 4, 8, 16, 32, 64}

// Dial connects to an address such as "n2:7000". If a cut drops the request or the answer, dial tries again after a timeout.
func (h *Host) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return h.DialFrom(ctx, network, address, Place{}, 0)
}

// DialFrom is Dial with a local address, whose parts may be zero. The process has asked for the connection `late` ago.
func (h *Host) DialFrom(ctx context.Context, network, address string, from Place, late time.Duration) (net.Conn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()

	if h.Name != control.ClientSide {
		n.dials++
	}

	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: unresolved(address), Err: err}
	}
	if err := h.alive(); err != nil { // what a killed process still sends is no evidence of a cut
		return fail(err)
	}
	name, port, err := h.resolve(network, address)
	if err != nil {
		return fail(err)
	}

	there := n.link(h.Name, name)
	back := n.link(name, h.Name)
	there.dials++
	random := n.Random(h.Name, name, there.dials)

	r := &request{there: there, back: back, changed: sync.NewCond(&n.mu)}
	n.requests++
	h.requests[n.requests] = r
	defer delete(h.requests, n.requests)
	defer context.AfterFunc(ctx, r.wake)()
	if err := h.awaitPath(ctx, r, name, random); err != nil {
		return fail(err)
	}

	for arrived := (time.Time{}); !past(arrived); { // the heal of a slow link can bring the answer earlier
		question, _ := n.delay(there, random, 0)
		answer, _ := n.delay(back, random, 0)
		at := time.Now().Add(max(0, question-late) + answer)
		if arrived.IsZero() || at.Before(arrived) {
			arrived = at
			time.AfterFunc(time.Until(arrived), r.wake)
		}

		heals := there.heals + back.heals
		if err := h.await(ctx, r.changed, func() bool { return past(arrived) || there.heals+back.heals > heals }); err != nil {
			return fail(err)
		}
	}
	if err := h.alive(); err != nil {
		return fail(err)
	}

	remote := h.addressOf(name, address, port)
	l := n.hosts[name].listeners.find(remote, there.dials)
	if l == nil {
		return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}

	local := &net.TCPAddr{IP: from.IP, Port: from.Port}
	if from.everywhere() {
		local.IP = h.IP
	}
	if local.Port == 0 {
		local.Port = h.freePort()
	}
	return l.connect(h, local, remote, there, back, random), nil
}

// addressOf returns what an address that resolve has accepted stands for. The loopback host has all addresses that begin with 127.
func (h *Host) addressOf(name, address string, port int) *net.TCPAddr {
	if given, err := netip.ParseAddrPort(address); err == nil && h.IP.IsLoopback() {
		return net.TCPAddrFromAddrPort(given)
	}
	return &net.TCPAddr{IP: h.net.hosts[name].IP, Port: port}
}

// awaitPath repeats a request until no cut stops it, and the machine with this name has power. The caller holds the mutex of the network.
func (h *Host) awaitPath(ctx context.Context, r *request, name string, random *rand.Rand) (err error) {
	n := h.net
	there := r.there
	back := r.back
	if there.cuts > 0 {
		there.held++
	} else if back.cuts > 0 {
		back.held++
	}

	for try := 0; err == nil && (there.cuts+back.cuts > 0 || n.hosts[name].off); {
		switch {
		case there.drops+back.drops == 0 && !n.hosts[name].off: // a pause
			err = h.await(ctx, r.changed, func() bool { return there.cuts+back.cuts == 0 || there.drops+back.drops > 0 })
		case try == len(connectTimeouts):
			err = os.NewSyscallError("connect", syscall.ETIMEDOUT)
		default:
			r.at = time.Now().Add(connectTimeouts[try]*time.Second + time.Duration(random.Int64N(int64(n.latency))))
			timer := time.AfterFunc(time.Until(r.at), r.wake)
			err = h.await(ctx, r.changed, func() bool { return past(r.at) })
			timer.Stop()
			try++
		}
	}
	return err
}

// await waits in a dial until done returns true. The caller holds the mutex of the network.
func (h *Host) await(ctx context.Context, changed *sync.Cond, done func() bool) error {
	for !done() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := h.alive(); err != nil {
			return err
		}
		changed.Wait()
	}
	return nil
}

// wakeDials lets each dial see that a link has changed. The caller holds the mutex of the network.
func (n *Network) wakeDials() {
	for _, h := range sorted.Values(n.hosts) {
		for _, r := range sorted.Values(h.requests) {
			r.changed.Broadcast()
		}
	}
}

// unresolved is an address that only appears in errors.
type unresolved string

func (unresolved) Network() string  { return "tcp" }
func (u unresolved) String() string { return string(u) }
