package compose

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

// listening is a system that keeps the pieces, and holds those that begin with "held".
type listening struct {
	harness.System

	mu     sync.Mutex
	tap    containers.Tap
	err    error
	pieces []containers.Piece
}

func (l *listening) Tapped(tap containers.Tap, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err = err; tap != nil {
		l.tap = tap
	}
}

func (l *listening) See(p containers.Piece) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p.Data = slices.Clone(p.Data[:min(len(p.Data), 100)])
	l.pieces = append(l.pieces, p)
	return strings.HasPrefix(string(p.Data), "held")
}

// seen returns the pieces of the newest connection as a text such as "→ping ←pong →END", and the last one.
func (l *listening) seen() (text string, last containers.Piece) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.pieces {
		if p.Conn < last.Conn {
			continue
		}
		if p.Conn > last.Conn {
			text = ""
		}
		last = p
		text += map[bool]string{true: " →", false: " ←"}[last.FromClient] + map[bool]string{true: "GAP"}[last.Gap]
		text += string(last.Data) + map[bool]string{true: "END"}[last.End]
	}
	return strings.TrimSpace(text), last
}

// tapped is a copy of a project whose services a and b run testdata/peer.
type tapped struct {
	*testing.T
	*listening
	c   *Cluster
	ctx context.Context
}

func startTapped(t *testing.T, peerImage string) tapped {
	return startTappedProject(t, strings.NewReplacer("IMAGE", peerImage, "SUBNET", newSubnet()).Replace(`
services:
  a: {image: IMAGE, ports: ["8000"]}
  b: {image: IMAGE, ports: ["8000"]}
networks: {default: {enable_ipv6: true, ipam: {config: [{subnet: "fd00:7261:SUBNET::/64"}]}}}`))
}

func startTappedProject(t *testing.T, project string) tapped {
	return startTappedWith(t, project, Options{})
}

func startTappedWith(t *testing.T, project string, o Options) tapped {
	o.File = write(t, "compose.yaml: "+project)
	o.Application = true
	o.RunID = unique("tap")
	o.AgentImage = image
	p := tapped{T: t, listening: &listening{System: kvdtest.New(image, "")}, ctx: kvdtest.Deadline(t, 10*time.Minute)}

	var err error
	p.c, err = Start(p.ctx, p.listening, o)
	p.must(err)
	t.Cleanup(func() { p.c.Close(context.Background()) })
	if p.tap == nil {
		t.Fatalf("the listener has no tap, but the error %v", p.err)
	}
	return p
}

