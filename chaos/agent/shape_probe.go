//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/rules"
)

// Since Linux commit 968cc2c96390, the queue of a user namespace drops each packet that a verdict changes, and reports no error. So a
// shaper that changes packets first sends two datagrams to itself, and changes the first one. If the second arrives first, the change
// was dropped. No timeout decides.

var errChangesDropped = fmt.Errorf("%w: this kernel drops changed packets in a user namespace, as with rootless Docker or userns-remap, "+
	"so the fault dns cannot change answers; it can still lose or delay them", errUnsupported)

const (
	probeText    = "probe"
	probeTimeout = 30 * time.Second
)

// probeMark marks the datagrams of this shaper, so that no other shaper takes them.
func (s *shaper) probeMark() uint32 { return copyMark<<16 | uint32(s.Number) }

// probeChanges sets s.resends, or refuses the fault. Its rule stays in the table, because the removal of a chain would drop the packets
// that other shapers hold.
func (s *shaper) probeChanges(conn *nftables.Conn, table string) error {
	if s.Reset == 0 && s.EndAfter == 0 && s.answer == "" {
		return nil
	}

	own := rules.Drop{Peer: netip.MustParseAddr("127.0.0.1"), Direction: rules.In}
	err := addQueue(conn, table, s.Number, []rules.Drop{own}, func(rules.Drop) []expr.Any {
		return rules.MatchMeta(expr.MetaKeyMARK, binary.NativeEndian.AppendUint32(nil, s.probeMark()))
	})
	if err != nil {
		return err
	}

	first, err := s.sendProbes(own.Peer)
	if err != nil {
		return fmt.Errorf("try whether the kernel delivers a changed packet: %w", err)
	}
	dropped := first == probeText
	if dropped && s.answer != "" { // Docker's name server is behind a NAT, which would give a new packet another port
		return errChangesDropped
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.resends = dropped
	return nil
}

// sendProbes returns the text of the first datagram that arrives.
func (s *shaper) sendProbes(own netip.Addr) (string, error) {
	marked := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var refused error
		err := raw.Control(func(fd uintptr) {
			refused = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, int(s.probeMark()))
		})
		return cmp.Or(err, refused)
	}}
	socket, err := marked.ListenPacket(context.Background(), "udp", netip.AddrPortFrom(own, 0).String())
	if err != nil {
		return "", err
	}
	defer socket.Close()

	for range 2 {
		if _, err := socket.WriteTo([]byte(probeText), socket.LocalAddr()); err != nil {
			return "", err
		}
	}

	if err := socket.SetReadDeadline(time.Now().Add(probeTimeout)); err != nil {
		return "", err
	}
	text := make([]byte, len(probeText))
	n, _, err := socket.ReadFrom(text)
	return string(text[:n]), err
}

// takeProbe shortens the first datagram by a byte.
func (s *shaper) takeProbe(id uint32, packet []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.probed {
		s.queue.decide(id, true)
		return
	}

	s.probed = true
	changed := sealDatagram(slices.Clone(packet[:len(packet)-1]), len(packet)-len(probeText)-udpHeader)
	s.queue.replace(id, changed)
}
