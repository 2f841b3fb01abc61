package main

import (
	"fmt"
	"net"
	"os"
	"testing"
)

// The node needs descriptors to ask the other nodes, and to create its log when one of them answers.
func TestANodeThatWaitsForItsClusterKeepsDescriptorsFromIdleClients(t *testing.T) {
	t.Parallel()
	const files = 256
	waiting := runWithFiles(t, files, "--join", freeAddress(t))
	waiting.awaitRefusal("starting", "waiting for a cluster member")
	for range files - 30 {
		conn, err := net.Dial("tcp", waiting.address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	waiting.ask(200, "GET", "/livez", "") // the node has accepted all earlier connections
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", waiting.cmd.Process.Pid))
	if err != nil || len(open) > files-filesReserved {
		t.Errorf("the node has %d of %d files open (error %v), want %d in reserve", len(open), files, err, filesReserved)
	}
}

func TestClientsThatNeverSendTheirBodyDoNotBlockANodeThatWaitsForItsCluster(t *testing.T) {
	t.Parallel()
	const files = 256
	waiting := runWithFiles(t, files, "--join", freeAddress(t))
	waiting.awaitRefusal("starting", "waiting for a cluster member")
	for range files / 2 {
		conn, err := net.Dial("tcp", waiting.address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprint(conn, "PUT /k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n")
	}
	waiting.ask(200, "GET", "/livez", "")
}
