package virtual

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/dns/dnsmessage"

	"raftlab/harness/cluster/virtual/internal/network"
	"raftlab/internal/backend/egress"
	"raftlab/internal/harness/control"
)

// This file shows the connections that leave a compose project to package egress. Nothing outside exists in virtual time, so an allowed
// destination is blocked too.

var _ control.Confined = (*programs)(nil)

// Blocked implements control.Confined.
func (c *programs) Blocked(context.Context) (q egress.Question, _ error) {
	if monitor := c.conductor.egress; monitor != nil {
		q = monitor.Question()
		q.InVirtualTime = q.IsOpen()
	}
	return q, nil
}

// isConfined is false without a compose project, which alone could declare a destination. As in containers, it is false for the clients too.
func (g *guest) isConfined() bool { return g.k.egress != nil && g.host.Name != control.ClientSide }

// answerOutside returns the records for a question that the name server has no answer to. It is false if the name belongs to the project.
func (g *guest) answerOutside(q dnsmessage.Question) (_ []dnsmessage.Resource, isOutside bool) {
	if !g.isConfined() {
		return nil, false
	}

	spellings := egress.Spellings(q, g.machine.Hostname, nil)
	isOfHost := func(name string) bool { // such as a replica that is down, or a machine that the lab has added
		return slices.ContainsFunc(g.k.net.Hosts(), func(h *network.Host) bool { return strings.EqualFold(h.Name, name) })
	}
	if g.k.egress.IsOwn(spellings) || slices.ContainsFunc(spellings, isOfHost) {
		return nil, false
	}
	return g.k.egress.Answer(g.machine.Service, spellings[0], q), true
}

// blocks reports whether an address is outside the project, and then notes the attempt.
func (g *guest) blocks(to *net.TCPAddr) bool {
	address, _ := netip.AddrFromSlice(to.IP.To4())
	isRouted := address.IsGlobalUnicast() || address.IsLinkLocalUnicast()
	if !g.isConfined() || !isRouted || g.k.net.Has(address) || g.k.setup.Subnet.Contains(address) || to.IP.Equal(nameServer) {
		return false
	}

	own, _ := netip.AddrFromSlice(g.host.IP.To4())
	isBroadcast := netip.PrefixFrom(own, 16).Contains(address) && address.As4()[2]&address.As4()[3] == 0xff
	if isBroadcast {
		return false
	}

	for known, names := range egress.HostsIn(strings.Join(g.machine.Hosts, "\n")) {
		g.k.egress.Name(known, names...)
	}
	g.k.egress.Blocked(g.machine.Service, netip.AddrPortFrom(address, uint16(to.Port)))
	return true
}
