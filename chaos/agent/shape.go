//go:build linux

package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/rules"
)

// Shape contains the options of `agent shape`. Delayed packets keep their order. Reordered packets are sent without a delay, so they
// overtake the waiting packets.
type Shape struct {
	Number    int          // number of the nftables table and of the netfilter queue
	Drops     []rules.Drop // the peers and directions to which the other options apply; an unspecified address stands for all other peers
	Except    []netip.Addr // addresses that are never "other peers"
	Loss      float64      // fraction of packets to drop, from 0 to 1
	Reorder   float64      // fraction of packets that overtake others, from 0 to 1
	Duplicate float64      // fraction of packets to send twice, from 0 to 1; applies only to outgoing IPv4 packets
	Delay     time.Duration
	Jitter    time.Duration // added to or subtracted from the delay at random
	Grow      time.Duration // time in which the delay rises from zero to its full length
	Age       time.Duration // part of Grow that has passed before the start
	Hold      bool          // packets wait until the end of stdin
	Rate      uint64        // bytes per second in each direction; 0 means no limit
	Reset     float64       // fraction of packets with data that reset their TCP connection, from 0 to 1
	EndAfter  uint64        // bytes of data in one direction after which a TCP connection ends; 0 means no limit
	Port      uint          // the options apply only to packets from or to this port; 0 means all ports
	resolver                // if it has names, the options apply only to answers of name servers
}

// Passed has the counters for the packets of one peer and direction.
type Passed struct {
	rules.Drop
	Packets    uint64        `json:"packets"` // packets that entered the queue
	Bytes      uint64        `json:"bytes"`
	Overflowed uint64        `json:"overflowed"` // packets that were lost because they did not fit in the queue
	Lost       uint64        `json:"lost"`
	Reordered  uint64        `json:"reordered"`
	Duplicated uint64        `json:"duplicated"`
	Released   uint64        `json:"released"`
	Held       time.Duration `json:"held_ns"` // total measured delay of all released packets, if the options delay packets
	Longest    time.Duration `json:"longest"` // longest of these delays, in nanoseconds
	Reset      uint64        `json:"reset"`   // connections that were reset
	Ended      uint64        `json:"ended"`   // connections that ended after EndAfter bytes
	Changed    uint64        `json:"changed"` // answers of name servers that the shaper has changed
}

// shaper delays packets in user space, so it also works on kernels without netem. When stdin is closed, `agent shape` removes its
// rules and exits. If the lab is killed, the kernel closes stdin.
type shaper struct {
	Shape
	queue *packetQueue
	began time.Time
	ended chan struct{} // closed at the end of stdin

	mu     sync.Mutex
	broken breaker
	passed []Passed
	lanes  []lane
	lastID uint32 // number of the previous packet in the queue of the kernel
	over   bool   // true after the end of stdin: packets pass without delay

	probed  bool // takeProbe has changed a datagram
	resends bool // the kernel drops changed packets, so the shaper sends new ones in their place
}

// lane contains the waiting packets of one peer and direction, in the order of their arrival.
type lane struct {
	waiting chan held
	held    int       // number of packets that have not been released
	free    time.Time // end of the previous packet's transmission at the limited rate; zero without a limit
	last    time.Time // planned release of the previous packet; the next packet must not leave earlier
}

// held is a waiting packet.
type held struct {
	id     uint32    // number of the packet in the queue of the kernel
	came   time.Time // arrival in the queue
	leaves time.Time // planned time of the release
	copied []byte    // the duplicate to send, or nil
	sent   []byte    // the packet that the receiver gets instead, or nil
}

const (
	laneMax           = 1 << 14 // maximum number of waiting packets in a lane; the shaper drops further packets
	shaperQueueLength = 1 << 20 // of all lanes
	// copyMark marks duplicates and resets, so that the shaper does not process them again.
	copyMark = 0x7261
)

