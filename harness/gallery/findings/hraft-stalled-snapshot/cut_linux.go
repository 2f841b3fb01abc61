package main

import (
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// dropPackets lets the TCP sockets of this process drop all that arrives, so that the kernel answers no keepalive probe. To its peers, the
// stopped process then looks like a machine without power. A socket filter needs no root (socket(7), SO_ATTACH_FILTER).
func dropPackets() {
	time.Sleep(500 * time.Millisecond) // the kernel would retransmit a part of the snapshot that is not yet acknowledged

	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	for _, file := range must(os.ReadDir("/proc/self/fd")) {
		fd := must(strconv.Atoi(file.Name()))
		protocol, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PROTOCOL)
		if err == nil && protocol == unix.IPPROTO_TCP && fd > unix.Stderr {
			check(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0))
			check(unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll))
		}
	}
}
