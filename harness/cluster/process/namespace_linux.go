package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"raftlab/harness"
	"raftlab/harness/cluster/links"
	"raftlab/internal/backend/rules"
)

// namespaces gives each node a network namespace with an address of its own, so that the lab can cut the links of nodes that do
// not use the relay. A bridge connects the nodes with each other and with the lab. An open file keeps each namespace alive, so
// the kernel removes all of them when the lab ends.
type namespaces struct {
	*links.Network
	subnet netip.Addr // the first three bytes are common to all addresses
	device string     // name of the network interface that connects the lab to the bridge
	bridge *os.File

	mu    sync.Mutex
	nodes map[string]*os.File
}

const nodePort = "8000" // every node has an address of its own, so all can use the same port

// newNamespaces creates the bridge. Its errors wrap harness.ErrUnsupported.
func newNamespaces() (*namespaces, error) {
	n := &namespaces{nodes: map[string]*os.File{}, device: fmt.Sprintf("raftlab%08x", rand.Uint32())}
	n.Network = links.New(n)
	err := errors.New("the lab is not running as root")
	if os.Geteuid() == 0 {
		n.subnet, err = freeSubnet()
	}
	if err == nil {
		n.bridge, err = newNamespace()
	}
	if err == nil {
		err = ip(nil, "link add "+n.device+" type veth peer name lab netns "+path(n.bridge),
			"addr add "+n.host(1)+"/24 dev "+n.device, "link set "+n.device+" up")
	}
	if err == nil {
		err = ip(n.bridge, "link add bridge type bridge", "link set bridge up", "link set lab master bridge up")
	}
	if err != nil {
		n.close()
		return nil, fmt.Errorf("%w: this machine cannot give each process a network namespace: %w", harness.ErrUnsupported, err)
	}
	return n, nil
}

// add creates the namespace of a node, and returns the address at which the node must listen.
func (n *namespaces) add(node string) (address string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	number := len(n.nodes) + 2
	if number > 254 {
		return "", errors.New("process: cannot add a node: this run has used all 253 addresses of its subnet")
	}
	own, err := newNamespace()
	if err != nil {
		return "", err
	}
	n.nodes[node] = own
	host := n.host(number)
	n.SetAddresses(node, []netip.Addr{netip.MustParseAddr(host)})
	err = ip(n.bridge, "link add "+node+" type veth peer name eth0 netns "+path(own), "link set "+node+" master bridge up")
	if err == nil {
		err = ip(own, "link set lo up", "addr add "+host+"/24 dev eth0", "link set eth0 up")
	}
	return net.JoinHostPort(host, nodePort), err
}

func (n *namespaces) of(node string) *os.File {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.nodes[node]
}

func (n *namespaces) host(number int) string {
	bytes := n.subnet.As4()
	bytes[3] = byte(number)
	return netip.AddrFrom4(bytes).String()
}

func (n *namespaces) close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, file := range n.nodes {
		file.Close()
	}
	if n.bridge != nil {
		_ = ip(nil, "link del "+n.device) // fails if newNamespaces has not created the device
		n.bridge.Close()
	}
}

// enter returns the command that starts a program in the namespace of a node. The command nsenter
// replaces itself with the program, so the process id stays the same.
func (n *namespaces) enter(node string, program harness.Spec) harness.Spec {
	program.Args = append([]string{"--net=" + path(n.of(node)), "--", program.Binary}, program.Args...)
	program.Binary = "nsenter"
	return program
}

// newNamespace returns an open file that keeps a new network namespace alive.
func newNamespace() (file *os.File, err error) {
	done := make(chan bool)
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so that no other goroutine runs in the new namespace
		if err = unix.Unshare(unix.CLONE_NEWNET); err == nil {
			file, err = os.Open("/proc/thread-self/ns/net")
		}
	}()
	<-done
	return file, err
}

func path(namespace *os.File) string {
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), namespace.Fd())
}

// ip runs commands of ip(8) in the given network namespace. If namespace is nil, ip uses the network namespace of the lab.
func ip(namespace *os.File, commands ...string) error {
	args := []string{"ip", "-batch", "-"}
	if namespace != nil {
		args = append([]string{"nsenter", "--net=" + path(namespace), "--"}, args...)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n"))
	if said, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(commands, "; "), err, bytes.TrimSpace(said))
	}
	return nil
}

// freeSubnet returns a random /24 of 10.128.0.0/10 that this machine does not use.
func freeSubnet() (netip.Addr, error) {
	used, err := net.InterfaceAddrs()
	if err != nil {
		return netip.Addr{}, err
	}
	for range 1000 {
		subnet := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(128 + rand.IntN(64)), byte(rand.IntN(256)), 0}), 24)
		free := true
		for _, a := range used {
			prefix, err := netip.ParsePrefix(a.String())
			free = free && (err != nil || !subnet.Overlaps(prefix.Masked()))
		}
		if free {
			return subnet.Addr(), nil
		}
	}
	return netip.Addr{}, errors.New("no subnet of 10.128.0.0/10 is free")
}

// Namespace returns the name of the node. The name identifies the network namespace, because a restarted node keeps it.
func (n *namespaces) Namespace(_ context.Context, node string) (string, error) { return node, nil }

func (n *namespaces) Attach(_ context.Context, node string) (links.Agent, error) {
	return cutter{n.of(node)}, nil
}

// cutter sets packet filter rules in a network namespace.
type cutter struct{ namespace *os.File }

func (c cutter) Run(_ context.Context, args ...string) ([]byte, error) {
	conn, err := nftables.New(nftables.WithNetNSFd(int(c.namespace.Fd())))
	var output bytes.Buffer
	if err == nil {
		err = rules.Run(conn, args[0], args[1:], &output)
	}
	if errors.Is(err, rules.ErrUnsupported) {
		err = fmt.Errorf("%w: %w", harness.ErrUnsupported, err)
	}
	return output.Bytes(), err
}

func (c cutter) Converse(context.Context, ...string) (*links.Session, error) {
	return nil, errSlowLinks
}

func (c cutter) Remove(context.Context) error { return nil }
