package labguest

import (
	"internal/strconv"
	"syscall"
	"unsafe"

	"labguest/wire"
)

// reusePort is SO_REUSEPORT, which package syscall does not name.
const reusePort = 15

// The indexes of knownOption. The first ones are those of package wire.
const (
	optionReuseAddress = wire.ReceiveBuffer + 1 + iota
	optionReusePort
	optionNoDelay
)

// ownOptions continues wire.SocketOptions with the other options that are a number (socket(7), tcp(7), ip(7)).
var ownOptions = [...]wire.SocketOption{
	{Level: syscall.SOL_SOCKET, Name: syscall.SO_REUSEADDR},
	{Level: syscall.SOL_SOCKET, Name: reusePort},
	{Level: syscall.IPPROTO_TCP, Name: syscall.TCP_NODELAY},

	// In a network without routers, these change nothing that a program can see. The lab names a broadcast when the program sends one.
	{Level: syscall.SOL_SOCKET, Name: syscall.SO_BROADCAST},
	{Level: syscall.SOL_SOCKET, Name: syscall.SO_PRIORITY},
	{Level: syscall.IPPROTO_IP, Name: syscall.IP_TOS},
	{Level: syscall.IPPROTO_IP, Name: syscall.IP_TTL, Usual: 64, Least: 1, Utmost: 255},
	{Level: syscall.IPPROTO_TCP, Name: syscall.TCP_QUICKACK, Usual: 1},
}

func knownOption(index int) wire.SocketOption {
	if index < len(wire.SocketOptions) {
		return wire.SocketOptions[index]
	}
	return ownOptions[index-len(wire.SocketOptions)]
}

// options contains the values of all known options.
type options [len(wire.SocketOptions) + len(ownOptions)]int32

func usualOptions() (o options) {
	for i := range o {
		o[i] = knownOption(i).Usual
	}
	return o
}

func findOption(level, name uintptr) int {
	for i := range len(options{}) {
		known := knownOption(i)
		if uintptr(known.Level) == level && uintptr(known.Name) == name {
			return i
		}
	}
	return -1
}

func describeOption(level, name uintptr) string {
	return "the socket option " + strconv.Itoa(int(name)) + " of level " + strconv.Itoa(int(level))
}

func (s *socket) setOption(level, name uintptr, value []byte) errno {
	i := findOption(level, name)
	switch {
	case s.udp && level == syscall.IPPROTO_TCP:
		return syscall.ENOPROTOOPT
	case level == syscall.SOL_SOCKET && name == syscall.SO_LINGER && len(value) >= syscall.SizeofLinger:
		s.linger = *(*syscall.Linger)(unsafe.Pointer(&value[0]))
		if s.linger.Onoff != 0 && s.linger.Linger != 0 {
			ignore("a close that waits (SO_LINGER)")
		}
		return 0
	case i < 0:
		ignore(describeOption(level, name))
		return 0
	case len(value) < 4:
		return syscall.EINVAL
	}
	n := *(*int32)(unsafe.Pointer(&value[0]))
	if !knownOption(i).Allows(n) {
		return syscall.EINVAL
	}
	if i == optionNoDelay && n == 0 {
		ignore("Nagle's algorithm (SetNoDelay)")
	}
	n = wire.OptionValue(i, n)
	s.options[i] = n
	m := wire.Message{Op: wire.Option, ID: s.id, A: int64(i), B: int64(n)}
	switch {
	case s.udp || i > wire.ReceiveBuffer:
	case i < wire.UnsentMax:
		tell(m)
	default:
		lost, _ := ask(m)
		s.room -= lost
	}
	return 0
}

// option answers getsockopt.
func (s *socket) option(level, name uintptr, to unsafe.Pointer, size *uint32) errno {
	var n int32
	value := unsafe.Slice((*byte)(unsafe.Pointer(&n)), 4)
	general := level == syscall.SOL_SOCKET
	switch i := findOption(level, name); {
	case s.udp && level == syscall.IPPROTO_TCP:
		return syscall.EOPNOTSUPP
	case i >= 0:
		n = s.options[i]
	case general && name == syscall.SO_ERROR:
		n = int32(s.report())
	case general && name == syscall.SO_TYPE:
		n = either[int32](s.udp, syscall.SOCK_DGRAM, syscall.SOCK_STREAM)
	case general && name == syscall.SO_PROTOCOL:
		n = either[int32](s.udp, syscall.IPPROTO_UDP, syscall.IPPROTO_TCP)
	case general && name == syscall.SO_DOMAIN:
		n = syscall.AF_INET
	case general && name == syscall.SO_ACCEPTCONN:
		n = either[int32](s.listens, 1, 0)
	case general && name == syscall.SO_LINGER:
		value = unsafe.Slice((*byte)(unsafe.Pointer(&s.linger)), syscall.SizeofLinger)
	case general && (name == syscall.SO_RCVTIMEO || name == syscall.SO_SNDTIMEO):
		// No socket has a timeout. grpc-go reads both for its statistics (Getsockopt in internal/channelz).
		value = make([]byte, unsafe.Sizeof(syscall.Timeval{}))
	case level == syscall.IPPROTO_TCP && name == syscall.TCP_INFO: // servers read the state to learn whether a client has gone
		value = make([]byte, *size+1)
		value[0] = s.state()
	default:
		_, err := refuse(describeOption(level, name), syscall.ENOPROTOOPT)
		return err
	}
	*size = uint32(copy(unsafe.Slice((*byte)(to), *size), value))
	return 0
}

func either[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

// state returns a number of include/net/tcp_states.h.
func (s *socket) state() byte {
	const established, halfClosed, closed, closeWait, listening = 1, 5, 7, 8, 10
	switch {
	case s.listens:
		return listening
	case !s.connected || s.ended && s.shut:
		return closed
	case s.ended:
		return closeWait
	case s.shut:
		return halfClosed
	}
	return established
}
