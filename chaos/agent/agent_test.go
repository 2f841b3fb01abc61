//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/internal/backend/rules"
)

func TestInvalidArgumentsAreUsageErrors(t *testing.T) {
	for _, args := range [][]string{
		{}, {"cut"}, {"cut", "--peer", "n1"}, {"cut", "--peer", "10.0.0.1/up"}, {"cut", "--peer", "::1%lo"},
		{"cut", "--peer", "10.0.0.1", "extra"}, {"cut", "--port", "1"}, {"heal", "now"}, {"mend"},
	} {
		if err := run(args, nil, &bytes.Buffer{}); !errors.Is(err, errUsage) {
			t.Errorf("agent %s: got the error %v, want a usage error", strings.Join(args, " "), err)
		}
	}
}

func TestServeAnswersALongCommand(t *testing.T) {
	var output strings.Builder
	err := serve(strings.NewReader(`["cut"`+strings.Repeat(`, "--peer", "10.0.0.1"`, 10_000)+`, "--peer", "n1"]`+"\n"), &output)
	if err != nil || !strings.Contains(output.String(), "is not an IP address") {
		t.Errorf("serve printed %q and returned %v, want a reply that refuses the last argument", output.String(), err)
	}
}

func drop(peer netip.Addr, direction string) rules.Drop {
	return rules.Drop{Peer: peer, Direction: direction}
}

func TestAPeerWithoutADirectionSelectsBothDirections(t *testing.T) {
	drops, err := rules.Parse("cut", []string{"--peer", "10.0.0.1", "--peer", "10.0.0.2/in"})
	one, two := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	want := []rules.Drop{drop(one, rules.In), drop(one, rules.Out), drop(two, rules.In)}
	if err != nil || fmt.Sprint(drops) != fmt.Sprint(want) {
		t.Fatalf("rules.Parse returned %v and the error %v, want %v", drops, err, want)
	}
}

const inNamespace = "RAFTLAB_AGENT_TEST_NAMESPACE"

func TestNftablesRulesDropPacketsInARealKernel(t *testing.T) {
	if os.Getenv(inNamespace) != "" {
		testRules(t)
		return
	}
	inOwnNamespace(t)
}

// inOwnNamespace runs the test again in a new network namespace, so that its rules cannot affect other programs.
func inOwnNamespace(t *testing.T) {
	t.Helper()
	inNamespaces(t, os.Getuid() != 0)
}

// inNamespaces is inOwnNamespace with or without a user namespace.
func inNamespaces(t *testing.T, user bool) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, "-test.run", "^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), inNamespace+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if user {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
	}
	out, err := cmd.CombinedOutput()
	// clone(2) gives ENOSPC if user.max_user_namespaces is 0, and EINVAL on a kernel without such namespaces.
	if errors.Is(err, os.ErrPermission) || errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EINVAL) {
		t.Skipf("this user cannot create a network namespace (%v); the container tests cover the same code", err)
	}
	if err != nil {
		t.Fatalf("the test failed in its own network namespace: %v\n%s", err, out)
	}
	if reason, _, skipped := strings.Cut(string(out), "--- SKIP"); skipped {
		t.Skipf("in its own network namespace: %q", reason)
	}
}

