//go:build linux

package main

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// breaker resets TCP connections, or ends them after a number of bytes. It changes the packets that the receiver gets, and sends a reset to
// the sender. So both programs see the errors that they would see if a proxy between them had closed its sockets.
type breaker struct {
	reset    float64 // probability that a packet with data resets its connection
	endAfter uint64  // bytes of data in one direction after which a connection ends; 0 means no limit
	answer   func(packet []byte)
	streams  map[[2]netip.AddrPort]*stream // by sender and receiver
}

// stream is one direction of a TCP connection.
type stream struct {
	first uint32 // sequence number of the first byte
	over  bool   // the breaker has ended the connection
	last  time.Time
}

// When there are more than streamsMax streams, the breaker forgets those without data for streamIdle.
const (
	streamsMax = 1 << 16
	streamIdle = time.Minute
)

// The flags are in byte 13 of the TCP header (RFC 9293, section 3.1).
const (
	fin, syn, rst, psh, ack = 1, 2, 4, 8, 16
	tcpHeader               = 20 // bytes without options
)

// segment is an IP packet with a TCP segment.
type segment struct {
	packet    []byte
	tcp, data int // where the TCP header and the data begin
}

// parseSegment returns false if the packet has no TCP header, or only a part of it.
func parseSegment(packet []byte) (s segment, ok bool) {
	switch {
	case len(packet) >= 20 && packet[0]>>4 == 4 && packet[9] == unix.IPPROTO_TCP:
		s = segment{packet: packet, tcp: int(packet[0]&15) * 4}
	case len(packet) >= 40 && packet[0]>>4 == 6 && packet[6] == unix.IPPROTO_TCP:
		s = segment{packet: packet, tcp: 40}
	default:
		return s, false
	}
	if len(packet) < s.tcp+tcpHeader {
		return s, false
	}
	s.data = s.tcp + int(packet[s.tcp+12]>>4)*4
	return s, s.data >= s.tcp+tcpHeader && s.data <= len(packet)
}

func (s segment) number(at int) uint32 { return binary.BigEndian.Uint32(s.packet[s.tcp+at:]) }
func (s segment) sequence() uint32     { return s.number(4) }
func (s segment) acknowledged() uint32 { return s.number(8) }
func (s segment) window() uint16       { return binary.BigEndian.Uint16(s.packet[s.tcp+14:]) }
func (s segment) payload() []byte      { return s.packet[s.data:] }
func (s segment) has(flag byte) bool   { return s.packet[s.tcp+13]&flag != 0 }

func (s segment) ends() [2]netip.AddrPort {
	from, to := addresses(s.packet)
	ports := s.packet[s.tcp:]
	return [2]netip.AddrPort{
		netip.AddrPortFrom(from, binary.BigEndian.Uint16(ports)),
		netip.AddrPortFrom(to, binary.BigEndian.Uint16(ports[2:])),
	}
}

// with returns the segment with other flags and only the first bytes of its data.
func (s segment) with(flags byte, size int) []byte {
	p := slices.Clone(s.packet[:s.data+size])
	p[s.tcp+13] = flags
	return seal(p, s.tcp, unix.IPPROTO_TCP, 16)
}

// refusal returns the reset that a host sends if it gets this segment, but has no such connection (RFC 9293, section 3.10.7.1).
func (s segment) refusal() []byte {
	ends := s.ends()
	return forged{from: ends[1], to: ends[0], sequence: s.acknowledged(), flags: rst}.packet()
}

// forged is a segment that the agent sends in the name of one end of a connection. It has no options. Linux accepts that also on a
// connection with timestamps (tcp_validate_incoming).
type forged struct {
	from, to               netip.AddrPort
	sequence, acknowledged uint32
	flags                  byte
	window                 uint16
	data                   []byte
}

