//go:build linux

package main

import (
	"io"
	"net"
)

// runGreet sends a text to each connection. The text proves that the lab has reached this container, and not only a proxy of the engine.
func runGreet(port, text string) error {
	listener, err := net.Listen("tcp", ":"+port)
	if err != nil {
		return err
	}
	defer listener.Close()

	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		_, _ = io.WriteString(conn, text) // the lab tries again
		conn.Close()
	}
}
