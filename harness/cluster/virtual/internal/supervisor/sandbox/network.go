//go:build linux && amd64

package sandbox

import (
	"encoding/binary"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// connect gives the service the interfaces lo and eth0, for programs that list them. No program gets a real socket of IP, and both ends of
// the cable are in the namespace, so no packet can leave it.
func (s *Sandbox) connect(address uint32) {
	p := s.spawner
	socket := func(family, kind int) int { return p.take(p.must("make a socket", unix.SYS_SOCKET, family, kind, 0)) }
	s.Door = socket(unix.AF_UNIX, unix.SOCK_STREAM)
	s.Inet = socket(unix.AF_INET, unix.SOCK_DGRAM)
	routes := socket(unix.AF_NETLINK, unix.SOCK_RAW)
	defer tracee.Close(routes)

	// The kernel would add addresses of IPv6 in its own time. Without IPv6, the file is missing.
	fd, err := p.call(unix.SYS_OPEN, "/proc/sys/net/ipv6/conf/all/disable_ipv6", unix.O_WRONLY)
	if err == nil {
		p.must("switch off IPv6", unix.SYS_WRITE, fd, "1", 1)
	}

	ip := binary.BigEndian.AppendUint32(nil, address)
	const loopback, ethernet, peer = 1, 2, 1 // two indexes of interfaces, and VETH_INFO_PEER
	link := func(index int32, name string) []byte {
		return slices.Concat(tracee.Bytes(unix.IfInfomsg{Index: index}), attribute(unix.IFLA_IFNAME, []byte(name+"\x00")),
			attribute(unix.IFLA_ADDRESS, append([]byte{2, byte(index)}, ip...)))
	}
	cable := attribute(unix.IFLA_INFO_DATA, attribute(peer, link(ethernet+1, "cable")))
	request(routes, "make eth0, which needs the module veth", unix.RTM_NEWLINK,
		link(ethernet, "eth0"), attribute(unix.IFLA_LINKINFO, append(attribute(unix.IFLA_INFO_KIND, []byte("veth")), cable...)))

	for _, index := range []int32{loopback, ethernet, ethernet + 1} {
		up := unix.IfInfomsg{Index: index, Flags: unix.IFF_UP, Change: unix.IFF_UP}
		request(routes, "start an interface", unix.RTM_SETLINK, tracee.Bytes(up))
	}
	request(routes, "give eth0 its address", unix.RTM_NEWADDR,
		tracee.Bytes(unix.IfAddrmsg{Family: unix.AF_INET, Prefixlen: 16, Index: ethernet}), attribute(unix.IFA_LOCAL, ip))

	// Start scripts learn their interface and their address from the default route. Nothing has the address of its gateway.
	route := unix.RtMsg{Family: unix.AF_INET, Table: unix.RT_TABLE_MAIN, Protocol: unix.RTPROT_BOOT, Type: unix.RTN_UNICAST}
	gateway := []byte{ip[0], ip[1], 255, 254}
	request(routes, "add the default route", unix.RTM_NEWROUTE, tracee.Bytes(route), attribute(unix.RTA_GATEWAY, gateway))

	s.awaitRunning("eth0")
	s.awaitRunning("cable")
}

// awaitRunning waits for IFF_RUNNING, without which libuv and others leave an interface out. The kernel sets it in its own time, when both
// ends of the cable are up (net/core/link_watch.c).
func (s *Sandbox) awaitRunning(name string) {
	question, err := unix.NewIfreq(name)
	tracee.Check("look at "+name, err)

	for range 10_000 {
		tracee.Check("look at "+name, unix.IoctlIfreq(s.Inet, unix.SIOCGIFFLAGS, question))
		if question.Uint16()&unix.IFF_RUNNING != 0 {
			return
		}
		time.Sleep(time.Millisecond)
	}
	tracee.Fail("the kernel has not started the interface %s in 10 s; try again when the machine is less busy", name)
}

// attribute encodes a struct rtattr with its data (rtnetlink(7)).
func attribute(kind uint16, data []byte) []byte {
	return slices.Concat(tracee.Bytes(uint16(unix.SizeofRtAttr+len(data)), kind), data, make([]byte, -len(data)&3))
}

func request(socket int, what string, kind uint16, parts ...[]byte) {
	body := slices.Concat(parts...)
	header := unix.NlMsghdr{Len: uint32(unix.SizeofNlMsghdr + len(body)), Type: kind,
		Flags: unix.NLM_F_REQUEST | unix.NLM_F_ACK | unix.NLM_F_CREATE}
	_, err := unix.Write(socket, append(tracee.Bytes(header), body...))
	tracee.Check(what, err)

	reply := make([]byte, 1024)
	_, err = unix.Read(socket, reply)
	tracee.Check(what, err)
	if code := int32(binary.NativeEndian.Uint32(reply[unix.SizeofNlMsghdr:])); code != 0 {
		tracee.Check(what, unix.Errno(-code))
	}
}
