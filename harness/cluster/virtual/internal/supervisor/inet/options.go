//go:build linux && amd64

package inet

import (
	"encoding/binary"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/internal/virtual/wire"
)

// Option is the level and the name of an option of a socket.
type Option struct{ Level, Name int32 }

func (o Option) String() string {
	return fmt.Sprintf("the socket option %d of level %d", o.Name, o.Level)
}

// Indexes in numeric, after those of package wire.
const (
	reuseAddress = wire.ReceiveBuffer + 1 + iota
	reusePort
	receiveTOS
	receiveTTL
	onlyIPv6
)

// numeric contains the options that are a number (socket(7), tcp(7), ip(7)).
var numeric = append(wire.SocketOptions[:], ownOptions[:]...)

var ownOptions = [...]wire.SocketOption{
	{Level: unix.SOL_SOCKET, Name: unix.SO_REUSEADDR},
	{Level: unix.SOL_SOCKET, Name: unix.SO_REUSEPORT},
	{Level: unix.SOL_IP, Name: unix.IP_RECVTOS}, // Erlang copies these two at each accept
	{Level: unix.SOL_IP, Name: unix.IP_RECVTTL},
	{Level: unix.SOL_IPV6, Name: unix.IPV6_V6ONLY},

	// These only change when packets leave, or what routers do. The lab's network has neither packets nor routers.
	{Level: unix.SOL_TCP, Name: unix.TCP_NODELAY},
	{Level: unix.SOL_TCP, Name: unix.TCP_CORK},
	{Level: unix.SOL_TCP, Name: unix.TCP_QUICKACK, Usual: 1},
	{Level: unix.SOL_TCP, Name: unix.TCP_MAXSEG, Usual: 1448},
	{Level: unix.SOL_TCP, Name: unix.TCP_DEFER_ACCEPT},
	{Level: unix.SOL_TCP, Name: unix.TCP_FASTOPEN},
	{Level: unix.SOL_SOCKET, Name: unix.SO_BROADCAST},
	{Level: unix.SOL_SOCKET, Name: unix.SO_PRIORITY},
	{Level: unix.SOL_SOCKET, Name: unix.SO_DONTROUTE},
	{Level: unix.SOL_SOCKET, Name: unix.SO_OOBINLINE},
	{Level: unix.SOL_SOCKET, Name: unix.SO_INCOMING_NAPI_ID},
	{Level: unix.SOL_IP, Name: unix.IP_TOS},
	{Level: unix.SOL_IP, Name: unix.IP_TTL, Usual: 64, Least: 1, Utmost: 255},
	{Level: unix.SOL_IP, Name: unix.IP_MTU_DISCOVER, Usual: unix.IP_PMTUDISC_WANT},
	{Level: unix.SOL_IP, Name: unix.IP_MULTICAST_ALL, Usual: 1},
	{Level: unix.SOL_IP, Name: unix.IP_BIND_ADDRESS_NO_PORT},
	{Level: unix.SOL_IP, Name: unix.IP_RECVERR}, // the resolver of glibc sets it for a connected socket, which gets errors anyway

	// These concern only packets of IPv6.
	{Level: unix.SOL_IPV6, Name: unix.IPV6_TCLASS},
	{Level: unix.SOL_IPV6, Name: unix.IPV6_RECVTCLASS},
}

type options struct {
	values   [len(wire.SocketOptions) + len(ownOptions)]int32
	linger   unix.Linger
	timeouts [2]unix.Timeval // SO_RCVTIMEO, and SO_SNDTIMEO
}

func usualOptions() (o options) {
	for i, known := range numeric {
		o.values[i] = known.Usual
	}
	return o
}

func (o *options) has(index int) bool { return o.values[index] != 0 }

func indexOf(o Option) int {
	return slices.IndexFunc(numeric, func(known wire.SocketOption) bool { return known.Level == o.Level && known.Name == o.Name })
}

// WantsErrorQueue reports whether Linux would keep the errors of ICMP for the socket (IP_RECVERR in ip(7)).
func (s *Socket) WantsErrorQueue() bool {
	return s.UDP && s.options.has(indexOf(Option{unix.SOL_IP, unix.IP_RECVERR}))
}

// Timeout returns the nanoseconds of SO_RCVTIMEO or SO_SNDTIMEO.
func (s *Socket) Timeout(name int) int64 { return s.options.timeouts[name-unix.SO_RCVTIMEO].Nano() }

