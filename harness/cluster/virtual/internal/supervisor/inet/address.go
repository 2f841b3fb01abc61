//go:build linux && amd64

package inet

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Address is an IPv4 address times 65536, plus a port.
type Address int64

const localhost = Address(127<<24|1) << 16

func (a Address) ip() int64         { return int64(a >> 16) }
func (a Address) port() Address     { return a & 0xffff }
func (a Address) isLoopback() bool  { return a>>40 == 127 }
func (a Address) isMulticast() bool { return a.ip()>>28 == 0xe }
func (a Address) isBroadcast() bool { return a.ip()&0xffff == 0xffff } // the network has a prefix of 16 bits

// A service has no address of IPv6, as with net.ipv6.conf.all.disable_ipv6. A socket of IPv6 can still use IPv4, through [::] and mapped
// addresses, unless it has IPV6_V6ONLY (ipv6(7)).

// isDeaf reports whether nothing can reach the socket. The lab does not learn its address.
func (s *Socket) isDeaf() bool { return s.options.has(onlyIPv6) }

// The offsets in a struct sockaddr_in and in a struct sockaddr_in6.
const portAt, ip4At, ip6At, ip6End = 2, 4, 8, 24

// Decode returns the address in a struct sockaddr.
func (s *Socket) Decode(raw []byte) (Address, unix.Errno) {
	if len(raw) < unix.SizeofSockaddrInet4 {
		return 0, unix.EINVAL
	}

	family := raw[0]
	port := Address(binary.BigEndian.Uint16(raw[portAt:]))
	isIPv4 := family == unix.AF_INET || family == unix.AF_UNSPEC
	takesIPv4 := s.family == unix.AF_INET || s.UDP // udpv6_sendmsg in net/ipv6/udp.c
	switch {
	case isIPv4 && takesIPv4:
		return Address(binary.BigEndian.Uint32(raw[ip4At:]))<<16 | port, 0
	case s.family == unix.AF_INET6 && len(raw) < ip6End:
		return 0, unix.EINVAL
	case int32(family) != s.family:
		return 0, unix.EAFNOSUPPORT
	}

	ip := netip.AddrFrom16([16]byte(raw[ip6At:]))
	if ip.Is4In6() || ip.IsUnspecified() {
		return Address(binary.BigEndian.Uint32(raw[ip6End-4:]))<<16 | port, 0
	}

	// Each Go program binds [::1]:0 to learn whether it may use IPv6 (ipStackCapabilities.probe in net/ipsock_posix.go).
	onlyAsks := ip.IsLoopback() && port == 0
	if !onlyAsks {
		s.stack.lab.Refuse("IPv6")
	}
	return 0, unix.EADDRNOTAVAIL
}

// Encode returns a struct sockaddr of the socket's family.
func (s *Socket) Encode(a Address) []byte {
	raw := make([]byte, unix.SizeofSockaddrInet6)
	raw[0] = byte(s.family)
	binary.BigEndian.PutUint16(raw[portAt:], uint16(a))

	if s.family == unix.AF_INET {
		binary.BigEndian.PutUint32(raw[ip4At:], uint32(a.ip()))
		return raw[:unix.SizeofSockaddrInet4]
	}
	if a.ip() != 0 {
		binary.BigEndian.PutUint64(raw[ip6End-8:], 0xffff<<32|uint64(a.ip()))
	}
	return raw
}
