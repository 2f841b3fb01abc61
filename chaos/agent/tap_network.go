//go:build linux

package main

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"raftlab/internal/backend/rules"
)

const (
	tapQueue    = guardQueue + 1
	tapTable    = "tap-" + rules.TableName // rules.RemoveAll heals faults, and must not match it
	tapPriority = 1000                     // after the rules of faults, so the tap sees what really leaves a container
)

// tappedNetwork joins the namespaces of a copy into one tapNetwork. It takes each packet where it leaves its sender.
type tappedNetwork struct {
	tracker *tracker
	failed  func(error)

	admitting sync.Mutex
	tapped    []tapped

	mu      sync.Mutex // also guards the tracker
	owners  map[netip.Addr]*packetQueue
	pending map[uint32]pendingPacket // by the tracker's ids, because each queue has its own
	lastID  uint32
}

type tapped struct {
	namespace
	queue *packetQueue
}

type pendingPacket struct {
	queue *packetQueue
	id    uint32
}

func newTappedNetwork(lab tapLab, failed func(error)) *tappedNetwork {
	t := &tappedNetwork{failed: failed, owners: map[netip.Addr]*packetQueue{}, pending: map[uint32]pendingPacket{}}
	t.tracker = newTracker(t, lab)
	return t
}

func (t *tappedNetwork) admit(n namespace) error {
	t.admitting.Lock()
	defer t.admitting.Unlock()
	if slices.ContainsFunc(t.tapped, func(old tapped) bool { return old.is(n) }) {
		return n.Close()
	}
	t.tapped = slices.DeleteFunc(t.tapped, tapped.release)

	var queue *packetQueue
	var addresses []netip.Addr
	err := n.enter(func() (err error) {
		if addresses, err = globalAddresses(); err != nil {
			return err
		}
		if queue, err = openQueue(tapQueue, queueLength, failOpen|keepLarge); err != nil {
			return err
		}
		if err = queue.enableInjection(0); err != nil {
			return err
		}
		return addTapRules(slices.ContainsFunc(addresses, netip.Addr.Is6))
	})
	if err != nil {
		return err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, address := range addresses {
		t.owners[address] = queue
	}
	t.tapped = append(t.tapped, tapped{n, queue})
	go func() {
		if err := queue.receive(func(p queued) { t.take(queue, p) }); err != nil {
			t.failed(err)
		}
	}()
	return nil
}

// release closes the namespace of a container that has exited.
func (c tapped) release() (released bool) {
	if !c.abandoned() {
		return false
	}
	c.queue.close()
	c.Close()
	return true
}

func globalAddresses() (global []netip.Addr, _ error) {
	all, err := net.InterfaceAddrs()
	for _, address := range all {
		prefix, _ := netip.ParsePrefix(address.String()) // the zero value is not global
		if prefix.Addr().IsGlobalUnicast() {
			global = append(global, prefix.Addr())
		}
	}
	return global, err
}

// addTapRules sends the TCP packets that leave the namespace into the queue. They pass if no program reads it. The tracker doesn't need the
// first packet of a connection.
func addTapRules(hasIPv6 bool) error {
	leaving := []rules.Drop{{Peer: netip.IPv4Unspecified(), Direction: rules.Out}}
	if hasIPv6 {
		leaving = append(leaving, rules.Drop{Peer: netip.IPv6Unspecified(), Direction: rules.Out})
	}
	match := func(d rules.Drop) []expr.Any { return slices.Concat(rules.Address(d), rules.MatchSYN(expr.CmpOpNeq)) }
	return rules.Explain(rules.Add(&nftables.Conn{}, tapTable, tapPriority, leaving, nil, match, rules.Queue(tapQueue, true)))
}

// take shows the tracker only the packets between containers of the copy, and none to the lab's clients. A truncated one passes unseen.
func (t *tappedNetwork) take(from *packetQueue, p queued) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.truncated || t.owners[destination(p.packet)] == nil {
		from.decide(p.id, true)
		return
	}

	t.lastID++
	t.pending[t.lastID] = pendingPacket{from, p.id}
	t.tracker.take(queued{id: t.lastID, packet: p.packet}, time.Now())
}

func (t *tappedNetwork) decide(id uint32, pass bool) {
	p := t.pending[id]
	delete(t.pending, id)
	p.queue.decide(p.id, pass)
}

// inject delivers a packet inside the namespace of its receiver, so it also works after the sender has been killed.
func (t *tappedNetwork) inject(packet []byte) {
	if receiver := t.owners[destination(packet)]; receiver != nil {
		receiver.inject(packet)
	}
}
