//go:build linux

package main

import (
	"encoding/binary"
	"hash/crc32"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"

	"raftlab/internal/backend/containers"
)

// lookups decides about the DNS queries of one container. Correct programs look up many names that they never use, so a lookup alone is
// no attempt to leave the copy. An outside name gets a decoy address instead, and a connection to that address tells the name.
type lookups struct {
	containers.Guard
	own       *regexp.Regexp // see ownNames
	decoys    *decoys
	resolvers []netip.Addr // the daemon's name servers, which know the containers
	search    []string     // the domains that the container appends to a name
}

// dockerResolver is the address of Docker's embedded name server. Podman's is the gateway of a network.
var dockerResolver = netip.MustParseAddr("127.0.0.11")

func newLookups(guard containers.Guard, own *regexp.Regexp, resolvConf string, d *decoys) lookups {
	l := lookups{Guard: guard, own: own, decoys: d}
	for line := range strings.Lines(strings.ToLower(resolvConf)) {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}

		switch words[0] {
		case "search", "domain":
			l.search = append(l.search, words[1:]...)
		case "nameserver":
			address, _ := netip.ParseAddr(words[1]) // the zero value is no gateway
			if address == dockerResolver || slices.Contains(guard.Gateways, address) {
				l.resolvers = append(l.resolvers, address)
			}
		}
	}
	return l
}

// isOwn reports whether a name, with or without a search domain, leads to a container of the copy or nowhere.
func (l lookups) isOwn(name string) bool {
	isExpansion := func(domain string) bool {
		short, isExpanded := strings.CutSuffix(name, "."+strings.TrimSuffix(domain, "."))
		return isExpanded && l.own.MatchString(short)
	}
	return l.own.MatchString(name) || slices.ContainsFunc(l.search, isExpansion)
}

// ownNames matches the names of a copy's containers. It also matches the root, reverse lookups, and the names of loopback (RFC 6761,
// section 6.3).
func ownNames(guard containers.Guard) (*regexp.Regexp, error) {
	patterns := append([]string{"", "localhost"}, guard.Generated...)
	for _, name := range guard.Names {
		patterns = append(patterns, regexp.QuoteMeta(name))
	}
	for _, parent := range append([]string{"in-addr.arpa", "ip6.arpa", "localhost"}, guard.Networks...) {
		patterns = append(patterns, `.*\.`+regexp.QuoteMeta(strings.ToLower(parent)))
	}
	return regexp.Compile("^(?:" + strings.Join(patterns, "|") + ")$")
}

// resolution is what happens to a query.
type resolution struct {
	passes bool
	answer []byte // the packet with the guard's own answer, if any
	sought string // an outside name whose SRV records the query asks for, which a program does only to connect
}

func (l lookups) resolve(packet []byte) resolution {
	server := destination(packet)
	isDaemon := slices.Contains(l.resolvers, server)
	if !isDaemon && (server.IsLoopback() || l.Contains(server)) { // a name server of the project, whose own queries come here too
		return resolution{passes: true}
	}

	var m dnsmessage.Message
	payload := datagramData(packet)
	if m.Unpack(payload) != nil || len(m.Questions) == 0 {
		return resolution{}
	}

	question := m.Questions[0]
	name := strings.ToLower(strings.TrimSuffix(question.Name.String(), "."))
	for strings.HasPrefix(name, "_") && question.Type != dnsmessage.TypeA { // such as _etcd-server._tcp.
		_, name, _ = strings.Cut(name, ".")
	}
	isOwn := l.isOwn(name)
	if isOwn && isDaemon {
		return resolution{passes: true}
	}

	var r resolution
	reply := dnsmessage.Message{Questions: m.Questions,
		Header: dnsmessage.Header{ID: m.ID, Response: true, RecursionDesired: m.RecursionDesired, RecursionAvailable: true}}
	switch {
	case isOwn: // the daemon forwards the name of a container that is down
		reply.RCode = dnsmessage.RCodeNameError
	case question.Type == dnsmessage.TypeSRV:
		r.sought = name
	case question.Type == dnsmessage.TypeA:
		reply.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class},
			Body: &dnsmessage.AResource{A: l.decoys.addressOf(name).As4()}}}
	}
	if body, err := reply.Pack(); err == nil {
		r.answer = replyTo(packet[:len(packet)-len(payload)], body)
	}
	return r
}

// datagramData returns the data of a UDP packet, or nil if it is too short.
func datagramData(packet []byte) []byte {
	if len(packet) == 0 {
		return nil
	}
	_, _, udp := addressFields(packet)
	return packet[min(udp+udpHeader, len(packet)):]
}

// replyTo returns a packet in the opposite direction of one with these IP and UDP headers.
func replyTo(headers, body []byte) []byte {
	reply := slices.Concat(headers, body)
	swap := func(at, size int) {
		copy(reply[at:], headers[at+size:at+2*size])
		copy(reply[at+size:], headers[at:at+size])
	}

	source, size, udp := addressFields(headers)
	swap(source, size)
	swap(udp, 2)
	return sealDatagram(reply, udp)
}

// decoys are addresses in 240.0.0.0/5, which is reserved (RFC 1112, section 4), each with the name that has got it last.
type decoys struct {
	mu    sync.Mutex
	names map[netip.Addr]string
}

// decoysMax limits the memory for a program that keeps inventing names. A further one is reported by its address.
const decoysMax = 1 << 16

func (d *decoys) addressOf(name string) netip.Addr {
	const first, hostBits = 240 << 24, 27
	address, _ := netip.AddrFromSlice(binary.BigEndian.AppendUint32(nil, first|crc32.ChecksumIEEE([]byte(name))>>(32-hostBits)))

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names == nil {
		d.names = map[netip.Addr]string{}
	}
	if len(d.names) < decoysMax {
		d.names[address] = name
	}
	return address
}

func (d *decoys) nameAt(address netip.Addr) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.names[address]
}
