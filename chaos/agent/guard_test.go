//go:build linux

package main

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/egress"
	"raftlab/internal/testenv"
)

// outsideAddress has a name server that knows every name, and servers at the TCP ports 1 and 2, in the namespace of the test.
const outsideAddress = "192.0.2.1"

// confined is a guarded namespace, whose only way out leads to the namespace of the test.
type confined struct {
	*testing.T
	namespace
	guard   *guard
	queried chan string // gets each name that reaches the name server
}

// confine returns false in the process that has only started the test in its own namespace.
func confine(t *testing.T, access egress.Access, hosts string) (c confined, isInside bool) {
	return confineBy(t, containers.Guard{Access: access}, hosts)
}

// confineBy adds the network of the namespace to the rules.
func confineBy(t *testing.T, rules containers.Guard, hosts string) (c confined, isInside bool) {
	_, err := exec.LookPath("ip")
	testenv.Require(t, err)
	if os.Getenv(inNamespace) == "" {
		inOwnNamespace(t)
		return c, false
	}

	c = confined{T: t, queried: make(chan string, 100)}
	made := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		err := unix.Unshare(unix.CLONE_NEWNET)
		if err == nil {
			c.File, err = os.Open(ownNamespace)
		}
		made <- err
	}()
	c.must(<-made)

	c.must(ip(fmt.Sprintf("link add out type veth peer name in netns /proc/%d/fd/%d", os.Getpid(), c.Fd()), "link set lo up", "link set out up",
		"address add 10.1.0.1/24 dev out", "address add "+outsideAddress+" dev out"))
	c.must(c.enter(func() error {
		return ip("link set lo up", "link set in up", "address add 10.1.0.2/24 dev in", "route add default via 10.1.0.1")
	}))
	c.serve()

	rules.Subnets = []netip.Prefix{netip.MustParsePrefix("10.1.0.0/24")}
	rules.Gateways = []netip.Addr{netip.MustParseAddr("10.1.0.1")}
	c.guard = newGuard(rules)
	c.must(c.guard.admit(arrival{Service: "api", Hosts: hosts}, c.namespace))
	return c, true
}

func ip(commands ...string) error {
	batch := exec.Command("ip", "-batch", "-")
	batch.Stdin = strings.NewReader(strings.Join(commands, "\n"))
	if said, err := batch.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, said)
	}
	return nil
}

func (c confined) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c confined) serve() {
	for _, port := range []string{":1", ":2"} {
		listener, err := net.Listen("tcp4", port)
		c.must(err)
		c.Cleanup(func() { listener.Close() })
	}

	server, err := net.ListenPacket("udp4", outsideAddress+":53")
	c.must(err)
	go func() {
		for buffer := make([]byte, 512); ; {
			size, from, _ := server.ReadFrom(buffer)
			var m dnsmessage.Message
			if m.Unpack(buffer[:size]) != nil {
				return
			}
			c.queried <- m.Questions[0].Name.String()

			m.Response = true
			header := dnsmessage.ResourceHeader{Name: dnsmessage.MustNewName("end.of.a.cname.chain."), Class: dnsmessage.ClassINET}
			m.Answers = []dnsmessage.Resource{{Header: header, Body: &dnsmessage.AResource{A: netip.MustParseAddr(outsideAddress).As4()}}}
			reply, _ := m.Pack()
			server.WriteTo(reply, from)
		}
	}()
}

func (c confined) dial(network, to string) (conn net.Conn, _ error) {
	err := c.enter(func() (err error) {
		conn, err = net.DialTimeout(network, to, time.Minute)
		return err
	})
	return conn, err
}

func (c confined) lookUp(name string) string {
	conn, err := c.dial("udp4", outsideAddress+":53")
	c.must(err)
	conn.SetDeadline(time.Now().Add(time.Minute))
	_, err = conn.Write(datagramData(query(c.T, outsideAddress, name, dnsmessage.TypeA)))
	c.must(err)

	buffer := make([]byte, 512)
	size, err := conn.Read(buffer)
	c.must(err)
	var m dnsmessage.Message
	c.must(m.Unpack(buffer[:size]))
	return address(m.Answers[0]).String()
}

// want fails unless a connection succeeds, or is refused instead of timing out.
func (c confined) want(to string, isOpen bool) {
	c.Helper()
	if _, err := c.dial("tcp4", to); (err == nil) != isOpen || err != nil && !errors.Is(err, unix.ECONNREFUSED) {
		c.Errorf("a connection to %s gives the error %v", to, err)
	}
}

