package process

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// pair is an open connection from n1 to n2 through the relay.
type pair struct {
	relay  *relay
	proxy  string // address of n1's proxy
	n1, n2 *net.TCPConn
	accept <-chan *net.TCPConn
	target string
}

func newPair(t *testing.T) *pair {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	accepted := make(chan *net.TCPConn, 10)
	go func() {
		defer close(accepted)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			accepted <- conn.(*net.TCPConn)
		}
	}()
	r, proxy := relayOf(t, "127.0.0.1:1", l.Addr().String())
	t.Cleanup(func() {
		r.Close()
		l.Close()
		for conn := range accepted {
			conn.Close()
		}
	})
	p := &pair{relay: r, proxy: proxy, accept: accepted, target: l.Addr().String()}
	p.n1 = p.dial(t)
	p.await200(t, p.n1, 10*time.Second)
	p.n2 = <-accepted
	t.Cleanup(func() { p.n1.Close(); p.n2.Close() })
	return p
}

// relayOf returns a relay for n1 and n2 at these addresses, and the address of n1's proxy.
func relayOf(t *testing.T, n1, n2 string) (*relay, string) {
	t.Helper()
	r := newRelay()
	proxy, err := r.add("n1", n1, 0)
	if err == nil {
		_, err = r.add("n2", n2, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r, proxy
}

// dial sends a CONNECT request to the relay, without waiting for the answer.
func (p *pair) dial(t *testing.T) *net.TCPConn {
	t.Helper()
	conn, err := net.Dial("tcp", p.proxy)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n\r\n", p.target, p.target)
	return conn.(*net.TCPConn)
}

func (p *pair) await200(t *testing.T, conn net.Conn, d time.Duration) {
	t.Helper()
	conn.SetReadDeadline(time.Now().Add(d))
	defer conn.SetReadDeadline(time.Time{})
	resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodConnect})
	if err != nil || resp.StatusCode != 200 {
		t.Fatalf("the relay answered CONNECT with %v and the error %v; want status 200", resp, err)
	}
}

func (p *pair) cut(t *testing.T, links ...control.Link) control.Cut {
	t.Helper()
	c, err := p.relay.Cut(t.Context(), links)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func withheld(c control.Cut, link control.Link) uint64 {
	dropped, _ := c.Dropped(context.Background())
	return dropped[link]
}

func receives(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	conn.SetReadDeadline(time.Now().Add(10 * time.Second))
	got := make([]byte, len(want))
	if n, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Fatalf("received %q, want %q: %v", got[:n], want, err)
	}
}

func silent(t *testing.T, conn net.Conn) {
	t.Helper()
	conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if n, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a read at the end of a cut link returned %d bytes and the error %v, want a timeout", n, err)
	}
}

func send(t *testing.T, conn net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
}

var (
	there = control.Link{From: "n1", To: "n2"}
	back  = control.Link{From: "n2", To: "n1"}
)

// A cut of one direction holds back and counts the data of this direction. After the heal, the data arrives in order.
func TestAOneWayCutHoldsBackOneDirection(t *testing.T) {
	p := newPair(t)
	send(t, p.n1, "before ")
	receives(t, p.n2, "before ")
	cut := p.cut(t, there)
	send(t, p.n1, "during ")
	silent(t, p.n2)
	send(t, p.n2, "other way")
	receives(t, p.n1, "other way")
	if !eventually(func() bool { return withheld(cut, there) > 0 }) {
		t.Fatal("the cut counted no chunk of data that it held back, want at least one")
	}
	p.relay.Restore(t.Context())
	send(t, p.n1, "after")
	receives(t, p.n2, "during after")
}

// A link in two cuts opens when both cuts are healed. Each cut counts only the data that was held back after this cut
// began.
func TestALinkInTwoCutsIsOpenWhenBothAreHealed(t *testing.T) {
	p := newPair(t)
	first := p.cut(t, there)
	send(t, p.n1, "one ")
	if !eventually(func() bool { return withheld(first, there) == 1 }) {
		t.Fatal("the first cut did not count the chunk that it held back")
	}
	second := p.cut(t, there, back)
	if n := withheld(second, there); n != 0 {
		t.Errorf("the second cut counts %d chunks, want 0, because no data was sent since it began", n)
	}
	first.Heal(t.Context())
	first.Heal(t.Context()) // this second call must not open the link, because the second cut still contains it
	send(t, p.n1, "two")
	silent(t, p.n2)
	if dropped, _ := first.Dropped(t.Context()); len(dropped) != 0 {
		t.Errorf("after Heal, Dropped of the first cut returned %v, want no links", dropped)
	}
	if !eventually(func() bool { return withheld(second, there) == 1 }) {
		t.Fatalf("the second cut counted %d chunks, want 1", withheld(second, there))
	}
	second.Heal(t.Context())
	receives(t, p.n2, "one two")
}

