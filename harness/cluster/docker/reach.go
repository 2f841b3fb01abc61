package docker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
)

// CheckReach returns nil if a new container has answered the lab, on the way that clients take to a node. In `o`, only RunID, AgentImage
// and AgentPath matter.
func CheckReach(ctx context.Context, o Options) error {
	if err := o.defaults(); err != nil {
		return err
	}
	return onEngine(ctx, func(e *engine) error {
		if e.overSSH() {
			return errSSH
		}
		return e.reach(ctx, o)
	})
}

// checkDistant refuses an engine on another machine whose containers are out of reach. The run would wait, and then blame a node.
func (c *Containers) checkDistant(ctx context.Context) error {
	if c.self.container != "" || !c.engine.distant(ctx) {
		return nil
	}
	err := c.engine.reach(ctx, Options{RunID: "reach-" + rand.Text(), AgentImage: c.agentImage, AgentPath: c.agentPath})
	if errors.Is(err, errOutOfReach) {
		return err
	}
	return nil // a run without faults on links needs no agent
}

// distant reports whether the engine may run on another machine. A socket proves nothing: ssh can forward it, and a pod can mount it. The
// virtual machines of a Mac forward their ports.
func (e *engine) distant(ctx context.Context) bool {
	if !e.local || runtime.GOOS != "linux" {
		return !e.local
	}
	machine, err := e.api.Info(ctx, client.InfoOptions{})
	name, _ := os.Hostname()
	if err == nil && machine.Info.Name != name {
		return true
	}

	// A sandbox may keep the name of its machine, but not its network devices.
	bridge, _ := e.api.NetworkInspect(ctx, network.NetworkBridge, client.NetworkInspectOptions{})
	device := bridge.Network.Options["com.docker.network.bridge.name"]
	_, missing := net.InterfaceByName(device)
	return device != "" && missing != nil && e.addressable(ctx)
}

var errOutOfReach = errors.New("the lab can't reach this Docker daemon's containers")

const (
	greetPort     = 8000
	greetTimeout  = 10 * time.Second
	greetInterval = 50 * time.Millisecond
)

// reach starts `agent greet` in the place of a node.
func (e *engine) reach(ctx context.Context, o Options) (err error) {
	c := &Containers{}
	c.init(e, o.RunID, o.AgentImage, o.AgentPath)
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		_, left := e.sweep(ctx, o.RunID)
		err = errors.Join(err, left)
	}()

	if c.self, err = e.findSelf(ctx); err != nil {
		return err
	}

	// This also serves compose projects, which may be where testcontainers can't go.
	name := c.objectName("net")
	_, err = e.inFreeSubnet(ctx, func(ipam *network.IPAM) error {
		_, err := e.api.NetworkCreate(ctx, name, client.NetworkCreateOptions{Driver: "bridge", Labels: c.labels("network", ""), IPAM: ipam})
		return err
	})
	if err == nil {
		err = c.joinNetwork(ctx, name, nil)
	}
	if err != nil {
		return err
	}

	greeter := &node{name: "greeter"}
	text := rand.Text()
	port := network.MustParsePort(strconv.Itoa(greetPort))
	hc := &container.HostConfig{NetworkMode: container.NetworkMode(name), CapDrop: []string{"ALL"},
		PortBindings: network.PortMap{port: {e.binding()}}}
	err = retryTakenPorts(func() (err error) {
		greeter.container, err = c.startAgent(ctx, c.objectName(greeter.name), c.labels("agent", ""), []string{"greet", port.Port(), text}, hc)
		return err
	})
	if err != nil {
		return fmt.Errorf("docker: start a container with a published port: %w", err)
	}
	return c.awaitGreeting(ctx, greeter, text)
}

func (c *Containers) awaitGreeting(ctx context.Context, greeter *node, text string) error {
	for deadline := time.Now().Add(greetTimeout); ; time.Sleep(greetInterval) {
		endpoint, err := c.lookUp(ctx, greeter, greetPort)
		if !greeter.down.IsZero() {
			return errors.New("docker: `agent greet` has ended")
		}
		if err != nil {
			return err
		}

		err = hear(ctx, endpoint, text)
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("docker: %w (%s): %v; run the lab on the Docker host or in one of its containers, "+
				"or let its published ports through the firewall", errOutOfReach, c.engine.host, err)
		}
	}
}

func hear(ctx context.Context, endpoint, text string) error {
	dialer := net.Dialer{Timeout: greetTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(greetTimeout)); err != nil {
		return err
	}

	heard, _ := io.ReadAll(io.LimitReader(conn, int64(len(text))))
	if string(heard) != text {
		return fmt.Errorf("%s accepts a connection, but the container does not answer there", endpoint)
	}
	return nil
}
