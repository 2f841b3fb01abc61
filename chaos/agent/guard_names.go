//go:build linux

package main

import (
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/dns/dnsmessage"

	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/egress"
)

// lookups decides about the DNS queries of one container. Only those for its own and for allowed names reach a name server.
type lookups struct {
	containers.Guard
	monitor   *egress.Monitor
	service   string
	hostname  string
	resolvers []netip.Addr // the daemon's name servers, which know the containers
	search    []string     // the domains that the container appends to a name
}

// dockerResolver is the address of Docker's embedded name server. Podman's is the gateway of a network.
var dockerResolver = netip.MustParseAddr("127.0.0.11")

func newLookups(guard containers.Guard, monitor *egress.Monitor, a arrival) lookups {
	l := lookups{Guard: guard, monitor: monitor, service: a.Service, hostname: a.Hostname}
	for line := range strings.Lines(strings.ToLower(a.ResolvConf)) {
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

func (l lookups) isAllowed(spellings []string) bool { return len(openPorts(l.Access, spellings)) > 0 }

// openPorts returns the ports that the project allows under one name of a host, and declares optional under none.
func openPorts(access egress.Access, names []string) (ports []uint16) {
	for _, name := range names {
		ports = append(ports, access.OpenPorts(name)...)
	}
	return slices.DeleteFunc(ports, func(port uint16) bool {
		return slices.ContainsFunc(names, func(name string) bool { return access.IsOptional(egress.Destination{Host: name, Port: port}) })
	})
}

// allowedIn returns the addresses in an answer about an allowed host, including those at the end of a CNAME chain.
func (l lookups) allowedIn(packet []byte) (spellings []string, addresses []netip.Addr) {
	var m dnsmessage.Message
	if m.Unpack(datagramData(packet)) != nil || len(m.Questions) != 1 {
		return nil, nil
	}

	spellings = egress.Spellings(m.Questions[0], l.hostname, l.search)
	for _, record := range m.Answers {
		if hasAddress(record) && l.isAllowed(spellings) {
			addresses = append(addresses, address(record))
		}
	}
	return spellings, addresses
}

// resolution is what happens to a query.
type resolution struct {
	passes bool
	answer []byte // the packet with the guard's own answer, if any
}

func (l lookups) resolve(packet []byte) resolution {
	server := destination(packet)
	isDaemon := slices.Contains(l.resolvers, server)
	if !isDaemon && (server.IsLoopback() || l.Contains(server)) { // a name server of the project, whose own queries come here too
		return resolution{passes: true}
	}

	var m dnsmessage.Message
	payload := datagramData(packet)
	if m.Unpack(payload) != nil || len(m.Questions) != 1 {
		return resolution{}
	}

	spellings := egress.Spellings(m.Questions[0], l.hostname, l.search)
	isOwn := l.monitor.IsOwn(spellings)
	if isOwn && isDaemon || !isOwn && l.isAllowed(spellings) {
		return resolution{passes: true}
	}

	reply := dnsmessage.Message{Questions: m.Questions,
		Header: dnsmessage.Header{ID: m.ID, Response: true, RecursionDesired: m.RecursionDesired, RecursionAvailable: true}}
	if isOwn { // the daemon forwards the name of a container that is down
		reply.RCode = dnsmessage.RCodeNameError
	} else {
		reply.Answers = l.monitor.Answer(l.service, spellings[0], m.Questions[0])
		for _, decoy := range reply.Answers { // a declaration need not have the search domains of this machine
			l.monitor.Name(address(decoy), spellings...)
		}
	}

	body, err := reply.Pack()
	if err != nil {
		return resolution{}
	}
	return resolution{answer: replyTo(packet[:len(packet)-len(payload)], body)}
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
