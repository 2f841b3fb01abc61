package network

import (
	"fmt"
	"net"
	"net/netip"
)

// Plan determines the addresses, before the first host starts. The other hosts get the lowest free ones of the subnet, if it is valid.
func (n *Network) Plan(subnet netip.Prefix, fixed map[string]netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if subnet.IsValid() {
		n.chosen = subnet.Addr()
	}
	for name, address := range fixed {
		n.ips[address.String()] = name
		n.hosts[name] = n.absent(name, address.AsSlice())
	}
}

// absent returns a host without a process, which refuses each connection.
func (n *Network) absent(name string, ip net.IP) *Host {
	return &Host{net: n, Name: name, IP: ip, dead: true}
}

// freeAddress gives a name its next address. The caller holds the mutex.
func (n *Network) freeAddress(name string) net.IP {
	for n.chosen = n.chosen.Next(); n.ips[n.chosen.String()] != ""; {
		n.chosen = n.chosen.Next()
	}
	n.ips[n.chosen.String()] = name
	return n.chosen.AsSlice()
}

// Move gives the next process with this name another address. An idle machine takes over the old one.
func (n *Network) Move(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()

	old := n.hosts[name].IP
	heir := fmt.Sprintf("%s at %s", name, old)
	n.ips[old.String()] = heir
	n.hosts[heir] = n.absent(heir, old)
	n.hosts[name] = n.absent(name, n.freeAddress(name))
}

// Address returns the address that a name has now.
func (n *Network) Address(name string) net.IP {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts[name].IP
}

// Has reports whether an address belongs to a host, whether or not that runs.
func (n *Network) Has(address netip.Addr) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ips[address.String()] != ""
}

// Runs reports whether the host belongs to a process that has not ended.
func (h *Host) Runs() bool {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return !h.dead
}
