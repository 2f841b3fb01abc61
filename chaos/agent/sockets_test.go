//go:build linux

package main

import (
	"net"
	"slices"
	"testing"
)

func TestOneRequestListsTheSocketsOfBothFamilies(t *testing.T) {
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		conn, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		sockets, err := diagnoseSockets(connectedStates | 1<<tcpListen)
		for _, local := range []net.Addr{listener.Addr(), conn.LocalAddr()} {
			if !slices.ContainsFunc(sockets, func(s socket) bool { return s.local.String() == local.String() }) {
				t.Errorf("the list lacks %v (error %v)", local, err)
			}
		}
	}
}
