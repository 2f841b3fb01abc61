//go:build linux

package main

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unsafe"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// The states of TCP, as include/net/tcp_states.h of Linux numbers them.
const (
	tcpEstablished = 1
	tcpFinWait1    = 4
	tcpFinWait2    = 5
	tcpTimeWait    = 6
	tcpCloseWait   = 8
	tcpLastAck     = 9
	tcpListen      = 10
	tcpClosing     = 11
)

// connectedStates has a bit for each state that follows a complete handshake.
const connectedStates uint32 = 1<<tcpEstablished | 1<<tcpFinWait1 | 1<<tcpFinWait2 | 1<<tcpTimeWait | 1<<tcpCloseWait | 1<<tcpLastAck |
	1<<tcpClosing

// socket is a TCP socket in the network namespace of the agent.
type socket struct {
	local, remote netip.AddrPort
	state         uint8
	sequences     uint64 // the sequence numbers that it has received, and those that the peer has acknowledged; 0 if not known
}

// onLoopback is true of the name server of Docker, for example.
func (s socket) onLoopback() bool { return s.local.Addr().IsLoopback() }

// payload deducts SYN and FIN, which each take a sequence number (RFC 9293, section 3.4). Linux begins to count at a server after the
// handshake, and at a client before the acknowledgement of its SYN.
func (s socket) payload(accepted bool) uint64 {
	var flags uint64
	if !accepted {
		flags++
	}

	switch s.state {
	case tcpFinWait2, tcpCloseWait, tcpLastAck, tcpClosing: // one FIN has arrived, or has been acknowledged
		flags++
	}
	return s.sequences - min(flags, s.sequences)
}

// readSockets returns at least the sockets whose state has a bit in `states`.
func readSockets(states uint32) ([]socket, error) {
	sockets, err := diagnoseSockets(states)
	if err != nil { // the kernel lacks CONFIG_INET_TCP_DIAG, or a sandbox refuses netlink
		return readSocketTables("/proc")
	}
	return sockets, nil
}

// diagID is struct inet_diag_sockid of sock_diag(7). Its ports and addresses are in the byte order of the network.
type diagID struct {
	LocalPort, RemotePort [2]byte
	Local, Remote         [16]byte
	Interface             uint32
	Cookie                [2]uint32
}

// diagRequest is struct inet_diag_req of linux/inet_diag.h.
type diagRequest struct {
	Family, _, _, Extensions uint8
	ID                       diagID
	States, _                uint32
}

// diagBothFamilies is TCPDIAG_GETSOCK. For each request, the kernel walks its table of all connections of the machine. Unlike
// SOCK_DIAG_BY_FAMILY, this older type gets IPv4 and IPv6 in one walk (inet_diag_dump_compat in net/ipv4/inet_diag.c).
const diagBothFamilies = 18

// diagAnswer is struct inet_diag_msg. Attributes follow it.
type diagAnswer struct {
	Family, State, _, _ uint8
	ID                  diagID
	_                   [5]uint32
}

// diagInfo is INET_DIAG_INFO, the attribute with a struct tcp_info.
const diagInfo = 2

// diagnoseSockets uses sock_diag(7), which needs no capability.
func diagnoseSockets(states uint32) ([]socket, error) {
	conn, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	request := diagRequest{Family: unix.AF_INET, Extensions: 1 << (diagInfo - 1), States: states}
	data, err := binary.Append(nil, binary.NativeEndian, request)
	if err != nil {
		return nil, err
	}

	header := netlink.Header{Type: diagBothFamilies, Flags: netlink.Request | netlink.Dump}
	answers, err := conn.Execute(netlink.Message{Header: header, Data: data})
	if err != nil {
		return nil, err
	}

	var all []socket
	for _, answer := range answers {
		s, err := parseDiagAnswer(answer.Data)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

func parseDiagAnswer(data []byte) (socket, error) {
	var answer diagAnswer
	size, err := binary.Decode(data, binary.NativeEndian, &answer)
	if err != nil {
		return socket{}, err
	}

	s := socket{
		local:  diagAddress(answer.Family, answer.ID.Local, answer.ID.LocalPort),
		remote: diagAddress(answer.Family, answer.ID.Remote, answer.ID.RemotePort),
		state:  answer.State,
	}

	attributes, err := netlink.NewAttributeDecoder(data[size:])
	if err != nil {
		return socket{}, err
	}
	for attributes.Next() {
		if attributes.Type() != diagInfo {
			continue
		}

		var info unix.TCPInfo
		copy(unsafe.Slice((*byte)(unsafe.Pointer(&info)), unsafe.Sizeof(info)), attributes.Bytes()) // older kernels send less
		s.sequences = info.Bytes_received + info.Bytes_acked
	}
	return s, attributes.Err()
}

func diagAddress(family uint8, address [16]byte, port [2]byte) netip.AddrPort {
	ip := netip.AddrFrom16(address)
	if family == unix.AF_INET {
		ip = netip.AddrFrom4([4]byte(address[:]))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port[:]))
}

// readSocketTables reads the tables that Documentation/networking/proc_net_tcp.rst of Linux describes. They count no bytes.
func readSocketTables(proc string) ([]socket, error) {
	var all []socket
	for _, name := range []string{"net/tcp", "net/tcp6"} {
		table, err := os.ReadFile(filepath.Join(proc, name))
		lacksIPv6 := name == "net/tcp6" && errors.Is(err, fs.ErrNotExist)
		if err != nil && !lacksIPv6 {
			return nil, err
		}

		for line := range strings.Lines(string(table)) {
			fields := strings.Fields(line)
			if len(fields) < 4 || fields[0] == "sl" {
				continue
			}

			local, badLocal := socketAddress(fields[1])
			remote, badRemote := socketAddress(fields[2])
			state, badState := strconv.ParseUint(fields[3], 16, 8)
			if err := errors.Join(badLocal, badRemote, badState); err != nil {
				return nil, fmt.Errorf("read %s: %w", name, err)
			}
			all = append(all, socket{local: local, remote: remote, state: uint8(state)})
		}
	}
	return all, nil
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
