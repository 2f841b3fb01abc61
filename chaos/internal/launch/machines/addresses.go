package machines

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/virtual/machine"
)

// subnetOf returns the first subnet of IPv4 that the project gives to a network. The settings of a service may allow only its addresses.
func subnetOf(project *types.Project) netip.Prefix {
	for _, name := range slices.Sorted(maps.Keys(project.Networks)) {
		for _, pool := range project.Networks[name].Ipam.Config {
			subnet, err := netip.ParsePrefix(pool.Subnet)
			if err == nil && subnet.Addr().Is4() {
				return subnet.Masked()
			}
		}
	}
	return netip.Prefix{}
}

// address returns the address that the project gives to the service, if any.
func (n *node) address() (fixed netip.Addr) {
	for _, name := range slices.Sorted(maps.Keys(n.Networks)) {
		network := n.Networks[name]
		if network == nil || network.Ipv4Address == "" {
			continue
		}
		switch address, err := netip.ParseAddr(network.Ipv4Address); {
		case err != nil || !address.Is4() || !address.IsGlobalUnicast():
			n.refuse("ipv4_address %q is not a valid IPv4 host address", network.Ipv4Address)
		case fixed.IsValid():
			n.refuse("it has ipv4_address in two networks, but in virtual time each service has one address")
		default:
			fixed = address
		}
	}
	return fixed
}

func (r *reader) checkAddresses(all []machine.Machine) {
	owners := map[netip.Addr]string{}
	for _, m := range all {
		if other, taken := owners[m.IP]; taken && m.IP.IsValid() {
			why := "it has the ipv4_address of " + other
			r.obstacles[why] = append(r.obstacles[why], m.Name)
		}
		owners[m.IP] = m.Name
	}
}

// extraHosts returns the lines that extra_hosts adds to /etc/hosts.
func (n *node) extraHosts() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(n.ExtraHosts)) {
		for _, address := range n.ExtraHosts[name] {
			if address == "host-gateway" {
				n.limit("%s was not reachable, because virtual time cannot reach your machine", name)
			} else {
				lines = append(lines, address+" "+name)
			}
		}
	}
	return lines
}