// packet returns the IP packet (RFC 791, RFC 8200).
func (f forged) packet() []byte {
	const hops, dontFragment = 64, 0x40
	p := []byte{6 << 4, 0, 0, 0, 0, 0, unix.IPPROTO_TCP, hops}
	if f.from.Addr().Is4() {
		p = []byte{4<<4 | 5, 0, 0, 0, 0, 0, dontFragment, 0, hops, unix.IPPROTO_TCP, 0, 0}
	}
	p = slices.Concat(p, f.from.Addr().AsSlice(), f.to.Addr().AsSlice())

	tcp := len(p)
	p = binary.BigEndian.AppendUint16(p, f.from.Port())
	p = binary.BigEndian.AppendUint16(p, f.to.Port())
	p = binary.BigEndian.AppendUint32(p, f.sequence)
	p = binary.BigEndian.AppendUint32(p, f.acknowledged)
	p = append(p, tcpHeader/4<<4, f.flags)
	p = binary.BigEndian.AppendUint16(p, f.window)
	p = append(p, 0, 0, 0, 0) // the checksum and the urgent pointer
	return seal(append(p, f.data...), tcp, unix.IPPROTO_TCP, 16)
}

// breaks decides what the receiver of a packet gets: the packet itself, another packet, or nothing. It counts the connections that
// it breaks.
func (b *breaker) breaks(packet []byte, p *Passed) (instead []byte, drop bool) {
	s, ok := parseSegment(packet)
	if !ok {
		return nil, false
	}

	size := len(s.payload())
	if size == 0 {
		if s.has(syn) { // no other empty segment begins a stream: a keep-alive has the number of the previous byte (RFC 9293, section 3.8.4)
			b.stream(s)
		}
		return nil, false
	}
	in := b.stream(s)

	if b.reset > 0 && (in.over || rand.Float64() < b.reset) {
		if !in.over {
			in.over = true
			p.Reset++
		}
		b.answer(s.refusal())
		return s.with(rst|ack, 0), false
	}

	if b.endAfter == 0 {
		return nil, false
	}
	before := int64(int32(s.sequence() - in.first)) // negative if TCP sends data again that arrived before the fault
	left := int64(b.endAfter) - before
	switch {
	case left > int64(size):
		return nil, false
	case left <= 0: // after the end
		if in.over {
			b.answer(s.refusal())
		}
		return nil, true
	}

	if !in.over {
		in.over = true
		p.Ended++
	}
	b.answer(s.refusal())
	return s.with(fin|ack, int(left)), false
}

// stream returns the stream of a segment. If the connection began before the fault, its first data since then counts as its beginning.
func (b *breaker) stream(s segment) *stream {
	now := time.Now()
	found := b.streams[s.ends()]
	if found == nil || s.has(syn) {
		if len(b.streams) > streamsMax {
			for ends, old := range b.streams {
				if now.Sub(old.last) > streamIdle {
					delete(b.streams, ends)
				}
			}
		}
		found = &stream{first: s.sequence()}
		if s.has(syn) {
			found.first++ // SYN takes one sequence number
		}
		b.streams[s.ends()] = found
	}
	found.last = now
	return found
}

// seal corrects the length and the checksums of an IP packet. The header of TCP or UDP begins at the byte `header`, and has its checksum at
// the byte `at`.
func seal(p []byte, header int, protocol uint32, at int) []byte {
	sum := protocol + uint32(len(p)-header) // the pseudo header also contains both addresses
	if p[0]>>4 == 4 {
		binary.BigEndian.PutUint16(p[2:], uint16(len(p)))
		p[10], p[11] = 0, 0
		binary.BigEndian.PutUint16(p[10:], checksum(0, p[:header]))
		sum = add(sum, p[12:20])
	} else {
		binary.BigEndian.PutUint16(p[4:], uint16(len(p)-40))
		sum = add(sum, p[8:40])
	}
	p[header+at], p[header+at+1] = 0, 0
	if sum := checksum(sum, p[header:]); sum != 0 {
		binary.BigEndian.PutUint16(p[header+at:], sum)
	} else { // UDP would take 0 for no checksum (RFC 768), and both numbers mean the same
		p[header+at], p[header+at+1] = 0xff, 0xff
	}
	return p
}

func add(sum uint32, b []byte) uint32 {
	for ; len(b) > 1; b = b[2:] {
		sum += uint32(binary.BigEndian.Uint16(b))
	}
	if len(b) == 1 {
		sum += uint32(b[0]) << 8
	}
	return sum
}

// checksum is the Internet checksum (RFC 1071).
func checksum(sum uint32, b []byte) uint16 {
	for sum = add(sum, b); sum > 0xffff; {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