// Delayed data arrives in order, and the delay is measured. To simulate a lost packet, the relay delays a chunk for as long as
// TCP needs to send the packet again.
func TestAShapedLinkIsSlowAndCountsTheDelay(t *testing.T) {
	p := newPair(t)
	for name, shape := range map[string]control.Shape{
		"delay": {Delay: 100 * time.Millisecond}, "loss": {Loss: 1e-9, Delay: 100 * time.Millisecond}, "rate": {Rate: 50},
	} {
		s, err := p.relay.Shape(t.Context(), []control.Link{there, there}, shape)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		send(t, p.n1, "slow ")
		receives(t, p.n2, "slow ")
		if took := time.Since(began); took < 95*time.Millisecond {
			t.Errorf("with the shape %s, 5 bytes arrived after only %v, want at least 95 ms", name, took)
		}
		send(t, p.n2, "other way")
		receives(t, p.n1, "other way")
		passed, err := s.Passed(t.Context())
		if got := passed[there]; err != nil || len(passed) != 1 || got.Packets != 1 || got.Bytes != 5 || got.Released != 1 || got.Held < 95*time.Millisecond {
			t.Errorf("with the shape %s, Passed returned %+v and the error %v; want one link with 1 chunk of 5 bytes, delayed by at least 95 ms", name, passed, err)
		}
		s.Heal(t.Context())
		s.Heal(t.Context())
		send(t, p.n1, "fast")
		receives(t, p.n2, "fast")
		if left, _ := s.Passed(t.Context()); len(left) != 0 {
			t.Errorf("%s: after the heal, these links are still shaped: %v", name, left)
		}
	}
	lossy, err := p.relay.Shape(t.Context(), []control.Link{there}, control.Shape{Loss: 0.99})
	if err != nil {
		t.Fatal(err)
	}
	if !eventually(func() bool {
		send(t, p.n1, "lost") // repeated, because the relay forwards 1 % of the chunks without a loss
		passed, _ := lossy.Passed(t.Context())
		return passed[there].Lost > 0
	}) {
		t.Error("no chunk was counted as lost, although the link has packet loss")
	}
	for _, shape := range []control.Shape{{Reorder: 0.5}, {Duplicate: 0.5}} {
		if _, err := p.relay.Shape(t.Context(), []control.Link{there}, shape); !errors.Is(err, harness.ErrUnsupported) {
			t.Errorf("Shape(%+v) returned %v, want ErrUnsupported", shape, err)
		}
	}
}

// A limit of 50 bytes per second delays 5000 bytes by 100 s. The shape that stays delays them by 100 ms.
func TestDataPassesAtOnceWhenItsRateLimitIsHealed(t *testing.T) {
	p := newPair(t)
	var slow control.Shaping
	for _, shape := range []control.Shape{{Delay: 100 * time.Millisecond}, {Rate: 50}} {
		var err error
		if slow, err = p.relay.Shape(t.Context(), []control.Link{there}, shape); err != nil {
			t.Fatal(err)
		}
	}
	text := strings.Repeat("x", 5000)
	began := time.Now()
	send(t, p.n1, text)
	if !eventually(func() bool { passed, _ := slow.Passed(t.Context()); return passed[there].Bytes == 5000 }) {
		t.Fatal("the relay did not read the data")
	}
	silent(t, p.n2)
	slow.Heal(t.Context())
	receives(t, p.n2, text)
	if took := time.Since(began); took < 95*time.Millisecond {
		t.Errorf("the data arrived after %v, want at least 95 ms, because the other shape was not healed", took)
	}
}

// The kernel closes the connections of a dead process. During a cut, other nodes must not notice that a connection was
// closed.
func TestACutHoldsBackTheEndOfAStream(t *testing.T) {
	p := newPair(t)
	p.cut(t, back, there)
	p.n2.SetLinger(0)
	p.n2.Close()
	silent(t, p.n1)
	p.relay.Restore(t.Context())
	p.n1.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := p.n1.Read(make([]byte, 1)); err == nil {
		t.Fatal("n1 did not receive the end of n2's stream after the restore")
	}
}

// A write that is blocked by a full receive window must not continue during the cut.
func TestCutStopsAWriteToAReceiverThatDoesNotRead(t *testing.T) {
	p := newPair(t)
	var total int64
	for buffer := make([]byte, 1<<20); ; { // until every buffer on the way is full
		p.n1.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		n, err := p.n1.Write(buffer)
		total += int64(n)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
		if err != nil && total > 0 { // if nothing was written, the deadline had passed before the write began
			break
		}
	}
	p.cut(t, there)
	// n2 receives only the data that its kernel had before the cut. No more data arrives until Restore heals the cut.
	var got int64
	buffer := make([]byte, 1<<20)
	for give := time.Now().Add(10 * time.Second); ; {
		p.n2.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		n, err := p.n2.Read(buffer)
		got += int64(n)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
		if err != nil && (got > 0 || time.Now().After(give)) {
			break
		}
	}
	if got == 0 || got >= total {
		t.Fatalf("during the cut, n2 received %d of %d bytes; want more than 0, but not all", got, total)
	}
	p.relay.Restore(t.Context())
	p.n1.CloseWrite()
	p.n2.SetReadDeadline(time.Now().Add(time.Minute))
	rest, err := io.Copy(io.Discard, p.n2)
	if err != nil || got+rest != total {
		t.Fatalf("n2 received %d bytes during the cut and %d after it; want %d bytes in total (error %v)", got, rest, total, err)
	}
}