func (c confined) wantAttempts(want string) {
	c.Helper()
	if report := c.guard.currentReport(); !strings.HasSuffix(report.Why(), "("+want+")") || report.Failure != "" {
		c.Errorf("got %s and the failure %q, want %s", report.Why(), report.Failure, want)
	}
}

func TestAConnectionThatLeavesIsRefusedAtOnceAndReportedByItsName(t *testing.T) {
	c, isInside := confine(t, egress.Access{Optional: []egress.Destination{{Host: "traces.example"}}}, "")
	if !isInside {
		return
	}

	for _, to := range []string{c.lookUp("db.example") + ":1", c.lookUp("traces.example") + ":1", outsideAddress + ":2", "10.1.0.1:1"} {
		c.want(to, false)
	}
	c.wantAttempts("to 192.0.2.1:2 from api, to db.example:1 from api, to host-gateway:1 from api")
	if len(c.queried) > 0 {
		t.Errorf("the name server has seen %s", <-c.queried)
	}
}

func TestAnAllowedDestinationOpensNoOther(t *testing.T) {
	c, isInside := confine(t, egress.Access{Allowed: []egress.Destination{{Host: "db.example", Port: 1}}}, "")
	if !isInside {
		return
	}

	c.want(c.lookUp("db.example")+":1", true)
	c.want(c.lookUp("db.example")+":2", false)
	c.want(c.lookUp("other.example")+":1", false)
	c.wantAttempts("to db.example:2 from api, to other.example:1 from api")
	if len(c.queried) != 2 {
		t.Errorf("the name server has seen %d queries, want only the two for db.example", len(c.queried))
	}
}

func TestAnAllowedDestinationMayBeAnAddressOrANameOfEtcHosts(t *testing.T) {
	allowed := []egress.Destination{{Host: outsideAddress, Port: 1}, {Host: "host.docker.internal", Port: 2}}
	c, isInside := confine(t, egress.Access{Allowed: allowed}, "10.1.0.1\thost.docker.internal\n")
	if !isInside {
		return
	}

	for to, isOpen := range map[string]bool{outsideAddress + ":1": true, outsideAddress + ":2": false, "10.1.0.1:1": false, "10.1.0.1:2": true} {
		c.want(to, isOpen)
	}
}

func TestAPortThatTheCopyKeepsIsOpenOnlyAtTheHost(t *testing.T) {
	c, isInside := confineBy(t, containers.Guard{Hosts: []netip.Addr{netip.MustParseAddr("10.1.0.1")}, Ports: []uint16{1}}, "")
	if !isInside {
		return
	}

	for to, isOpen := range map[string]bool{"10.1.0.1:1": true, "10.1.0.1:2": false, outsideAddress + ":1": false} {
		c.want(to, isOpen)
	}
}

func TestNoDatagramLeavesAndItsSenderGetsNoErrorEvenAfterTheEndOfTheGuard(t *testing.T) {
	c, isInside := confine(t, egress.Access{Allowed: []egress.Destination{{Host: outsideAddress, Port: 8}}}, "")
	if !isInside {
		return
	}
	var servers []net.PacketConn
	for _, port := range []string{":8", ":9"} {
		server, err := net.ListenPacket("udp4", outsideAddress+port)
		c.must(err)
		server.SetDeadline(time.Now().Add(time.Minute))
		servers = append(servers, server)
	}

	c.guard.guarded[0].queries.close()
	c.want(outsideAddress+":1", false)
	for _, port := range []string{":53", ":9", ":8"} {
		conn, err := c.dial("udp4", outsideAddress+port)
		c.must(err)
		_, err = conn.Write(datagramData(query(t, outsideAddress, "db.example", dnsmessage.TypeA)))
		c.must(err)
	}

	// The allowed datagram is the last, so the others would have arrived before it.
	_, _, err := servers[0].ReadFrom(make([]byte, 512))
	c.must(err)
	_, err = servers[0].WriteTo([]byte("first"), servers[1].LocalAddr())
	c.must(err)
	if size, _, err := servers[1].ReadFrom(make([]byte, 512)); err != nil || size != len("first") || len(c.queried) > 0 {
		t.Errorf("%d bytes and %d queries have left, and the error is %v", size, len(c.queried), err)
	}
}