// structure returns the memory of an option that is no number, or nil.
func (s *Socket) structure(o Option) []byte {
	switch o {
	case Option{unix.SOL_SOCKET, unix.SO_LINGER}:
		return tracee.MemoryOf(&s.options.linger)
	case Option{unix.SOL_SOCKET, unix.SO_RCVTIMEO}, Option{unix.SOL_SOCKET, unix.SO_SNDTIMEO}:
		return tracee.MemoryOf(&s.options.timeouts[o.Name-unix.SO_RCVTIMEO])
	}
	return nil
}

// lacksLevel reports whether the socket is not of the protocol to which an option belongs.
func (s *Socket) lacksLevel(o Option) bool {
	switch o.Level {
	case unix.SOL_TCP:
		return s.UDP
	case unix.SOL_IPV6:
		return s.family == unix.AF_INET
	}
	return false
}

// SetOption is setsockopt(2).
func (s *Socket) SetOption(o Option, value []byte) unix.Errno {
	i := indexOf(o)
	structure := s.structure(o)

	switch {
	case s.lacksLevel(o):
		return unix.ENOPROTOOPT
	case i >= 0:
		return s.setNumber(o, i, value)
	case structure == nil:
		s.stack.lab.Ignore(o.String())
		return 0
	case len(value) < len(structure):
		return unix.EINVAL
	}

	copy(structure, value)
	if o.Name == unix.SO_LINGER && s.options.linger.Onoff != 0 && s.options.linger.Linger != 0 {
		s.stack.lab.Ignore("a close that waits (SO_LINGER)")
	}
	return 0
}

// setNumber sets the option that has this index in numeric.
func (s *Socket) setNumber(o Option, i int, value []byte) unix.Errno {
	comesTooLate := i == onlyIPv6 && s.Local.port() != 0
	if len(value) < 4 || comesTooLate {
		return unix.EINVAL
	}

	n := int32(binary.NativeEndian.Uint32(value))
	if !numeric[i].Allows(n) {
		return unix.EINVAL
	}
	if (i == receiveTOS || i == receiveTTL) && n != 0 {
		s.stack.lab.Ignore(o.String())
	}

	n = wire.OptionValue(i, n)
	s.options.values[i] = n

	m := wire.Message{Op: wire.Option, A: int64(i), B: int64(n)}
	switch {
	case s.UDP || i > wire.ReceiveBuffer: // the lab does not need it
	case i < wire.UnsentMax:
		s.tell(m)
	default:
		lost, _ := s.ask(m) // a socket that has failed needs no room
		s.room -= lost
	}
	return 0
}

// Option is getsockopt(2).
func (s *Socket) Option(o Option) ([]byte, unix.Errno) {
	switch i := indexOf(o); {
	case s.lacksLevel(o):
		return nil, unix.EOPNOTSUPP
	case i >= 0:
		return tracee.Bytes(s.options.values[i]), 0
	case s.structure(o) != nil:
		return s.structure(o), 0
	}

	var kind, protocol int32 = unix.SOCK_STREAM, unix.IPPROTO_TCP
	if s.UDP {
		kind, protocol = unix.SOCK_DGRAM, unix.IPPROTO_UDP
	}

	switch o {
	case Option{unix.SOL_SOCKET, unix.SO_ERROR}:
		return tracee.Bytes(int32(s.report())), 0
	case Option{unix.SOL_SOCKET, unix.SO_TYPE}:
		return tracee.Bytes(kind), 0
	case Option{unix.SOL_SOCKET, unix.SO_PROTOCOL}:
		return tracee.Bytes(protocol), 0
	case Option{unix.SOL_SOCKET, unix.SO_DOMAIN}:
		return tracee.Bytes(s.family), 0
	case Option{unix.SOL_SOCKET, unix.SO_ACCEPTCONN}:
		return tracee.Bytes(int32(number(s.listens))), 0
	case Option{unix.SOL_IP, unix.IP_OPTIONS}:
		return nil, 0
	case Option{unix.SOL_TCP, unix.TCP_INFO}: // servers read the state to learn whether a client has gone
		return tracee.Bytes(unix.TCPInfo{State: s.state()}), 0
	}

	s.stack.lab.Refuse(o.String())
	return nil, unix.ENOPROTOOPT
}
