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

// bufferMax is the default of net.core.rmem_max and wmem_max.
const bufferMax = 212992

type numericOption struct {
	Option
	usual  int32
	utmost int32 // if not zero, the valid values are those from 1 to this
}

// numeric contains the options that are a number (socket(7), tcp(7), ip(7)).
var numeric = [...]numericOption{
	wire.KeepAlive:     {Option{unix.SOL_SOCKET, unix.SO_KEEPALIVE}, 0, 0},
	wire.KeepIdle:      {Option{unix.SOL_TCP, unix.TCP_KEEPIDLE}, 7200, 32767},
	wire.KeepInterval:  {Option{unix.SOL_TCP, unix.TCP_KEEPINTVL}, 75, 32767},
	wire.KeepCount:     {Option{unix.SOL_TCP, unix.TCP_KEEPCNT}, 9, 127},
	wire.UserTimeout:   {Option{unix.SOL_TCP, unix.TCP_USER_TIMEOUT}, 0, 0},
	wire.UnsentMax:     {Option{unix.SOL_TCP, unix.TCP_NOTSENT_LOWAT}, 0, 0},
	wire.SendBuffer:    {Option{unix.SOL_SOCKET, unix.SO_SNDBUF}, bufferMax, 0},
	wire.ReceiveBuffer: {Option{unix.SOL_SOCKET, unix.SO_RCVBUF}, bufferMax, 0},
	reuseAddress:       {Option{unix.SOL_SOCKET, unix.SO_REUSEADDR}, 0, 0},
	reusePort:          {Option{unix.SOL_SOCKET, unix.SO_REUSEPORT}, 0, 0},
	receiveTOS:         {Option{unix.SOL_IP, unix.IP_RECVTOS}, 0, 0}, // Erlang copies these two at each accept
	receiveTTL:         {Option{unix.SOL_IP, unix.IP_RECVTTL}, 0, 0},
	onlyIPv6:           {Option{unix.SOL_IPV6, unix.IPV6_V6ONLY}, 0, 0},

	// These only change when packets leave, or what routers do. The lab's network has neither packets nor routers.
	{Option{unix.SOL_TCP, unix.TCP_NODELAY}, 0, 0},
	{Option{unix.SOL_TCP, unix.TCP_CORK}, 0, 0},
	{Option{unix.SOL_TCP, unix.TCP_QUICKACK}, 1, 0},
	{Option{unix.SOL_TCP, unix.TCP_MAXSEG}, 1448, 0},
	{Option{unix.SOL_TCP, unix.TCP_DEFER_ACCEPT}, 0, 0},
	{Option{unix.SOL_TCP, unix.TCP_FASTOPEN}, 0, 0},
	{Option{unix.SOL_SOCKET, unix.SO_BROADCAST}, 0, 0},
	{Option{unix.SOL_SOCKET, unix.SO_PRIORITY}, 0, 0},
	{Option{unix.SOL_SOCKET, unix.SO_DONTROUTE}, 0, 0},
	{Option{unix.SOL_SOCKET, unix.SO_OOBINLINE}, 0, 0},
	{Option{unix.SOL_SOCKET, unix.SO_INCOMING_NAPI_ID}, 0, 0},
	{Option{unix.SOL_IP, unix.IP_TOS}, 0, 0},
	{Option{unix.SOL_IP, unix.IP_TTL}, 64, 255},
	{Option{unix.SOL_IP, unix.IP_MTU_DISCOVER}, unix.IP_PMTUDISC_WANT, 0},
	{Option{unix.SOL_IP, unix.IP_MULTICAST_ALL}, 1, 0},
	{Option{unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT}, 0, 0},
	{Option{unix.SOL_IP, unix.IP_RECVERR}, 0, 0}, // the resolver of glibc sets it for a connected socket, which gets errors anyway

	// These concern only packets of IPv6.
	{Option{unix.SOL_IPV6, unix.IPV6_TCLASS}, 0, 0},
	{Option{unix.SOL_IPV6, unix.IPV6_RECVTCLASS}, 0, 0},
}

type options struct {
	values   [len(numeric)]int32
	linger   unix.Linger
	timeouts [2]unix.Timeval // SO_RCVTIMEO, and SO_SNDTIMEO
}

func usualOptions() (o options) {
	for i, known := range numeric {
		o.values[i] = known.usual
	}
	return o
}

func (o *options) has(index int) bool { return o.values[index] != 0 }

func indexOf(o Option) int {
	return slices.IndexFunc(numeric[:], func(known numericOption) bool { return known.Option == o })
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

// SetOption is setsockopt(2).
func (s *Socket) SetOption(o Option, value []byte) unix.Errno {
	i, structure := indexOf(o), s.structure(o)
	switch {
	case s.UDP && o.Level == unix.SOL_TCP, o.Level == unix.SOL_IPV6 && s.family == unix.AF_INET:
		return unix.ENOPROTOOPT
	case len(value) < len(structure), i >= 0 && len(value) < 4, i == onlyIPv6 && s.Local.port() != 0:
		return unix.EINVAL
	case structure != nil:
		copy(structure, value)
		if o.Name == unix.SO_LINGER && s.options.linger.Onoff != 0 && s.options.linger.Linger != 0 {
			s.stack.lab.Ignore("a close that waits (SO_LINGER)")
		}
		return 0
	case i < 0:
		s.stack.lab.Ignore(o.String())
		return 0
	}
	n := int32(binary.NativeEndian.Uint32(value))
	const sendMin, receiveMin = 4608, 2304 // SOCK_MIN_SNDBUF, SOCK_MIN_RCVBUF
	switch {
	case numeric[i].utmost != 0 && (n < 1 || n > numeric[i].utmost):
		return unix.EINVAL
	case (i == receiveTOS || i == receiveTTL) && n != 0:
		s.stack.lab.Ignore(o.String())
	case i == wire.SendBuffer:
		n = max(2*int32(min(uint32(n), bufferMax)), sendMin)
	case i == wire.ReceiveBuffer:
		n = max(2*int32(min(uint32(n), bufferMax)), receiveMin)
	}
	s.options.values[i] = n
	m := wire.Message{Op: wire.Option, A: int64(i), B: int64(n)}
	switch {
	case s.UDP || i > wire.ReceiveBuffer:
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
	kind, protocol := int32(unix.SOCK_STREAM), int32(unix.IPPROTO_TCP)
	if s.UDP {
		kind, protocol = unix.SOCK_DGRAM, unix.IPPROTO_UDP
	}
	switch i := indexOf(o); {
	case s.UDP && o.Level == unix.SOL_TCP, o.Level == unix.SOL_IPV6 && s.family == unix.AF_INET:
		return nil, unix.EOPNOTSUPP
	case i >= 0:
		return tracee.Bytes(s.options.values[i]), 0
	case s.structure(o) != nil:
		return s.structure(o), 0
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
