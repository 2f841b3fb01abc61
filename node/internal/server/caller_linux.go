package server

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// look asks the kernel for the state of a connection. `silent` is the time since the last bytes of the client arrived, also if this
// process was suspended since then and has read them later. `gone` is true if the client has closed the connection, or has shut down its
// direction of it. If the time is unknown, `silent` is 0.
//
// The state is that of RFC 9293 §3.3.2: a connection leaves the state ESTABLISHED when a FIN or RST arrives.
func look(conn syscall.RawConn) (silent time.Duration, gone bool) {
	var info *unix.TCPInfo
	var err error
	if failed := conn.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }); failed != nil {
		return 0, true // this process has closed the connection
	}
	if err != nil {
		return 0, false // not a TCP connection
	}
	return stateOf(info)
}

// stateOf returns what look returns. The state, or all times, are zero if the sandbox gVisor runs this process
// (getSockOptTCP in gvisor/pkg/sentry/socket/netstack). Both are then unknown, and only the context of a request tells that its client has gone.
func stateOf(info *unix.TCPInfo) (silent time.Duration, gone bool) {
	if info.Last_data_recv != 0 || info.Last_data_sent != 0 {
		silent = max(1, time.Duration(info.Last_data_recv)*time.Millisecond) // 0 would mean that the time is unknown
	}
	return silent, info.State != 0 && info.State != unix.BPF_TCP_ESTABLISHED
}

const canPeek = true

// hasEnded reports whether a read from the connection would return EOF or an error. hasEnded neither waits nor removes data (recv(2)).
func hasEnded(conn syscall.RawConn) bool {
	var n int
	var err error
	if conn.Control(func(fd uintptr) { n, _, err = unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT) }) != nil {
		return true // this process has closed the connection
	}
	return n <= 0 && err != unix.EAGAIN && err != unix.EINTR
}

// limitUnsent keeps the kernel from buffering much more than this for a client that does not read. A control group counts these buffers
// as memory of the node. TCP_NOTSENT_LOWAT does not limit the bytes in flight (tcp_notsent_lowat in Documentation/networking/ip-sysctl.rst).
func limitUnsent(conn syscall.RawConn, bytes int) {
	conn.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) }) // without it, the reply still works
}

// awaitSent waits until the kernel has sent nearly all that was written to a connection with limitUnsent, or until the write deadline.
// A write alone would not wait: tcp_sendmsg_locked (net/ipv4/tcp.c) fills a begun packet of up to 64 KiB without a look at the limit.
func awaitSent(conn syscall.RawConn) error {
	return conn.Write(func(fd uintptr) bool {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil || info.Notsent_bytes == 0 { // also in a sandbox that does not count them
			return true
		}
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0) // also makes the kernel wake the runtime (tcp_poll)
		return n != 0 || err != nil
	})
}