func testRules(t *testing.T) {
	loopbackUp(t)
	own, peer, other := netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3")
	do(t, "check")
	if c := counters(t); c.Table || len(c.Rules) != 0 {
		t.Fatalf("want no table and no rules before the cut, got %+v", c)
	}
	do(t, "cut", "--peer", peer.String()+"/out")
	do(t, "cut", "--peer", peer.String()+"/out", "--peer", other.String()+"/in") // a repeated cut must not add a second rule
	wantArrival(t, own, peer, false)
	wantArrival(t, other, own, false)
	wantArrival(t, peer, own, true) // only packets to the peer are cut
	c := counters(t)
	if !c.Table || len(c.Rules) != 2 || c.Rules[0].Drop != drop(other, rules.In) || c.Rules[1].Drop != drop(peer, rules.Out) ||
		c.Rules[0].Packets != 1 || c.Rules[1].Packets != 1 || c.Rules[1].Bytes == 0 {
		t.Fatalf("want two rules that dropped one packet each, got %+v", c)
	}
	do(t, "heal", "--peer", peer.String()+"/out")
	wantArrival(t, own, peer, true)
	if c := counters(t); len(c.Rules) != 1 || c.Rules[0].Drop != drop(other, rules.In) || c.Rules[0].Packets != 1 {
		t.Fatalf("one of two peers is healed, so want only the rule for the other peer; got %+v", c)
	}
	do(t, "cut", "--peer", peer.String()+"/out")
	do(t, "heal", "--peer", other.String(), "--peer", peer.String()) // removing the last rule also removes the table
	if c := counters(t); c.Table {
		t.Fatalf("both peers were healed, so want no table, got %+v", c)
	}
	do(t, "cut", "--peer", peer.String())
	do(t, "heal")
	do(t, "heal") // heal succeeds even if there is no rule
	if c := counters(t); c.Table {
		t.Fatalf("want no table after the heal, got %+v", c)
	}
	wantArrival(t, own, peer, true)
}

func TestNftablesRulesDropIPv6Packets(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		inOwnNamespace(t)
		return
	}
	loopbackUp(t)
	own := netip.IPv6Loopback()
	listener, err := net.ListenPacket("udp", "[::1]:0")
	if err != nil {
		t.Skip("this machine has no IPv6: ", err)
	}
	listener.Close()
	do(t, "cut", "--peer", "::1/out", "--peer", "127.0.0.2/out")
	wantArrival(t, own, own, false)
	if c := counters(t); len(c.Rules) != 2 || c.Rules[1].Peer != netip.IPv6Loopback() || c.Rules[1].Packets != 1 {
		t.Errorf("want two rules, of which the one for IPv6 dropped one packet; got %+v", c)
	}
	do(t, "heal")
	wantArrival(t, own, own, true)
	if c := counters(t); c.Table {
		t.Errorf("want no table after the heal, got %+v", c)
	}
}

func do(t *testing.T, args ...string) {
	t.Helper()
	if err := run(args, nil, &bytes.Buffer{}); err != nil {
		t.Fatalf("agent %s: %v", strings.Join(args, " "), err)
	}
}

func counters(t *testing.T) rules.Counters {
	t.Helper()
	var out bytes.Buffer
	var c rules.Counters
	if err := run([]string{"counters"}, nil, &out); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(out.Bytes(), &c); err != nil {
		t.Fatal(err)
	}
	return c
}

// wantArrival sends a UDP packet, and checks whether it arrives. The sender must get no error, as in a real partition.
func wantArrival(t *testing.T, from, to netip.Addr, want bool) {
	t.Helper()
	listener, err := net.ListenPacket("udp", netip.AddrPortFrom(to, 0).String())
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dialer := net.Dialer{LocalAddr: net.UDPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	conn, err := dialer.Dial("udp", listener.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("x")); err != nil {
		t.Errorf("the sender %s got the error %v, want none", from, err)
	}
	timeout := map[bool]time.Duration{true: 5 * time.Second, false: 200 * time.Millisecond}[want]
	listener.SetReadDeadline(time.Now().Add(timeout))
	if _, _, err := listener.ReadFrom(make([]byte, 1)); (err == nil) != want {
		t.Errorf("whether the packet from %s to %s arrived: got %v, want %v", from, to, err == nil, want)
	}
}

func loopbackUp(t *testing.T) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		t.Fatal(err)
	}
	lo.SetUint16(unix.IFF_UP)
	err = unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo)
	if errors.Is(err, os.ErrPermission) {
		t.Skip("this machine grants a user namespace without capabilities, as Ubuntu 24.04 does: ", err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestSIGTERMEndsTheInputOfACommandThatMustHealItsFault(t *testing.T) {
	stdin, lab := io.Pipe()
	defer lab.Close()
	copied := untilSIGTERM(stdin)
	if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if text, err := io.ReadAll(copied); len(text) > 0 || err != nil {
		t.Errorf("after SIGTERM, the input is %q with the error %v; want its end", text, err)
	}
}
