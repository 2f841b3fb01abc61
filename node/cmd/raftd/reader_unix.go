//go:build unix

package main

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// readerHasEnded reports whether the output is a pipe or a socket whose other end is closed. poll(2) tells this without being asked.
func readerHasEnded(output io.Writer) bool {
	file, ok := output.(*os.File)
	if !ok {
		return false
	}

	polled := []unix.PollFd{{Fd: int32(file.Fd())}}
	_, err := unix.Poll(polled, 0)
	return err == nil && polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}
