//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/hiddenenv"
)

// Each start of a container creates a new network namespace, also a start by its restart policy. So every container of a private copy
// begins as `agent gate`, which needs no privileges. It hands its namespace to the guard and to the tap over their Unix sockets, waits until
// they have installed their rules there, and then becomes the container's own program.

const (
	guardSocket = containers.GateDir + "/guard"
	tapSocket   = containers.GateDir + "/tap"

	gateTimeout = 2 * time.Minute
	admitted    = "admitted"
	hostsMax    = 16 << 10 // bytes; an arrival must fit in one packet
)

// arrival is the message of a gate.
type arrival struct {
	Service    string
	Hostname   string
	ResolvConf string
	Hosts      string // the content of /etc/hosts
}

// runGate returns only after an error.
func runGate(service string, argv []string) error {
	if err := handOver(guardSocket, service); err != nil {
		return fmt.Errorf("this container of a private copy can't start without the lab's guard: %w", err)
	}
	_ = handOver(tapSocket, service) // a cluster has no tap, and a tap reports its own failure

	program, err := exec.LookPath(argv[0])
	if err != nil && !errors.Is(err, exec.ErrDot) {
		return err
	}
	return fmt.Errorf("exec %s: %w", program, syscall.Exec(program, argv, hiddenenv.Restored()))
}

func handOver(socket, service string) error {
	conn, err := net.DialUnix("unixpacket", nil, &net.UnixAddr{Name: socket})
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(gateTimeout))

	own, err := os.Open(ownNamespace)
	if err != nil {
		return err
	}
	defer own.Close()
	resolvConf, _ := os.ReadFile("/etc/resolv.conf") // without these, the container has no such names
	hosts, _ := os.ReadFile("/etc/hosts")
	hostname, _ := os.Hostname()
	message, _ := json.Marshal(arrival{service, hostname, string(resolvConf), string(hosts[:min(len(hosts), hostsMax)])})
	if _, _, err := conn.WriteMsgUnix(message, unix.UnixRights(int(own.Fd())), nil); err != nil {
		return err
	}

	reply, err := io.ReadAll(conn)
	if err == nil && string(reply) != admitted {
		err = fmt.Errorf("it answered %q", reply)
	}
	return err
}

// serveGates calls `admit` concurrently for each gate, until the listener is closed. The namespace then belongs to `admit`.
func serveGates(socket string, admit func(arrival, namespace) error) (io.Closer, error) {
	listener, err := net.ListenUnix("unixpacket", &net.UnixAddr{Name: socket})
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			conn, err := listener.AcceptUnix()
			if err != nil {
				return
			}
			go answerGate(conn, admit)
		}
	}()
	return listener, os.Chmod(socket, 0o666) // a container can have any user
}

func answerGate(conn *net.UnixConn, admit func(arrival, namespace) error) {
	defer conn.Close()
	a, n, err := readArrival(conn)
	if err == nil {
		err = admit(a, n)
	}

	reply := admitted
	if err != nil {
		reply = fmt.Sprintf("%.400s", err) // the gate reads one short packet
	}
	io.WriteString(conn, reply)
}

func readArrival(conn *net.UnixConn) (a arrival, _ namespace, _ error) {
	message := make([]byte, 1<<17)
	control := make([]byte, unix.CmsgSpace(4))
	size, controlSize, _, _, err := conn.ReadMsgUnix(message, control)
	if err != nil {
		return a, namespace{}, err
	}
	if err := json.Unmarshal(message[:size], &a); err != nil {
		return a, namespace{}, err
	}

	rights, err := unix.ParseSocketControlMessage(control[:controlSize])
	if err != nil || len(rights) == 0 {
		return a, namespace{}, errors.New("the gate has sent no namespace")
	}
	files, err := unix.ParseUnixRights(&rights[0])
	if err != nil {
		return a, namespace{}, err
	}
	return a, namespace{os.NewFile(uintptr(files[0]), "namespace")}, nil
}

const ownNamespace = "/proc/thread-self/ns/net"

// namespace is the network namespace of a container. It lasts while this file is open, even if the container has exited.
type namespace struct{ *os.File }

// is tells the namespace of a sidecar from a new one.
func (n namespace) is(other namespace) bool {
	a, _ := n.Stat()
	b, _ := other.Stat()
	return os.SameFile(a, b)
}

// enter runs a function in the namespace. The sockets that it opens stay there.
func (n namespace) enter(do func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		if err := unix.Setns(int(n.Fd()), unix.CLONE_NEWNET); err != nil {
			done <- fmt.Errorf("enter a container's network namespace, which needs the capability SYS_ADMIN: %w", err)
			return
		}
		done <- do()
	}()
	return <-done
}

// abandoned reports whether the daemon has taken the namespace off its networks, as it does when the container exits.
func (n namespace) abandoned() bool {
	var devices []net.Interface
	err := n.enter(func() (err error) {
		devices, err = net.Interfaces()
		return err
	})
	isConnected := func(d net.Interface) bool { return d.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp }
	return err == nil && !slices.ContainsFunc(devices, isConnected)
}
