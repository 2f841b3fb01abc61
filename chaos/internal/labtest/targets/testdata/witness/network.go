package main

import (
	"encoding/binary"
	"errors"
	"io"
	"log"
	"net"
	"os"
	"time"
)

const echoPort = "9000"

// echo returns all bytes and datagrams to their sender.
func echo() {
	listener, err1 := net.Listen("tcp", ":"+echoPort)
	packets, err2 := net.ListenPacket("udp", ":"+echoPort)
	if err1 != nil || err2 != nil {
		log.Fatal(err1, err2)
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				defer conn.Close()
				io.Copy(struct{ io.Writer }{conn}, struct{ io.Reader }{conn})
			}()
		}
	}()
	go func() {
		for data := make([]byte, 8); ; {
			_, from, err := packets.ReadFrom(data)
			if err == nil {
				packets.WriteTo(data, from)
			}
		}
	}()
}

// watchPeers talks to each address of a name.
func watchPeers(name string) {
	known := map[string]bool{}
	for range time.Tick(3 * tick) {
		addresses, err := net.LookupHost(name)
		if err != nil && len(known) > 0 {
			saw("no address of " + name)
		}
		for _, address := range addresses {
			if !known[address] {
				known[address] = true
				go watchStream(name, net.JoinHostPort(address, echoPort))
				go watchDatagrams(name, net.JoinHostPort(address, echoPort))
			}
		}
	}
}

// watchStream logs nothing before the first answer, because the peer may start later.
func watchStream(name, address string) {
	answered := false
	for ; ; time.Sleep(tick) {
		conn, err := net.DialTimeout("tcp", address, silent)
		for data := make([]byte, 256); err == nil; time.Sleep(tick) {
			began := time.Now()
			conn.SetDeadline(began.Add(silent))
			_, err = conn.Write(data)
			if err == nil {
				_, err = io.ReadFull(conn, data)
			}
			if answered && time.Since(began) > slow {
				saw("a slow link to " + name)
			}
			answered = answered || err == nil
		}
		var failed net.Error
		switch {
		case !answered:
		case errors.Is(err, os.ErrDeadlineExceeded), errors.As(err, &failed) && failed.Timeout():
			saw("silence from " + name)
		case conn != nil:
			saw("a broken connection to " + name)
		}
		if conn != nil {
			conn.Close()
		}
	}
}

func watchDatagrams(name, address string) {
	conn, err := net.Dial("udp", address)
	if err != nil || name != "hub" {
		return
	}
	go func() {
		for n := uint64(1); ; n++ {
			conn.Write(binary.BigEndian.AppendUint64(nil, n))
			time.Sleep(tick / 2)
		}
	}()
	seen, highest := map[uint64]bool{}, uint64(0)
	for data := make([]byte, 8); ; {
		_, err := conn.Read(data)
		n := binary.BigEndian.Uint64(data)
		switch {
		case err != nil:
			time.Sleep(tick)
		case seen[n]:
			saw("a duplicate from " + name)
		case n < highest:
			saw("a late datagram from " + name)
		}
		seen[n], highest = true, max(highest, n)
	}
}
