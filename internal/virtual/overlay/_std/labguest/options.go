package labguest

import (
	"internal/strconv"
	"math"
	"syscall"
	"unsafe"

	"labguest/wire"
)

// Options that package syscall does not name.
const (
	reusePort   = 15 // SO_REUSEPORT
	userTimeout = 18 // TCP_USER_TIMEOUT
	unsentMax   = 25 // TCP_NOTSENT_LOWAT
)

// The indexes in knownOptions. The first ones are those of package wire.
const (
	optionReuseAddress = wire.ReceiveBuffer + 1 + iota
	optionReusePort
	optionNoDelay
)

// bufferMax is the default of net.core.rmem_max and wmem_max, and the size of the buffers of UDP.
const bufferMax = 212992

// knownOptions contains the options that are a number, with their defaults and valid values (socket(7), tcp(7), ip(7)).
var knownOptions = [...]struct {
	level, name          uintptr
	usual, least, utmost int32
}{
	wire.KeepAlive:     {syscall.SOL_SOCKET, syscall.SO_KEEPALIVE, 0, math.MinInt32, math.MaxInt32},
	wire.KeepIdle:      {syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE, 7200, 1, 32767},
	wire.KeepInterval:  {syscall.IPPROTO_TCP, syscall.TCP_KEEPINTVL, 75, 1, 32767},
	wire.KeepCount:     {syscall.IPPROTO_TCP, syscall.TCP_KEEPCNT, 9, 1, 127},
	wire.UserTimeout:   {syscall.IPPROTO_TCP, userTimeout, 0, 0, math.MaxInt32},
	wire.UnsentMax:     {syscall.IPPROTO_TCP, unsentMax, 0, math.MinInt32, math.MaxInt32},
	wire.SendBuffer:    {syscall.SOL_SOCKET, syscall.SO_SNDBUF, bufferMax, math.MinInt32, math.MaxInt32},
	wire.ReceiveBuffer: {syscall.SOL_SOCKET, syscall.SO_RCVBUF, bufferMax, math.MinInt32, math.MaxInt32},
	optionReuseAddress: {syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 0, math.MinInt32, math.MaxInt32},
	optionReusePort:    {syscall.SOL_SOCKET, reusePort, 0, math.MinInt32, math.MaxInt32},
	optionNoDelay:      {syscall.IPPROTO_TCP, syscall.TCP_NODELAY, 0, math.MinInt32, math.MaxInt32},

	// In a network without routers, these change nothing that a program can see. The lab names a broadcast when the program sends one.
	{syscall.SOL_SOCKET, syscall.SO_BROADCAST, 0, math.MinInt32, math.MaxInt32},
	{syscall.SOL_SOCKET, syscall.SO_PRIORITY, 0, math.MinInt32, math.MaxInt32},
	{syscall.IPPROTO_IP, syscall.IP_TOS, 0, math.MinInt32, math.MaxInt32},
	{syscall.IPPROTO_IP, syscall.IP_TTL, 64, 1, 255},
	{syscall.IPPROTO_TCP, syscall.TCP_QUICKACK, 1, math.MinInt32, math.MaxInt32},
}

// options contains the values of knownOptions.
type options [len(knownOptions)]int32

func usualOptions() (o options) {
	for i, known := range knownOptions {
		o[i] = known.usual
	}
	return o
}

func findOption(level, name uintptr) int {
	for i, known := range knownOptions {
		if known.level == level && known.name == name {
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
	if n < knownOptions[i].least || n > knownOptions[i].utmost {
		return syscall.EINVAL
	}
	const sendMin, receiveMin = 4608, 2304 // SOCK_MIN_SNDBUF, SOCK_MIN_RCVBUF
	switch i {
	case wire.SendBuffer:
		n = max(2*int32(min(uint32(n), bufferMax)), sendMin)
	case wire.ReceiveBuffer:
		n = max(2*int32(min(uint32(n), bufferMax)), receiveMin)
	case optionNoDelay:
		if n == 0 {
			ignore("Nagle's algorithm (SetNoDelay)")
		}
	}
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
