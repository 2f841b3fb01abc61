//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// serveNames answers each question about an address: db1 has 10.0.0.1, and every other name has 10.0.0.3.
func serveNames(t *testing.T, address string) {
	t.Helper()
	server, err := net.ListenPacket("udp", net.JoinHostPort(address, "53"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	go func() {
		buffer := make([]byte, 1500)
		for {
			n, from, err := server.ReadFrom(buffer)
			if err != nil {
				return
			}
			var m dnsmessage.Message
			if m.Unpack(buffer[:n]) != nil {
				continue
			}
			m.Response, m.RecursionAvailable, m.Additionals = true, true, nil
			if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
				ip := [4]byte{10, 0, 0, 3}
				if q.Name.String() == "db1." {
					ip[3] = 1
				}
				m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 9}, Body: &dnsmessage.AResource{A: ip}}}
			}
			answer, _ := m.Pack()
			server.WriteTo(answer, from)
		}
	}()
}

func TestTheAnswersOfNameServersCanBeLostOrLate(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		inOwnNamespace(t)
		return
	}
	loopbackUp(t)
	testAnswers(t, answerCase{[]string{"--loss", "1"}, "timeout", "lost"}, answerCase{[]string{"--delay", "300ms"}, "10.0.0.1", "held"})
}

func TestTheAnswersOfNameServersCanBeWrong(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		inOwnNamespace(t)
		return
	}
	loopbackUp(t)
	if refusesAnswers() {
		t.Skip(errChangesDropped)
	}
	testAnswers(t,
		answerCase{[]string{"--answer", "other"}, "10.0.0.2", "changed"},
		answerCase{[]string{"--answer", "10.9.9.9"}, "10.9.9.9", "changed"},
		answerCase{[]string{"--answer", "2001:db8::1"}, "not found", "changed"},
		answerCase{[]string{"--answer", "nxdomain"}, "not found", "changed"})
}

func refusesAnswers() bool {
	err := run(strings.Fields("shape --peer 0.0.0.0/in --names db --answer nxdomain"), strings.NewReader(""), io.Discard)
	return errors.Is(err, errChangesDropped)
}

type answerCase struct {
	args         []string
	want, passed string // the answer about db1, and the counter that grows
}

func testAnswers(t *testing.T, cases ...answerCase) {
	for _, server := range []string{"127.0.0.2", "::1"} {
		serveNames(t, server)
		resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "udp", net.JoinHostPort(server, "53"))
		}}
		// lookup returns the address of a name, or the kind of the error.
		lookup := func(name string, timeout time.Duration) string {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			found, err := resolver.LookupNetIP(ctx, "ip4", name+".")
			var failed *net.DNSError
			switch {
			case err == nil && len(found) == 1:
				return found[0].String()
			case errors.As(err, &failed) && failed.IsNotFound:
				return "not found"
			case errors.As(err, &failed) && failed.IsTimeout:
				return "timeout"
			}
			return fmt.Sprint(found, err)
		}
		for _, c := range cases {
			s := shape(t, append(c.args, "--peer", "0.0.0.0/in", "--peer", "::/in", "--names", "db*,x", "--node", "10.0.0.1,::7", "--node", "10.0.0.2")...)
			began := time.Now()
			timeout := time.Minute
			if c.want == "timeout" {
				timeout = time.Second
			}
			if got := lookup("db1", timeout); got != c.want {
				t.Errorf("with %v at %s, db1 has the address %s, want %s", c.args, server, got, c.want)
			}
			if took := time.Since(began); c.passed == "held" && took < 290*time.Millisecond {
				t.Errorf("the answer was late by %v, want 300ms", took)
			}
			if got := lookup("app", time.Minute); got != "10.0.0.3" { // the fault does not select this name
				t.Errorf("with %v at %s, app has the address %s, want 10.0.0.3", c.args, server, got)
			}
			var sum Passed
			for _, p := range s.all() {
				sum.Packets, sum.Lost, sum.Changed, sum.Held = sum.Packets+p.Packets, sum.Lost+p.Lost, sum.Changed+p.Changed, sum.Held+p.Held
			}
			grew := map[string]bool{"lost": sum.Lost > 0, "changed": sum.Changed > 0, "held": sum.Held > 290*time.Millisecond}
			if sum.Packets == 0 || !grew[c.passed] {
				t.Errorf("with %v at %s, the counters are %+v, want answers that were %s", c.args, server, sum, c.passed)
			}
			s.stop()
			if got := lookup("db1", time.Minute); got != "10.0.0.1" {
				t.Errorf("after %v at %s, db1 has the address %s, want 10.0.0.1", c.args, server, got)
			}
		}
	}
}

func TestAWrongAddressBelongsToAnotherNode(t *testing.T) {
	ip := netip.MustParseAddr
	r := resolver{answer: "other", nodes: [][]netip.Addr{{ip("10.0.0.1"), ip("10.1.0.1")}, {ip("fd00::2")}, {ip("10.0.0.3")}}}
	for right, want := range map[string]string{"10.0.0.1": "10.0.0.3", "10.1.0.1": "10.0.0.3", "10.0.0.3": "10.0.0.1", "10.9.9.9": "10.0.0.1", "fd00::2": "invalid IP"} {
		if got := r.instead(ip(right)).String(); got != want {
			t.Errorf("instead of %s, a node gets %s, want %s", right, got, want)
		}
	}
}
