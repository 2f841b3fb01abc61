//go:build linux

package main

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/google/nftables/expr"
	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/rules"
)

// resolver selects the answers of name servers about some names, and can change them. The name server of Docker is inside of the network
// namespace of each container, so the rules of the resolver also match packets that stay in the namespace.
type resolver struct {
	names  []string       // patterns such as etcd*; none if the shaper affects all packets
	answer string         // an IP address, `other`, nxdomain or servfail; empty if the answers stay as they are
	nodes  [][]netip.Addr // the addresses of each node
}

const udpHeader = 8

// match selects UDP packets from name servers.
func (r *resolver) match() []expr.Any {
	return append(rules.Port(rules.DNSPort, rules.In), &expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_UDP}})
}

// parse returns the answer in a UDP packet, and where it begins. The result ok is false if the packet has no answer about the
// selected names.
func (r *resolver) parse(packet []byte) (m dnsmessage.Message, begins int, ok bool) {
	_, _, udp := addressFields(packet)
	begins = udp + udpHeader
	if len(packet) < begins || m.Unpack(packet[begins:]) != nil || !m.Response || len(m.Questions) == 0 {
		return m, begins, false
	}
	name := strings.ToLower(strings.TrimSuffix(m.Questions[0].Name.String(), "."))
	return m, begins, slices.ContainsFunc(r.names, func(pattern string) bool {
		match, _ := path.Match(strings.ToLower(pattern), name)
		return match
	})
}

// change returns the packet with another answer. It returns nil if the answer stays as it is, for example because it contains no address.
func (r *resolver) change(packet []byte, m dnsmessage.Message, begins int) []byte {
	switch r.answer {
	case "":
		return nil
	case "nxdomain":
		m.RCode, m.Answers, m.Authorities = dnsmessage.RCodeNameError, nil, nil
	case "servfail":
		m.RCode, m.Answers, m.Authorities = dnsmessage.RCodeServerFailure, nil, nil
	default:
		right := m.Answers
		if !slices.ContainsFunc(right, hasAddress) {
			return nil
		}
		m.Answers = r.wrong(right)
	}
	body, err := m.Pack()
	if err != nil {
		return nil
	}
	return sealDatagram(append(slices.Clone(packet[:begins]), body...), begins-udpHeader)
}

func hasAddress(a dnsmessage.Resource) bool { return address(a).IsValid() }

func address(a dnsmessage.Resource) netip.Addr {
	switch body := a.Body.(type) {
	case *dnsmessage.AResource:
		return netip.AddrFrom4(body.A)
	case *dnsmessage.AAAAResource:
		return netip.AddrFrom16(body.AAAA)
	}
	return netip.Addr{}
}

// wrong replaces all addresses by a wrong one. If the wrong address belongs to the other address family, the answer contains no address.
func (r *resolver) wrong(right []dnsmessage.Resource) (wrong []dnsmessage.Resource) {
	replaced := false
	for _, a := range right {
		was := address(a)
		if !was.IsValid() {
			wrong = append(wrong, a)
			continue
		}

		ip := r.instead(was)
		if replaced || !ip.IsValid() || ip.Is4() != was.Is4() {
			continue
		}
		if ip.Is4() {
			a.Body = &dnsmessage.AResource{A: ip.As4()}
		} else {
			a.Body = &dnsmessage.AAAAResource{AAAA: ip.As16()}
		}
		wrong = append(wrong, a)
		replaced = true
	}
	return wrong
}

// instead returns the address that replaces the right one: the given address, or that of another node.
func (r *resolver) instead(right netip.Addr) netip.Addr {
	if r.answer != "other" {
		ip, _ := netip.ParseAddr(r.answer) // check has accepted it
		return ip
	}
	at := slices.IndexFunc(r.nodes, func(addresses []netip.Addr) bool { return slices.Contains(addresses, right) })
	for i := range r.nodes {
		next := (at + 1 + i) % len(r.nodes)
		for _, ip := range r.nodes[next] {
			if next != at && ip.Is4() == right.Is4() {
				return ip
			}
		}
	}
	return netip.Addr{}
}

func (r *resolver) check() error {
	if _, err := netip.ParseAddr(r.answer); err != nil && !slices.Contains([]string{"", "other", "nxdomain", "servfail"}, r.answer) {
		return fmt.Errorf("--answer %s is none of other, nxdomain, servfail and an IP address", r.answer)
	}
	return nil
}

// sealDatagram corrects the lengths and the checksums of an IP packet whose UDP header begins at the byte `udp`.
func sealDatagram(p []byte, udp int) []byte {
	binary.BigEndian.PutUint16(p[udp+4:], uint16(len(p)-udp))
	return seal(p, udp, unix.IPPROTO_UDP, 6)
}
