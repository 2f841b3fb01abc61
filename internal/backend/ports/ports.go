// Package ports reserves ports on the loopback address for programs that stop and start again.
package ports

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
)

// Free reserves a free local address. Linux chooses higher ports for outgoing connections, so no outgoing connection can
// take the port of a stopped node.
func Free() (address string, reserved io.Closer, err error) {
	const low, high = 12000, 32000
	for range 1000 {
		address = fmt.Sprintf("127.0.0.1:%d", low+rand.IntN(high-low))
		reserved, err = Reserve(address)
		if err == nil {
			return address, reserved, nil
		}
	}
	return "", nil, fmt.Errorf("found no free port between %d and %d on 127.0.0.1: %w", low, high, err)
}

// Reserve locks an address until the caller closes the result, so that no other cluster uses the port of a stopped node. The
// lock is an abstract Unix socket, which the kernel removes when the lab ends. Reserve returns an error if the address is in use.
func Reserve(address string) (io.Closer, error) {
	lock, err := net.Listen("unix", "@raftlab-"+address)
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", address)
	if err == nil {
		err = l.Close()
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}