func (p tapped) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// await waits until `state` returns what is wanted.
func (p tapped) await(what, want string, state func() string) {
	p.Helper()
	deadline := time.After(time.Minute)
	for got := state(); got != want; got = state() {
		select {
		case <-deadline:
			p.Fatalf("%s: %.200q, want %q", what, got, want)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (p tapped) call(service, order string) (answer string) {
	p.Helper()
	endpoint, err := p.c.Inside().Endpoint(p.ctx, service, 8000)
	p.must(err)
	conn, err := net.Dial("tcp", endpoint)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()

	conn.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintln(conn, order)
	answer, err = bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return err.Error()
	}
	return strings.TrimSuffix(answer, "\n")
}

func (p tapped) want(service, order, want string) {
	p.Helper()
	if got := p.call(service, order); !strings.HasSuffix(got, want) {
		p.Fatalf("%s: %s: %q, want %q", service, order, got, want)
	}
}

func (p tapped) wantSeen(want string) (last containers.Piece) {
	p.Helper()
	p.await("the listener has seen", want, func() (text string) {
		text, last = p.seen()
		return text
	})
	return last
}

// connect ends the interception, and lets a connect to an address of b. The connection has carried a message in each direction.
func (p tapped) connect(family int) containers.Piece {
	p.Helper()
	for _, service := range []string{"a", "b"} {
		p.await(service+" answers", "ok", func() string { return p.call(service, "nothing") })
	}
	p.must(p.tap.Intercept(p.ctx, false))
	_, before := p.seen()

	server := net.JoinHostPort(p.c.Addresses("b")[family].String(), "7000")
	p.want("a", "dial "+server, "ok")
	p.want("b", "accept", "ok")
	p.want("a", "write ping", "ok")
	p.want("b", "read 4", "ping")
	p.want("b", "write pong", "ok")
	p.want("a", "read 4", "pong")
	p.must(p.tap.Intercept(p.ctx, false)) // it returns after all earlier pieces
	last := p.wantSeen("→ping ←pong")
	if last.Conn == before.Conn {
		p.Fatal("the listener has not seen the new connection")
	}
	if last.Server.String() != server || last.Client.Addr() != p.c.Addresses("a")[family] {
		p.Fatalf("a piece has the client %v and the server %v, want %v and %s", last.Client, last.Server, p.c.Addresses("a")[family], server)
	}
	return last
}

// hold returns a connection on which the tap holds data of a.
func (p tapped) hold(family int) containers.Piece {
	p.Helper()
	p.connect(family)
	p.must(p.tap.Intercept(p.ctx, true))
	p.want("a", "write held", "ok")
	return p.wantSeen("→ping ←pong →held")
}

func runDocker(t *testing.T, args ...string) string {
	t.Helper()
	said, err := exec.CommandContext(kvdtest.Deadline(t, 2*time.Minute), "docker", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("docker %v: %v: %s", args, err, said)
	}
	return strings.TrimSpace(string(said))
}

// buildPeer returns an image with testdata/peer, for a long and parallel test.
func buildPeer(t *testing.T) string {
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	t.Parallel()
	return buildPeerImage(t)
}

func buildPeerImage(t *testing.T) string {
	peerImage := "raftlab-test/" + unique("peer")
	program, err := kvdtest.Build(t.TempDir(), "raftlab/harness/cluster/compose/testdata/peer")
	if err == nil {
		err = docker.BuildImage(t.Context(), peerImage, "/peer", map[string]string{"/peer": program, "/raftd": program})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { docker.RemoveImage(context.Background(), peerImage) })
	return peerImage
}

func TestTheTapShowsHoldsAndBreaksTheConnectionsOfItsCopy(t *testing.T) {
	peerImage := buildPeer(t)
	first := startTapped(t, peerImage)
	run := func(name string, test func(p tapped)) {
		t.Run(name, func(t *testing.T) {
			p := first
			p.T = t
			test(p)
		})
	}

	for family, version := range []string{"IPv4", "IPv6"} {
		run("a hold stops only its direction, until Release, with "+version, func(p tapped) {
			held := p.hold(family)
			p.want("b", "write back", "ok")
			p.want("a", "read 4", "back")
			p.want("a", "close", "ok")
			p.wantSeen("→ping ←pong →held ←back →END")

			p.must(p.tap.Release(p.ctx, held.Conn))
			p.want("b", "read 4", "held")
			p.want("b", "read 1", "EOF")
			p.want("b", "close", "ok")
			p.wantSeen("→ping ←pong →held ←back →END ←END")
		})
		run("a connection lives on after its bytes were replaced, with "+version, func(p tapped) {
			held := p.hold(family)
			p.want("a", "write next", "ok")
			p.wantSeen("→ping ←pong →held →next")
			p.must(p.tap.Replace(p.ctx, held.Conn, false, 0, []byte("error")))
			p.must(p.tap.Replace(p.ctx, held.Conn, true, len("held"), []byte("x")))
			p.want("a", "read 5", "error")
			p.want("b", "read 5", "xnext")

			for _, intercepts := range []bool{true, false} {
				p.must(p.tap.Intercept(p.ctx, intercepts))
				p.want("b", "write back", "ok")
				p.want("a", "read 4", "back")
				p.want("a", "flood 1000000", "ok")
				p.want("b", "drain 1000000", "ok")
			}
			p.want("a", "close", "ok")
			p.want("b", "read 1", "EOF")
		})
		run("a last reply comes before the end, with "+version, func(p tapped) {
			held := p.hold(family)
			p.must(p.tap.Replace(p.ctx, held.Conn, false, 0, []byte("error")))
			p.must(p.tap.Break(p.ctx, held.Conn, false))
			p.want("a", "read 5", "error")
			p.want("a", "read 1", "EOF")
			p.want("b", "read 1", "EOF")
		})
		run("both ends get a reset with "+version, func(p tapped) {
			for _, piece := range []func(int) containers.Piece{p.hold, p.connect} {
				p.must(p.tap.Break(p.ctx, piece(family).Conn, true))
				p.want("a", "read 1", "connection reset by peer")
				p.want("b", "read 1", "connection reset by peer")
			}
		})
		run("both ends read the end, and their sockets go away, with "+version, func(p tapped) {
			for _, piece := range []func(int) containers.Piece{p.hold, p.connect} {
				broken := piece(family)
				p.must(p.tap.Break(p.ctx, broken.Conn, false))
				p.want("a", "read 1", "EOF")
				p.want("b", "read 1", "EOF")

				sockets := fmt.Sprint("sockets ", broken.Client.Port())
				p.want("a", sockets, "1")
				p.want("a", "write late", "ok")
				p.await("sockets of a", "0", func() string { return p.call("a", sockets) })
				p.want("a", "write later", "broken pipe")
				p.want("b", "close", "ok")
				p.await("sockets of b", "0", func() string { return p.call("b", sockets) })
				p.must(p.tap.Intercept(p.ctx, false))
				if text, _ := p.seen(); strings.Contains(text, "late") {
					p.Errorf("the listener has seen data after the break: %s", text)
				}
			}
		})
	}
	run("large writes arrive in both modes", func(p tapped) {
		for _, intercepts := range []bool{true, false} {
			p.connect(0)
			p.must(p.tap.Intercept(p.ctx, intercepts))
			p.want("a", "flood 10000000", "ok")
			p.want("b", "drain 10000000", "ok")
			if text, _ := p.seen(); intercepts && strings.Contains(text, "GAP") {
				p.Error("the tap has missed bytes while it intercepted")
			}

			p.want("b", "echo", "ok")
			p.Logf("intercepts: %v; a round trip takes %s", intercepts, p.call("a", "ping 200"))
		}
	})
	run("a reset of the agent of a container works beside the tap", func(p tapped) {
		p.connect(0)
		heal := inject(p.T, p.c, "reset a b")
		p.want("a", "write x", "ok")
		p.want("a", "read 1", "connection reset by peer")
		p.want("b", "read 1", "connection reset by peer")
		heal()
	})
	run("held data outlasts its sender, which is seen again after its restart", func(p tapped) {
		held := p.hold(0)
		p.must(p.c.Kill(p.ctx, "a", syscall.SIGKILL))
		p.must(p.tap.Release(p.ctx, held.Conn))
		p.want("b", "read 4", "held") // TCP cannot have sent it again
		p.must(p.c.Start(p.ctx, "a"))
		p.connect(0)
	})
	run("a twin is seen", func(p tapped) {
		twin, err := p.c.Inside().Twin(p.ctx, "a", "", nil)
		p.must(err)
		shell, err := twin.Open(p.ctx)
		p.must(err)
		defer shell.Close()
		_, err = shell.Run(p.ctx, containers.Request{Args: []string{"/peer", "dial b:7000", "write hello"}})
		p.must(err)
		p.want("b", "accept", "ok")
		p.wantSeen("→hello →END")
	})
	run("another copy has its own tap, whose death stops no packet", func(p tapped) {
		other := startTapped(p.T, peerImage)
		held := p.hold(0)
		other.hold(0)

		runDocker(p.T, "kill", "raftlab-"+other.c.runID+"-guard")
		other.want("b", "read 4", "held")
		other.want("b", "echo", "ok")
		p.Logf("without a tap, a round trip takes %s", other.call("a", "ping 200"))
		p.await("Tapped has got an error", "true", func() string {
			other.mu.Lock()
			defer other.mu.Unlock()
			return fmt.Sprint(other.err != nil)
		})
		if err := other.tap.Intercept(p.ctx, true); err == nil {
			p.Error("after the kill of the agent, Intercept returns no error")
		}
		if _, err := other.c.Blocked(p.ctx); err == nil {
			p.Error("a copy without its guard can get a verdict")
		}

		if last := p.wantSeen("→ping ←pong →held"); last.Conn != held.Conn {
			p.Errorf("the listener has seen a piece of the other copy: %+v", last)
		}
		p.must(p.tap.Release(p.ctx, held.Conn))
		p.want("b", "read 4", "held")
	})
	run("Close leaves nothing, and is no breakdown", func(p tapped) {
		p.must(p.c.Close(p.ctx))
		left, err := p.c.Leftovers(p.ctx)
		p.must(err)
		if len(left) > 0 || p.err != nil {
			p.Errorf("Close has left %v, and Tapped has got the error %v; want neither", left, p.err)
		}
	})
}
