//go:build linux

package main

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"raftlab/internal/containers"
)

// socket is a row of the tables that Documentation/networking/proc_net_tcp.rst of Linux describes.
type socket struct {
	local, remote netip.AddrPort
	listens       bool
}

// readSockets returns the TCP sockets of the network namespace of the agent that other hosts can reach. The directory proc is /proc.
func readSockets(proc string) (all []socket, err error) {
	const listening = "0A" // TCP_LISTEN
	for _, name := range []string{"net/tcp", "net/tcp6"} {
		table, err := os.ReadFile(filepath.Join(proc, name))
		if err != nil && (name == "net/tcp" || !errors.Is(err, fs.ErrNotExist)) { // the kernel may lack IPv6
			return nil, err
		}
		for line := range strings.Lines(string(table)) {
			fields := strings.Fields(line)
			if len(fields) < 4 || fields[0] == "sl" {
				continue
			}
			local, err := socketAddress(fields[1])
			remote, invalid := socketAddress(fields[2])
			if err != nil || invalid != nil {
				return nil, fmt.Errorf("read %s: %w", name, errors.Join(err, invalid))
			}
			if !local.Addr().IsLoopback() { // such as the name server of Docker
				all = append(all, socket{local, remote, fields[3] == listening})
			}
		}
	}
	return all, nil
}

func listeningPorts(sockets []socket) []int {
	ports := []int{}
	for _, s := range sockets {
		if s.listens {
			ports = append(ports, int(s.local.Port()))
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// runPorts prints the TCP ports that accept connections from other hosts.
func runPorts(proc string, stdout io.Writer) error {
	sockets, err := readSockets(proc)
	if err != nil {
		return err
	}
	return json.NewEncoder(stdout).Encode(listeningPorts(sockets))
}

// runConnections prints the other ends of the TCP connections. The end that closes a connection first keeps it in the table for a minute
// (TIME_WAIT), so short connections appear too.
func runConnections(proc string, stdout io.Writer) error {
	sockets, err := readSockets(proc)
	if err != nil {
		return err
	}
	ports, all := listeningPorts(sockets), []containers.Connection{}
	for _, s := range sockets {
		c := containers.Connection{Peer: s.remote.Addr().Unmap(), Accepted: slices.Contains(ports, int(s.local.Port()))}
		if !s.listens && !slices.Contains(all, c) {
			all = append(all, c)
		}
	}
	return json.NewEncoder(stdout).Encode(all)
}

// socketAddress reads a text such as 0100007F:1F40. The kernel prints each four bytes of the address as a number of this processor.
func socketAddress(text string) (netip.AddrPort, error) {
	host, number, _ := strings.Cut(text, ":")
	address, invalid := hex.DecodeString(host)
	for i := 0; i+4 <= len(address); i += 4 {
		binary.NativeEndian.PutUint32(address[i:], binary.BigEndian.Uint32(address[i:]))
	}
	ip, ok := netip.AddrFromSlice(address)
	port, err := strconv.ParseUint(number, 16, 16)
	if invalid != nil || err != nil || !ok {
		return netip.AddrPort{}, fmt.Errorf("%q is not the address of a socket", text)
	}
	return netip.AddrPortFrom(ip, uint16(port)), nil
}
