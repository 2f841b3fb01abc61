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
)

// runPorts prints the TCP ports on which the network namespace of the agent accepts connections from other hosts. The directory proc
// is /proc, whose tables are described in Documentation/networking/proc_net_tcp.rst of Linux.
func runPorts(proc string, stdout io.Writer) error {
	const listening = "0A" // TCP_LISTEN
	ports := []int{}
	for _, name := range []string{"net/tcp", "net/tcp6"} {
		table, err := os.ReadFile(filepath.Join(proc, name))
		if err != nil && (name == "net/tcp" || !errors.Is(err, fs.ErrNotExist)) { // the kernel may lack IPv6
			return err
		}
		for line := range strings.Lines(string(table)) {
			fields := strings.Fields(line)
			if len(fields) < 4 || fields[3] != listening {
				continue
			}
			local, err := socketAddress(fields[1])
			if err != nil {
				return fmt.Errorf("read %s: %w", name, err)
			}
			if !local.Addr().IsLoopback() { // such as the name server of Docker
				ports = append(ports, int(local.Port()))
			}
		}
	}
	slices.Sort(ports)
	return json.NewEncoder(stdout).Encode(slices.Compact(ports))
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
