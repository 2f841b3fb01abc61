//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"

	"raftlab/internal/backend/containers"
)

// runPorts prints the TCP ports that accept connections from other hosts.
func runPorts(stdout io.Writer) error {
	sockets, err := readSockets(1 << tcpListen)
	if err != nil {
		return err
	}

	return json.NewEncoder(stdout).Encode(listeningPorts(sockets))
}

func listeningPorts(sockets []socket) []int {
	ports := []int{}
	for _, s := range sockets {
		if s.state == tcpListen && !s.onLoopback() {
			ports = append(ports, int(s.local.Port()))
		}
	}

	slices.Sort(ports)
	return slices.Compact(ports)
}

// runConnections prints the TCP connections with other hosts. The end that closes a connection first keeps it in the table for a minute
// (TIME_WAIT), so short connections appear too.
func runConnections(stdout io.Writer) error {
	sockets, err := readSockets(1<<tcpListen | connectedStates)
	if err != nil {
		return err
	}

	return json.NewEncoder(stdout).Encode(connections(sockets, ephemeralPorts()))
}

func connections(sockets []socket, ephemeral portRange) []containers.Connection {
	listening := listeningPorts(sockets)

	all := []containers.Connection{}
	for _, s := range sockets {
		connected := connectedStates&(1<<s.state) != 0
		if !connected || s.onLoopback() {
			continue
		}

		// The kernel does not tell which end has connected. A server that shuts down has connections, but no listener any more.
		local := int(s.local.Port())
		remote := int(s.remote.Port())
		onlyPeerIsEphemeral := ephemeral.contains(remote) && !ephemeral.contains(local)
		accepted := slices.Contains(listening, local) || onlyPeerIsEphemeral

		c := containers.Connection{
			Peer:       s.remote.Addr().Unmap(),
			Accepted:   accepted,
			Port:       remote,
			ClientPort: local,
			Open:       s.state == tcpEstablished,
			Bytes:      s.payload(accepted),
		}
		if accepted {
			c.Port, c.ClientPort = local, remote
		}
		all = append(all, c)
	}
	return all
}

type portRange struct{ first, last int }

func (r portRange) contains(port int) bool { return r.first <= port && port <= r.last }

// ephemeralPorts returns the ports that the kernel gives to clients (Documentation/networking/ip-sysctl.rst).
func ephemeralPorts() portRange {
	ports := portRange{32768, 60999} // the default

	text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err == nil {
		_, _ = fmt.Sscan(string(text), &ports.first, &ports.last)
	}
	return ports
}
