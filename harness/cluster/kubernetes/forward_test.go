package kubernetes

import (
	"context"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"raftlab/harness/cluster/proxy"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/harness/polling"
)

func TestAPortForwardThatForwardsNothingIsReplaced(t *testing.T) {
	for name, logged := range map[string]string{
		"after an error":  `E1221 07:03:33.000001 7 portforward.go:413] "Unhandled Error" err="an error occurred forwarding 4 -> 5432: connection refused"`,
		"without a reply": "",
	} {
		t.Run(name, func(t *testing.T) {
			clients := proxy.NewNetwork()
			defer clients.Close()
			broken, err := clients.Listen(func(conn *net.TCPConn) { io.Copy(io.Discard, conn) })
			must(t, err)
			works, err := clients.Listen(func(conn *net.TCPConn) { io.Copy(conn, conn) })
			must(t, err)
			fakeKubectl(t, map[string]string{"ports": broken + "\n" + works + "\n", "errors": logged + "\n"})
			f := forward{pod: "db-0", port: 5432, clients: clients}
			defer f.close()
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			for tick := time.Tick(10 * time.Millisecond); ; <-tick {
				if err = echo(ctx, &f); err == nil {
					return
				}
				if ctx.Err() != nil {
					t.Fatalf("no byte came back within 20 s, so the lab did not replace the broken kubectl process: %v", err)
				}
			}
		})
	}
}

func TestInterruptionsLeavesOutTheClosedPortOfAMachineThatIsOff(t *testing.T) {
	fakeKubectl(t, nil) // `kubectl port-forward` opens no port
	clusters := map[string]*Cluster{}
	for _, pod := range []string{"on", "off", "api-down"} {
		clients := proxy.NewNetwork()
		defer clients.Close()
		n := &node{name: pod, forward: forward{pod: pod, port: 5432, clients: clients}}
		clusters[pod] = &Cluster{nodes: map[string]*node{pod: n}}
		_, err := n.forward.open("")
		must(t, err)
		defer n.forward.close()
	}
	for pod, lab := range map[string]bool{"on": true, "off": false, "api-down": true} {
		f := &clusters[pod].nodes[pod].forward
		deadline := time.Now().Add(20 * time.Second)
		for tick := time.Tick(10 * time.Millisecond); ; <-tick {
			f.mu.Lock()
			checked := len(f.openings[0].causes) > 0
			f.mu.Unlock()
			if checked {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("the lab did not find out why the port of pod %s does not open", pod)
			}
		}
		if found := clusters[pod].Interruptions(time.Now()); (len(found) == 1) != lab {
			t.Errorf("for the pod %s, Interruptions returned %v; kubectl or the API server kept the port closed: %v; want one interval only if true", pod, found, lab)
		}
	}
	// The API server answers again, but now the machine of the pod does not.
	f := &clusters["api-down"].nodes["api-down"].forward
	f.pod = "off"
	f.explain(f.current)
	if found := clusters["api-down"].Interruptions(time.Now()); len(found) != 1 || found[0].To >= 0 {
		t.Errorf("after the outages of the API server and then of the machine, Interruptions returned %v, want only the first outage", found)
	}
}

// echo sends one byte through f, and returns an error if the byte does not come back.
func echo(ctx context.Context, f *forward) error {
	address, err := f.address(ctx, pod{})
	if err != nil {
		return err
	}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(100 * time.Millisecond))
	if _, err := conn.Write([]byte("x")); err != nil {
		return err
	}
	_, err = io.ReadFull(conn, make([]byte, 1))
	return err
}

// clientsFollow kills a pod while many clients connect to it through kubectl port-forward.
func clientsFollow(t *testing.T, c *Cluster) {
	direct := c.direct
	c.direct = false
	defer func() { c.direct = direct }()
	system := raftkv.New(raftkv.Options{})
	defer system.Close()
	must(t, polling.AwaitReady(t.Context(), c, system))
	var clients sync.WaitGroup
	defer clients.Wait()
	asking, stop := context.WithCancel(t.Context())
	defer stop()
	for range 10 {
		clients.Go(func() {
			for tick := time.Tick(50 * time.Millisecond); asking.Err() == nil; <-tick {
				ctx, cancel := context.WithTimeout(asking, time.Second)
				if endpoint, err := c.Endpoint(ctx, "raftd-0"); err == nil {
					_, _ = system.Inspect(ctx, endpoint) // fails while the pod is away
				}
				cancel()
			}
		})
	}
	must(t, c.Kill(t.Context(), "raftd-0", syscall.SIGKILL))
	must(t, c.Start(t.Context(), "raftd-0"))
	ready, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	must(t, polling.AwaitReady(ready, c, system))
}
