//go:build linux && (amd64 || arm64)

package main

import (
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"raftlab/internal/backend/containers"
)

func TestPortsAreThoseThatAcceptConnectionsFromOtherHosts(t *testing.T) {
	proc := t.TempDir()
	if err := os.Mkdir(filepath.Join(proc, "net"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, table := range map[string]string{
		"tcp": `  sl  local_address rem_address   st
   0: 0B00007F:A1B2 00000000:0000 0A
   1: 00000000:1F40 00000000:0000 0A
   2: 7F0012AC:1B59 00000000:0000 0A
   3: 020012AC:C000 030012AC:1F40 01
`, "tcp6": `   0: 00000000000000000000000000000000:1F40 00000000000000000000000000000000:0000 0A
   1: 00000000000000000000000001000000:0050 00000000000000000000000000000000:0000 0A
   2: 0000000000000000FFFF00000100007F:0051 00000000000000000000000000000000:0000 0A
   3: 00000000000000000000000000000000:18EB 00000000000000000000000000000000:0000 0A
`} {
		if err := os.WriteFile(filepath.Join(proc, "net", name), []byte(table), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sockets, err := readSocketTables(proc)
	if got := listeningPorts(sockets); err != nil || !slices.Equal(got, []int{6379, 7001, 8000}) {
		t.Errorf("the ports are %v (error %v), want each port once, without loopback and connections", got, err)
	}
}

func TestAConnectionKeepsItsServerWithoutAListenerAndAnAttemptIsNone(t *testing.T) {
	t.Parallel()
	const synSent = 2
	at := netip.MustParseAddrPort
	sockets := []socket{
		{local: at("10.0.0.2:80"), remote: at("10.0.0.3:40000"), state: tcpTimeWait},
		{local: at("10.0.0.2:40001"), remote: at("10.0.0.3:5432"), state: tcpEstablished, sequences: 8},
		{local: at("10.0.0.2:40002"), remote: at("10.0.0.3:5432"), state: synSent},
		{local: at("127.0.0.1:40003"), remote: at("127.0.0.1:80"), state: tcpEstablished},
	}

	peer := netip.MustParseAddr("10.0.0.3")
	want := []containers.Connection{
		{Peer: peer, Accepted: true, Port: 80, ClientPort: 40000},
		{Peer: peer, Port: 5432, ClientPort: 40001, Open: true, Bytes: 7},
	}
	if got := connections(sockets, portRange{32768, 60999}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTheKernelCountsOnlyThePayloadOfAConnection(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	check(err)
	defer client.Close()
	server, err := listener.Accept()
	check(err)
	defer server.Close()

	// The FIN of the server acknowledges the request.
	_, err = client.Write([]byte("hello"))
	check(err)
	_, err = io.ReadFull(server, make([]byte, 5))
	check(err)
	check(server.(*net.TCPConn).CloseWrite())
	_, err = io.ReadAll(client)
	check(err)

	sockets, err := diagnoseSockets(connectedStates)
	check(err)
	for accepted, end := range map[bool]net.Conn{false: client, true: server} {
		i := slices.IndexFunc(sockets, func(s socket) bool {
			return s.local.String() == end.LocalAddr().String() && s.remote.String() == end.RemoteAddr().String()
		})
		if i < 0 {
			t.Fatalf("the socket at %s is missing", end.LocalAddr())
		}
		if got := sockets[i].payload(accepted); got != 5 {
			t.Errorf("%+v has a payload of %d bytes, want 5", sockets[i], got)
		}
	}
}