// runShape prints "ready" when its rules are active. Then it answers each line of stdin with the counters.
func runShape(s Shape, stdin io.Reader, stdout io.Writer) (err error) {
	sh := &shaper{Shape: s, began: time.Now().Add(-s.Age), ended: make(chan struct{}),
		passed: make([]Passed, len(s.Drops)), lanes: make([]lane, len(s.Drops))}
	answer := func(packet []byte) { sh.queue.inject(packet) } // after a lost reset, the sender repeats its data and gets another one
	sh.broken = breaker{reset: s.Reset, endAfter: s.EndAfter, answer: answer, streams: map[[2]netip.AddrPort]*stream{}}

	if sh.queue, err = openQueue(uint16(s.Number), shaperQueueLength, 0); err != nil {
		return err
	}
	defer sh.queue.close()
	if s.Duplicate > 0 || s.Reset > 0 || s.EndAfter > 0 {
		if err := sh.queue.enableInjection(copyMark); err != nil {
			return err
		}
	}

	var lanes sync.WaitGroup
	for i, d := range s.Drops {
		sh.passed[i].Drop = d
		sh.lanes[i].waiting = make(chan held, laneMax)
		lanes.Go(func() { sh.release(i) })
	}
	go sh.queue.receive(sh.take) // after an error, the counters show that the fault has had no effect

	conn, err := nftables.New()
	if err != nil {
		return fmt.Errorf("open netlink: %w", rules.Explain(err))
	}
	name := shapeTable(s.Number)
	// After a crash of the agent, its rules can still exist in the network namespace of the node.
	if err := rules.Remove(conn, name); err != nil {
		return err
	}
	if err := sh.probeChanges(conn, name); err != nil {
		return errors.Join(err, rules.Remove(conn, name))
	}
	if err := addQueues(conn, name, s); err != nil {
		return errors.Join(err, rules.Remove(conn, name))
	}

	fmt.Fprintln(stdout, `"ready"`)
	for lines := bufio.NewScanner(stdin); lines.Scan(); {
		sh.mu.Lock()
		passed := slices.Clone(sh.passed)
		sh.mu.Unlock()
		if err := json.NewEncoder(stdout).Encode(passed); err != nil {
			break
		}
	}

	sh.mu.Lock()
	sh.over = true // new packets pass without delay
	sh.mu.Unlock()
	close(sh.ended)
	for i := range sh.lanes {
		close(sh.lanes[i].waiting)
	}
	// Release the waiting packets first, because the kernel drops them when the rule is removed (nf_queue_nf_hook_drop).
	lanes.Wait()
	return rules.Remove(conn, name)
}

func shapeTable(number int) string { return fmt.Sprintf("%s-shape-%d", rules.TableName, number) }

