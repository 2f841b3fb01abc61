package virtual

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/net/dns/dnsmessage"

	"raftlab/harness/cluster/virtual/internal/network"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/wire"
)

// A program finds the other machines at a name server. In a project with images, this forgets a machine that does not run, as Docker does.
// Otherwise it knows all names, and so does /etc/hosts. A client always has all names there. Only the name server knows a name that several
// machines share, because it changes the order of their addresses.

var nameServer = tcpAddress(wire.NameServer << 16).IP

// record contains the names of a machine. Several machines can have the same alias.
type record struct {
	ip       net.IP
	names    []string
	dnsNames []string // see machine.Machine
}

// records returns the names of localhost and of the hosts that are known.
func (k *conductor) records(known func(*network.Host) bool) []record {
	all := []record{{ip: net.IPv4(127, 0, 0, 1), names: []string{"localhost"}}}
	for _, h := range k.net.Hosts() {
		if !known(h) {
			continue
		}

		r := record{ip: h.IP}
		names := []string{h.Name}
		for _, m := range k.machines() {
			if m.Name == h.Name {
				names = slices.Concat(names, []string{m.Hostname}, m.Aliases)
				r.dnsNames = m.DNSNames
			}
		}

		for _, name := range names {
			if name != "" && !slices.Contains(r.names, name) { // Go would return the address twice
				r.names = append(r.names, name)
			}
		}
		all = append(all, r)
	}
	return all
}

// served returns what the name server knows now.
func (k *conductor) served() []record {
	forgets := k.setup.HasImages()
	return k.records(func(h *network.Host) bool { return !forgets || h.Runs() })
}

// hostsFile returns the content of /etc/hosts.
func (g *guest) hostsFile() (text string) {
	all := !g.k.setup.HasImages() || g.host.Name == control.ClientSide
	for _, r := range g.k.records(func(h *network.Host) bool { return all || h.Name == g.host.Name }) {
		names := slices.DeleteFunc(r.names, func(name string) bool {
			ownHostname := name == g.machine.Hostname && r.ip.Equal(g.host.IP)
			return name != r.names[0] && !ownHostname && g.k.isShared(name)
		})
		text += r.ip.String() + " " + strings.Join(names, " ") + "\n"
	}

	for _, line := range g.machine.Hosts {
		text += line + "\n"
	}
	return text
}

// isShared reports whether several machines have a name, as the replicas of a service do.
func (k *conductor) isShared(name string) bool {
	owners := 0
	for _, m := range k.machines() {
		if m.Name == name || m.Hostname == name || slices.Contains(m.Aliases, name) {
			owners++
		}
	}
	return owners > 1
}

// writeHosts writes /etc/hosts for this Go program, and for all others if there is a new node.
func (g *guest) writeHosts() (err error) {
	guests := []*guest{g}
	if hosts := len(g.k.net.Hosts()); hosts != g.k.hosts {
		g.k.mu.Lock()
		guests = g.k.guests
		g.k.hosts = hosts
		g.k.mu.Unlock()
	}

	for _, other := range guests {
		if other.root != "" && other.machine.Container == nil {
			err = errors.Join(err, os.WriteFile(filepath.Join(other.root, "/etc/hosts"), []byte(other.hostsFile()), 0o644))
		}
	}
	return err
}

// isNameServer reports whether the lab answers at this address. It also stands for each name server outside of the cluster, so that no
// query waits for a timeout.
func (g *guest) isNameServer(to *net.TCPAddr) bool {
	cluster := net.IPNet{IP: g.host.IP, Mask: net.CIDRMask(16, 32)}
	outside := !to.IP.IsLoopback() && !cluster.Contains(to.IP)
	return to.Port == 53 && (to.IP.Equal(nameServer) || outside)
}

// answer returns the reply to a query of DNS. A known name has records of the types A or PTR, and no others (RFC 2308, section 2.2).
func (g *guest) answer(query []byte) ([]byte, error) {
	var parser dnsmessage.Parser
	header, err := parser.Start(query)
	if err != nil {
		return nil, err
	}
	q, err := parser.Question()
	if err != nil {
		return nil, err
	}

	header = dnsmessage.Header{ID: header.ID, Response: true, RecursionDesired: header.RecursionDesired, RecursionAvailable: true}
	reply := dnsmessage.Message{Header: header, Questions: []dnsmessage.Question{q}}
	reply.RCode = dnsmessage.RCodeNameError

	asked := func(name string) bool { return strings.EqualFold(name+".", q.Name.String()) }
	add := func(kind dnsmessage.Type, body dnsmessage.ResourceBody) {
		const ttl = 600 // as in Docker
		reply.RCode = dnsmessage.RCodeSuccess
		if q.Type == kind || q.Type == dnsmessage.TypeALL {
			head := dnsmessage.ResourceHeader{Name: q.Name, Class: dnsmessage.ClassINET, TTL: ttl}
			reply.Answers = append(reply.Answers, dnsmessage.Resource{Header: head, Body: body})
		}
	}

	for _, r := range g.k.served() {
		ip := [4]byte(r.ip.To4())
		if slices.ContainsFunc(r.names, asked) || slices.ContainsFunc(r.dnsNames, asked) {
			add(dnsmessage.TypeA, &dnsmessage.AResource{A: ip})
		}
		if asked(fmt.Sprintf("%d.%d.%d.%d.in-addr.arpa", ip[3], ip[2], ip[1], ip[0])) {
			name, err := dnsmessage.NewName(r.names[0] + ".")
			if err != nil {
				return nil, err
			}
			add(dnsmessage.TypePTR, &dnsmessage.PTRResource{PTR: name})
		}
	}

	if reply.RCode == dnsmessage.RCodeNameError {
		if answers, isOutside := g.answerOutside(q); isOutside {
			reply.RCode = dnsmessage.RCodeSuccess
			reply.Answers = answers
		}
	}

	// Docker shuffles too (handleIPQuery in libnetwork/resolver.go). A single answer draws no random number.
	g.random.Shuffle(len(reply.Answers), func(i, j int) { reply.Answers[i], reply.Answers[j] = reply.Answers[j], reply.Answers[i] })
	return reply.Pack()
}