// A TCP handshake needs both directions of a link.
func TestNewConnectionsWaitWhileEitherDirectionIsCut(t *testing.T) {
	for _, link := range []control.Link{there, back} {
		t.Run(link.From+" to "+link.To, func(t *testing.T) {
			p := newPair(t)
			cut := p.cut(t, link)
			patient, impatient := p.dial(t), p.dial(t)
			silent(t, patient)
			impatient.CloseWrite()
			impatient.SetReadDeadline(time.Now().Add(10 * time.Second))
			if _, err := impatient.Read(make([]byte, 1)); err != io.EOF { // io.EOF: the relay has closed the connection
				t.Fatalf("the relay did not close the connection of the client that gave up: %v", err)
			}
			if !eventually(func() bool { return withheld(cut, link) == 2 }) {
				t.Fatalf("the cut counted %d connections, want 2", withheld(cut, link))
			}
			p.relay.Restore(t.Context())
			p.await200(t, patient, 10*time.Second)
			(<-p.accept).Close()
			select {
			case conn := <-p.accept:
				t.Fatalf("the relay opened a connection to n2 for a client that had given up: %s", conn.RemoteAddr())
			default:
			}
		})
	}
}

func TestTheRelayConnectsOnlyToNodes(t *testing.T) {
	p := newPair(t)
	conn, err := net.Dial("tcp", p.proxy)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "CONNECT 192.0.2.1:80 HTTP/1.1\r\nHost: 192.0.2.1:80\r\n\r\n")
	resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodConnect})
	if err != nil || resp.StatusCode != http.StatusForbidden {
		t.Fatalf("for an address that belongs to no node, the relay answered CONNECT with %v and the error %v; want status 403", resp, err)
	}
}

func TestTheRelayRefusesConnectionsToADeadNodeAtOnce(t *testing.T) {
	r, proxy := relayOf(t, "127.0.0.1:1", "127.0.0.1:2")
	defer r.Close()
	p := &pair{relay: r, proxy: proxy, target: "127.0.0.1:2"}
	resp, err := http.ReadResponse(bufio.NewReader(p.dial(t)), &http.Request{Method: http.MethodConnect})
	if err != nil || resp.StatusCode != http.StatusBadGateway {
		t.Fatalf("for a dead node, the relay answered CONNECT with %v and the error %v; want status 502", resp, err)
	}
}

// Go's net/http never uses a proxy for a loopback address, so a node must be able to use the name of another node.
func TestTheRelayAlsoAcceptsNamesOfNodes(t *testing.T) {
	p := newPair(t)
	_, port, _ := net.SplitHostPort(p.target)
	p.target = net.JoinHostPort("n2", port)
	byName := p.dial(t)
	p.await200(t, byName, 10*time.Second)
	other := <-p.accept
	defer other.Close()
	send(t, byName, "hello")
	receives(t, other, "hello")
	p.cut(t, control.Link{From: "n1", To: "n2"})
	send(t, byName, "late")
	silent(t, other)
}

func TestTheRelayBreaksOnlyTheConnectionsOfALinkWithThisFault(t *testing.T) {
	link := control.Link{From: "n1", To: "n2"}
	for _, c := range []struct {
		shape control.Shape
		want  string // what n2 receives
	}{{control.Shape{Reset: 1}, ""}, {control.Shape{EndAfter: 4}, "0123"}} {
		p := newPair(t)
		broken, err := p.relay.Shape(t.Context(), []control.Link{link}, c.shape)
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(p.n2, "hello")
		receives(t, p.n1, "hello") // the other direction works
		io.WriteString(p.n1, "0123456789")
		for _, conn := range []net.Conn{p.n1, p.n2} {
			conn.SetReadDeadline(time.Now().Add(time.Minute))
		}
		got, err := io.ReadAll(p.n2)
		if ends := c.shape.EndAfter > 0; string(got) != c.want || ends != (err == nil) || !ends && !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%+v: n2 received %q with the error %v, want %q and the end of the stream or ECONNRESET", c.shape, got, err, c.want)
		}
		if _, err := p.n1.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%+v: n1 got the error %v, want ECONNRESET", c.shape, err)
		}
		if passed, err := broken.Passed(t.Context()); err != nil || passed[link].Reset+passed[link].Ended != 1 {
			t.Errorf("%+v: the link has the counters %+v (error %v), want one broken connection", c.shape, passed[link], err)
		}
	}
}