// take decides what happens to a packet. Only one goroutine calls take.
func (s *shaper) take(q queued) {
	now := time.Now()
	missed := uint64(q.id - s.lastID - 1) // the kernel also numbers the packets that it dropped because the buffer was full
	s.lastID = q.id

	if q.mark == s.probeMark() {
		s.takeProbe(q.id, q.packet)
		return
	}

	i := s.find(q.packet, q.hook)
	var answer dnsmessage.Message
	begins := 0
	if i >= 0 && len(s.names) > 0 {
		var ok bool
		if answer, begins, ok = s.parse(q.packet); !ok {
			i = -1
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if i < 0 || s.over {
		s.queue.decide(q.id, true)
		return
	}
	p, l := &s.passed[i], &s.lanes[i]
	p.Overflowed += missed
	if len(l.waiting) == laneMax {
		p.Overflowed++
		s.queue.decide(q.id, false)
		return
	}

	size := len(q.packet)
	p.Packets++
	p.Bytes += uint64(size)
	if rand.Float64() < s.Loss {
		p.Lost++
		s.queue.decide(q.id, false)
		return
	}

	h := held{id: q.id, came: now, leaves: now}
	if s.Reset > 0 || s.EndAfter > 0 {
		var drop bool
		if h.sent, drop = s.broken.breaks(q.packet, p); drop {
			s.queue.decide(q.id, false)
			return
		}
	}
	if begins > 0 {
		if h.sent = s.change(q.packet, answer, begins); h.sent != nil {
			p.Changed++
		}
	}

	if s.Duplicate > 0 && p.Direction == rules.Out && p.Peer.Is4() && rand.Float64() < s.Duplicate {
		h.copied = slices.Clone(q.packet)
	}
	if s.Reorder > 0 && l.held > 0 && rand.Float64() < s.Reorder {
		p.Reordered++
		p.Released++
		s.send(h, p)
		return
	}

	h.leaves = s.departure(l, now, size)
	l.held++
	l.waiting <- h
}

// departure reserves the time at which a packet of this size leaves its lane. It never leaves before an earlier packet.
func (s *shaper) departure(l *lane, now time.Time, size int) time.Time {
	sent := now
	if s.Rate > 0 {
		l.free = later(l.free, now).Add(time.Duration(float64(size) / float64(s.Rate) * float64(time.Second)))
		sent = l.free
	}
	wait := s.Delay
	if s.Jitter > 0 {
		wait += time.Duration((2*rand.Float64() - 1) * float64(s.Jitter))
	}
	if age := now.Sub(s.began); age < s.Grow {
		wait = time.Duration(float64(wait) * float64(age) / float64(s.Grow))
	}
	l.last = later(sent.Add(max(wait, 0)), l.last)
	return l.last
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// find returns the index of the element of Drops that matches a packet, or -1 if no element matches. The IP header of the packet
// shows the peer, and the netfilter hook shows the direction.
func (s *shaper) find(packet []byte, hook uint8) int {
	from, to := addresses(packet)
	d := rules.Drop{Peer: from, Direction: rules.In}
	if hook == unix.NF_INET_LOCAL_OUT {
		d = rules.Drop{Peer: to, Direction: rules.Out}
	}
	if i := slices.Index(s.Drops, d); i >= 0 || slices.Contains(s.Except, d.Peer) {
		return i
	}

	d.Peer = netip.IPv6Unspecified()
	if from.Is4() {
		d.Peer = netip.IPv4Unspecified()
	}
	return slices.Index(s.Drops, d)
}

// addresses returns the addresses in the header of an IP packet. They are invalid if the packet has no complete header.
func addresses(packet []byte) (from, to netip.Addr) {
	switch {
	case len(packet) >= 20 && packet[0]>>4 == 4:
		return netip.AddrFrom4([4]byte(packet[12:16])), netip.AddrFrom4([4]byte(packet[16:20]))
	case len(packet) >= 40 && packet[0]>>4 == 6:
		return netip.AddrFrom16([16]byte(packet[8:24])), netip.AddrFrom16([16]byte(packet[24:40]))
	}
	return from, to
}

// release lets each packet of a lane pass after its delay. After the end of stdin, the remaining packets pass at once.
func (s *shaper) release(i int) {
	for h := range s.lanes[i].waiting {
		var due <-chan time.Time
		if !s.Hold {
			due = time.After(time.Until(h.leaves))
		}
		select {
		case <-due:
		case <-s.ended:
		}
		s.mu.Lock()
		s.send(h, &s.passed[i])
		s.lanes[i].held--
		s.passed[i].Released++
		if s.Delay > 0 || s.Rate > 0 { // otherwise the packet waited only for the shaper itself
			s.passed[i].Held += time.Since(h.came)
			s.passed[i].Longest = max(s.passed[i].Longest, time.Since(h.came))
		}
		s.mu.Unlock()
	}
}

// send tells the kernel to accept a packet. The caller must hold s.mu, because all packets share one socket.
func (s *shaper) send(h held, p *Passed) {
	switch {
	case h.sent == nil:
		s.queue.decide(h.id, true)
	case s.resends:
		s.queue.decide(h.id, false)
		s.queue.inject(h.sent)
	default:
		s.queue.replace(h.id, h.sent)
	}

	if h.copied != nil && s.queue.inject(h.copied) {
		p.Duplicated++
	}
}

// addQueues adds one rule for each peer and direction, or two if a port is given. The rule puts packets into the queue, but not those that
// the shaper has sent.
func addQueues(conn *nftables.Conn, name string, s Shape) error {
	match := func(port []expr.Any) func(rules.Drop) []expr.Any {
		return func(d rules.Drop) []expr.Any {
			notOwn := []expr.Any{
				&expr.Meta{Key: expr.MetaKeyMARK, Register: 1},
				&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: binary.NativeEndian.AppendUint32(nil, copyMark)},
			}
			if len(s.names) > 0 {
				return append(notOwn, s.match()...)
			}
			return slices.Concat(notOwn, rules.Address(d), port)
		}
	}

	selections := [][]expr.Any{nil}
	if s.Port != 0 {
		selections = [][]expr.Any{rules.Port(uint16(s.Port), rules.In), rules.Port(uint16(s.Port), rules.Out)}
	}
	for _, port := range selections {
		if err := addQueue(conn, name, s.Number, s.Drops, match(port)); err != nil {
			return err
		}
	}
	return nil
}

func addQueue(conn *nftables.Conn, table string, number int, drops []rules.Drop, match func(rules.Drop) []expr.Any) error {
	// The rules of `agent cut` have a higher priority, so the packets that they drop do not enter the queue.
	err := rules.Add(conn, table, *nftables.ChainPriorityFilter+1, drops, nil, match, rules.Queue(uint16(number), true))
	if err != nil {
		return fmt.Errorf("%w: this kernel cannot send packets to user space (nft_queue, or xt_NFQUEUE with nft_compat): %w",
			errUnsupported, rules.Explain(err))
	}
	return nil
}
