package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

func control(c syscall.Conn, do func(fd int)) {
	must(0, must(c.SyscallConn()).Control(func(fd uintptr) { do(int(fd)) }))
}

// with returns a function for the field Control that sets an option.
func with(level, name, value int) func(string, string, syscall.RawConn) error {
	return func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { must(0, unix.SetsockoptInt(int(fd), level, name, value)) })
	}
}

func addresses() {
	l := must(net.Listen("tcp", "127.0.0.2:0"))
	_, port, _ := net.SplitHostPort(l.Addr().String())
	say("dial another address of the machine", "", second(net.Dial("tcp", "127.0.0.3:"+port)))
	say("listen at another address", "", second(net.Listen("tcp", "127.0.0.3:"+port)))
	say("listen at all addresses", "", second(net.Listen("tcp4", ":"+port)))

	free := must(net.Listen("tcp", "127.0.0.4:0"))
	dialer := net.Dialer{LocalAddr: free.Addr()}
	say("dial from the address of a listener", "", second(dialer.Dial("tcp", l.Addr().String())))
	free.Close()
	c, s := must(dialer.Dial("tcp", l.Addr().String())), must(l.Accept())
	say("dial from an address", fmt.Sprint(s.RemoteAddr().String() == free.Addr().String(), c.RemoteAddr().String() == l.Addr().String()), nil)

	sharing := net.ListenConfig{Control: with(unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)}
	for range 20 { // takes ports that a bind must then avoid
		defer must(net.Dial("tcp", l.Addr().String())).Close()
	}
	first := must(sharing.Listen(context.Background(), "tcp", "127.0.0.1:0"))
	say("share a port", "", second(sharing.Listen(context.Background(), "tcp", first.Addr().String())))
	say("share it without the option", "", second(net.Listen("tcp", first.Addr().String())))
	first.Close()
	say("dial the other listener", "", second(net.Dial("tcp", first.Addr().String())))
	u := must(sharing.ListenPacket(context.Background(), "udp", "127.0.0.1:0"))
	say("share a port of UDP", "", second(sharing.ListenPacket(context.Background(), "udp", u.LocalAddr().String())))
	say("share that without the option", "", second(net.ListenPacket("udp", u.LocalAddr().String())))
}

func options() {
	c, s := pair()
	defer s.Close()
	must(0, errors.Join(c.SetWriteBuffer(4096), s.SetReadBuffer(4096), c.SetWriteDeadline(time.Now().Add(50*time.Millisecond))))
	n, err := c.Write(make([]byte, 1<<20))
	say("small buffers hold little", n < 256<<10, err)
	limited, reader := pair()
	control(limited, func(fd int) { must(0, unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, 16<<10)) })
	must(0, limited.SetWriteDeadline(time.Now().Add(50*time.Millisecond)))
	n, _ = limited.Write(make([]byte, 8<<20))
	say("little waits unsent", n < 1<<20, reader.Close())
	control(c, func(fd int) {
		for _, name := range []int{unix.SO_SNDBUF, unix.SO_KEEPALIVE, unix.SO_TYPE, unix.SO_ACCEPTCONN, unix.SO_DOMAIN, unix.SO_ERROR} {
			say("option of a socket", must(unix.GetsockoptInt(fd, unix.SOL_SOCKET, name)), nil)
		}
		for _, name := range []int{unix.TCP_NODELAY, unix.TCP_KEEPIDLE, unix.TCP_KEEPCNT, unix.TCP_USER_TIMEOUT} {
			say("option of TCP", must(unix.GetsockoptInt(fd, unix.IPPROTO_TCP, name)), nil)
		}
		for _, name := range []int{unix.SO_RCVTIMEO, unix.SO_SNDTIMEO} {
			say("timeout of a socket", must(unix.GetsockoptTimeval(fd, unix.SOL_SOCKET, name)).Nano(), nil)
		}
		say("invalid option", "", unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 0))
	})
}

func batches() {
	server := must(net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	client, b := must(net.DialUDP("udp", nil, server.LocalAddr().(*net.UDPAddr))), make([]byte, 4)
	must(client.Write([]byte("too long")))
	_, _, flags, _, err := server.ReadMsgUDP(b, nil)
	say("a datagram is truncated", flags&unix.MSG_TRUNC != 0, err)

	out := []ipv4.Message{{Buffers: [][]byte{[]byte("a"), []byte("bc")}}, {Buffers: [][]byte{[]byte("d")}}}
	say("sendmmsg", must(ipv4.NewPacketConn(client).WriteBatch(out, 0)), nil)
	for range out {
		in := []ipv4.Message{{Buffers: [][]byte{b[:1], b[1:]}}}
		must(ipv4.NewPacketConn(server).ReadBatch(in, 0))
		say("recvmmsg", string(b[:in[0].N]), nil)
	}

	must(0, server.SetReadBuffer(100_000))
	for range 20 {
		must(client.Write(make([]byte, 60_000)))
	}
	time.Sleep(50 * time.Millisecond)
	kept := 0
	for server.SetReadDeadline(time.Now().Add(50*time.Millisecond)) == nil && second(server.Read(b)) == nil {
		kept++
	}
	say("a full buffer drops datagrams", kept < 10, nil)

	server.Close()
	must(client.Write(b))
	client.SetReadDeadline(time.Now().Add(10 * time.Second))
	say("a datagram to a closed port", "", second(client.Read(b)))
}

// lookups asks the name server of the machine, and then one outside of the cluster.
func lookups() {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("udp", "192.0.2.1:53") }
	outside := &net.Resolver{PreferGo: true, Dial: dial}
	ctx, began := context.Background(), time.Now()
	for _, r := range []*net.Resolver{net.DefaultResolver, outside} {
		unknown := func(_ any, err error) bool {
			failure, ok := errors.AsType[*net.DNSError](err)
			return ok && failure.IsNotFound
		}
		fmt.Println(unknown(r.LookupTXT(ctx, "_grpc_config.n2")), unknown(r.LookupMX(ctx, "n2")), unknown(r.LookupHost(ctx, "n9")),
			slices.Equal(must(r.LookupHost(ctx, "N2.")), must(r.LookupHost(ctx, "n2"))), len(must(r.LookupHost(ctx, "all."))))
	}
	fmt.Println("at once:", time.Since(began) < time.Second)
}

// timeouts opens connections from n1 to n2, and prints when and how they end.
func timeouts() {
	l := must(net.Listen("tcp", ":9"))
	if must(os.Hostname()) != "n1" {
		for {
			go io.Copy(io.Discard, must(l.Accept()))
		}
	}
	time.Sleep(55 * time.Second)
	for name, d := range map[string]net.Dialer{
		"no probes":    {KeepAlive: -1},
		"usual probes": {},
		"fast probes":  {KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 8 * time.Second, Interval: time.Second, Count: 2}},
		"user timeout": {Control: with(unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 2000)},
	} {
		c, began := must(d.Dial("tcp", "n2:9")), time.Now()
		if name == "user timeout" {
			time.AfterFunc(6*time.Second, func() { c.Write([]byte("x")) })
		}
		go func() {
			err := second(c.Read(make([]byte, 1)))
			say(name, time.Since(began).Round(time.Second), err)
		}()
	}
}
