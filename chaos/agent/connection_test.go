//go:build linux

package main

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"
)

// connect returns both ends of a new TCP connection.
func connect(t *testing.T, address string) (client, server *net.TCPConn) {
	t.Helper()
	off := net.ListenConfig{KeepAlive: -1} // the answer to a keep-alive would hide a reset that was lost
	listener, err := off.Listen(t.Context(), "tcp", net.JoinHostPort(address, "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dialed, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	for _, end := range []net.Conn{dialed, accepted} {
		end.SetDeadline(time.Now().Add(time.Minute))
		t.Cleanup(func() { end.Close() })
	}
	return dialed.(*net.TCPConn), accepted.(*net.TCPConn)
}

func wantReset(t *testing.T, end string, conn net.Conn) {
	t.Helper()
	if n, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the %s read %d bytes and got the error %v, want ECONNRESET", end, n, err)
	}
}

func TestAConnectionWithDataIsResetAtBothEnds(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		inOwnNamespace(t)
		return
	}
	loopbackUp(t)
	old, _ := connect(t, "127.0.0.2")
	for _, address := range []string{"127.0.0.2", "::1"} {
		s := shape(t, "--peer", "::1/out", "--reset", "1")
		client, server := connect(t, address) // without data, the connection is not reset
		io.WriteString(client, "hello")
		wantReset(t, "client", client)
		wantReset(t, "server", server)
		reset := uint64(1)
		if address == "127.0.0.2" {
			io.WriteString(old, "hello")
			wantReset(t, "client of an old connection", old)
			reset++
		}
		if all := s.all(); all[0].Reset+all[1].Reset != reset {
			t.Errorf("the counters are %+v, want %d reset connections", all, reset)
		}
		s.stop()
		client, server = connect(t, address)
		io.WriteString(client, "x")
		if n, err := server.Read(make([]byte, 1)); n != 1 {
			t.Errorf("after the end of agent shape, the server got the error %v, want a byte", err)
		}
	}
}

func TestAConnectionEndsAfterANumberOfBytes(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		inOwnNamespace(t)
		return
	}
	loopbackUp(t)
	data := bytes.Repeat([]byte("0123456789"), 30_000)
	for _, address := range []string{"127.0.0.2", "::1"} {
		old, oldServer := connect(t, address)
		io.WriteString(old, "before")
		io.ReadFull(oldServer, make([]byte, 6))
		s := shape(t, "--peer", "::1/out", "--end-after", "100001")
		for range 2 {
			client, server := connect(t, address)
			go client.Write(data)
			if got, err := io.ReadAll(server); err != nil || !bytes.Equal(got, data[:100_001]) {
				t.Errorf("the server of %s read %d bytes with the error %v, want the first 100,001 bytes and no error", address, len(got), err)
			}
			wantReset(t, "client", client)
		}
		go old.Write(data)
		if got, err := io.ReadAll(oldServer); err != nil || len(got) != 100_001 {
			t.Errorf("on an old connection, the server read %d bytes with the error %v, want 100,001 bytes since the start of the fault", len(got), err)
		}
		if all := s.all(); all[0].Ended+all[1].Ended != 3 {
			t.Errorf("the counters are %+v, want 3 ended connections", all)
		}
		s.stop()
	}
}

func TestAKeepAliveDoesNotCountAsAByte(t *testing.T) {
	client, server := netip.MustParseAddrPort("127.0.0.1:1000"), netip.MustParseAddrPort("127.0.0.2:2000")
	keepAlive := forged{from: client, to: server, sequence: 99, flags: ack}
	data := forged{from: client, to: server, sequence: 100, flags: ack, data: []byte("12345")}
	b := breaker{endAfter: 3, answer: func([]byte) {}, streams: map[[2]netip.AddrPort]*stream{}}

	b.breaks(keepAlive.packet(), &Passed{})
	last, _ := b.breaks(data.packet(), &Passed{})

	if s, _ := parseSegment(last); string(s.payload()) != "123" {
		t.Errorf("the server gets %q, want the first 3 bytes", s.payload())
	}
}
