package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/testenv"
)

// A proxy gives up on a node that hangs, and repeats the request at another node. The client goes on with newer writes. When the first
// node continues, it finds the old requests in the buffers of closed connections.
func TestASuspendedNodeDropsTheRequestsThatAProxyHasSentElsewhere(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	drop := func(hung *member, key string) {
		t.Helper()
		handled := hung.handledPuts()
		hung.suspend()
		hung.leaveRequest("PUT /" + key + " HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\none").Close()
		await(t, func() string { // if the leader hangs, the others first elect another one
			if status, reply := nodes[2].request("PUT", "/"+key, "two"); status != 200 {
				return reply
			}
			return ""
		})
		hung.resume()
		await(t, func() string {
			if hung.handledPuts() == handled {
				return "the resumed node has not handled the request"
			}
			return ""
		})
		if got := nodes[2].ask(200, "GET", "/"+key, ""); got != "two" {
			t.Errorf("%s has the value %q, want %q, because the client of the first value left before the second one was written", key, got, "two")
		}
	}
	for i := range 4 {
		drop(nodes[1], fmt.Sprint("follower", i))
	}
	drop(nodes[0], "leader")
}

// The Go client gives a large value the longest timeout, and stays with a node for as long as the value may be on its way.
func TestAForwardedWriteDoesNotWaitForASuspendedLeaderUntilItsTimeout(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	nodes[1].put("k", "v")
	nodes[0].suspend()

	_, reply := nodes[1].request("PUT", "/k?timeout=60s", "w")
	if strings.Contains(reply, `"timeout"`) {
		t.Errorf("the write has waited for a minute: %s", reply)
	}
}

// A proxy can keep the connection open. The timeout of a request then includes the time in which the node could not read it.
func TestATimeoutIncludesTheTimeBeforeTheNodeReadsTheRequest(t *testing.T) {
	t.Parallel()
	n := start(t, "", t.TempDir())
	n.suspend()
	conn := n.leaveRequest("PUT /x?timeout=300ms HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\nConnection: close\r\n\r\none")
	defer conn.Close()
	<-time.After(400 * time.Millisecond) // longer than the timeout in the request
	n.resume()
	if reply, err := io.ReadAll(conn); err != nil || !regexp.MustCompile(`(?s)^HTTP/1.1 503 .*"abandoned".*"definite":true`).Match(reply) {
		t.Errorf("the request got the reply %s and the error %v, want the definite error \"abandoned\"", reply, err)
	}
	n.ask(404, "GET", "/x", "")
}

// suspend returns when all threads of the node have stopped. Until then, the node could still read a request.
func (m *member) suspend() {
	m.t.Helper()
	m.signal(syscall.SIGSTOP)
	var status syscall.WaitStatus
	for {
		_, err := syscall.Wait4(m.cmd.Process.Pid, &status, syscall.WUNTRACED, nil)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil || !status.Stopped() {
			m.t.Fatalf("the node did not stop: wait status %v, error %v", status, err)
		}
		return
	}
}

func (m *member) resume() { m.signal(syscall.SIGCONT) }

func (m *member) signal(s syscall.Signal) {
	m.t.Helper()
	if err := m.cmd.Process.Signal(s); err != nil {
		m.t.Fatal(err)
	}
}

// leaveRequest sends a request and does not wait for the reply.
func (m *member) leaveRequest(text string) net.Conn {
	m.t.Helper()
	conn, err := net.Dial("tcp", m.address)
	if err != nil {
		m.t.Fatal(err)
	}
	if _, err := io.WriteString(conn, text); err != nil {
		m.t.Fatal(err)
	}
	return conn
}

var handledPuts = regexp.MustCompile(`raftd_proposals_total{operation="put",outcome="[a-z_]+"} (\d+)`)

// handledPuts returns the number of PUTs that the node has proposed or refused to propose since its start.
func (m *member) handledPuts() (n int) {
	m.t.Helper()
	for _, line := range handledPuts.FindAllStringSubmatch(m.ask(200, "GET", "/metrics", ""), -1) {
		count, _ := strconv.Atoi(line[1]) // the expression matches only digits
		n += count
	}
	return n
}
