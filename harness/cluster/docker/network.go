package docker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"raftlab/internal/host/ownname"
)

// inFreeSubnet calls `create` with an unused subnet for a network. The lab gives each node a fixed address in this subnet,
// because the rules that cut links contain the addresses of nodes.
func (e *engine) inFreeSubnet(ctx context.Context, create func(*network.IPAM) error) (netip.Prefix, error) {
	var last error
	for range 20 {
		subnet, err := e.freeSubnet(ctx)
		if err != nil {
			return netip.Prefix{}, err
		}
		err = create(&network.IPAM{Driver: "default", Config: []network.IPAMConfig{{Subnet: subnet, Gateway: host(subnet, 1)}}})
		if err == nil {
			return subnet, nil
		}
		// Another process may have taken the subnet since freeSubnet has checked it.
		if !taken(err) {
			return netip.Prefix{}, fmt.Errorf("docker: create network: %w", err)
		}
		last = err
	}
	return netip.Prefix{}, fmt.Errorf("docker: create network: no free subnet in 20 attempts: %w", last)
}

// taken reports whether the engine refuses a subnet because it is in use. Docker says "Pool overlaps with other one on this address space",
// and Podman "subnet 10.192.0.0/24 is already used on the host or by another config". Both reply with a general status.
func taken(err error) bool {
	return strings.Contains(err.Error(), "overlap") || strings.Contains(err.Error(), "already used")
}

// freeSubnet returns a random /24 of 10.192.0.0/10 that neither the engine nor this machine uses.
func (e *engine) freeSubnet(ctx context.Context) (netip.Prefix, error) {
	used, err := e.usedSubnets(ctx)
	if err != nil {
		return netip.Prefix{}, err
	}
	for range 1000 {
		subnet := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(192 + rand.IntN(64)), byte(rand.IntN(256)), 0}), 24)
		if !slices.ContainsFunc(used, subnet.Overlaps) {
			return subnet, nil
		}
	}
	return netip.Prefix{}, errors.New("docker: no free subnet in 10.192.0.0/10: remove unused networks (" + ownname.Command() + " clean)")
}

func (e *engine) usedSubnets(ctx context.Context) ([]netip.Prefix, error) {
	networks, err := e.api.NetworkList(ctx, client.NetworkListOptions{})
	if err != nil {
		return nil, fmt.Errorf("docker: list networks: %w", err)
	}
	var used []netip.Prefix
	for _, n := range networks.Items {
		for _, config := range n.IPAM.Config {
			if config.Subnet.IsValid() {
				used = append(used, config.Subnet)
			}
		}
	}
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("docker: list addresses: %w", err)
	}
	for _, a := range addresses {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			used = append(used, prefix.Masked())
		}
	}
	return used, nil
}

func host(subnet netip.Prefix, n int) netip.Addr {
	bytes := subnet.Addr().As4()
	bytes[3] = byte(n)
	return netip.AddrFrom4(bytes)
}
