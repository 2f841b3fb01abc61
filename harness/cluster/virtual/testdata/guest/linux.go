package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// linux prints the results of calls that must be the same on Linux and in virtual time.
func linux() {
	for _, part := range []func(){
		files, paths, vectors, holes, times, locks, mappings, clocks, streams, addresses, options, datagrams, batches, secure,
	} {
		part()
	}
}

func second[T any](_ T, err error) error { return err }

func files() {
	must(0, os.MkdirAll("a/b", 0o700))
	f := must(os.OpenFile("a/b/f", os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600))
	must(f.WriteString("one"))
	say("rename an open directory", "", os.Rename("a", "c"))
	must(f.WriteString("two"))
	say("sync", "", f.Sync())
	say("link", "", os.Link("c/b/f", "g"))
	say("same file", os.SameFile(must(os.Stat("g")), must(f.Stat())), nil)
	say("truncate", "", os.Truncate("g", 8))
	show("c/b/../b/f")
	say("remove a full directory", "", os.Remove("c"))
	_, err := os.OpenFile("g", os.O_CREATE|os.O_EXCL, 0o600)
	say("create again", "", err)
	_, err = must(os.Open("g")).WriteString("x")
	say("write without the right", "", err)
	say("allocate", "", syscall.Fallocate(int(f.Fd()), 0, 0, 1<<20))
	say("size", must(f.Stat()).Size(), nil)
	n, err := io.Copy(must(os.Create("copy")), must(os.Open("g")))
	say("copy", n, err)
	say("lock", "", syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
	say("lock again", "", syscall.Flock(int(must(os.Open("g")).Fd()), syscall.LOCK_EX|syscall.LOCK_NB))
	say("remove all", "", os.RemoveAll("c"))
	say("list", must(filepath.Glob("*")), nil)
}

func pair() (client, server *net.TCPConn) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	c := must(net.Dial("tcp", l.Addr().String()))
	return c.(*net.TCPConn), must(l.Accept()).(*net.TCPConn)
}

func streams() {
	b := make([]byte, 8)
	l := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
	_, err := net.Listen("tcp", l.Addr().String())
	say("listen twice", "", err)
	l.SetDeadline(time.Now().Add(time.Millisecond))
	_, err = l.Accept()
	say("accept", "", err)
	l.Close()
	_, err = net.Dial("tcp", l.Addr().String())
	say("dial without a listener", "", err)

	c, s := pair()
	go func() { must(c.Write(make([]byte, 20<<20))); c.CloseWrite() }()
	all, err := io.Copy(io.Discard, s)
	say("more than a window", all, err)
	must(s.Write([]byte("back")))
	n, err := c.Read(b)
	say("read after a half close", n, err)
	time.AfterFunc(time.Millisecond, func() { c.Close() })
	_, err = c.Read(b)
	say("read during a close", "", err)

	c, s = pair()
	must(c.Write([]byte("ab")))
	must(s.Read(b[:1]))
	s.Close()
	_, err = c.Read(b)
	say("read after a close with unread data", "", err)
	_, err = c.Write(b)
	say("write after that", "", err)

	c, s = pair()
	c.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
	_, err = c.Write(make([]byte, 64<<20))
	say("write without a reader", "", err)
	c.SetLinger(0)
	c.Close()
	_, err = io.Copy(io.Discard, s)
	say("read after an abort", "", err)
}

func datagrams() {
	server := must(net.ListenPacket("udp", "127.0.0.1:0"))
	client, b := must(net.Dial("udp", server.LocalAddr().String())), make([]byte, 4)
	must(client.Write([]byte("too long")))
	n, from, err := server.ReadFrom(b)
	say("datagram", fmt.Sprint(n, from.String() == client.LocalAddr().String()), err)
	must(server.WriteTo([]byte("ok"), from))
	n, err = client.Read(b)
	say("answer", n, err)
	_, err = client.Write(make([]byte, 70000))
	say("large datagram", "", err)
}

func secure() {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{DNSNames: []string{"db"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der, roots := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)), x509.NewCertPool()
	roots.AddCert(must(x509.ParseCertificate(der)))
	c, s := pair()
	go func() {
		server := tls.Server(s, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}})
		must(server.Write([]byte("secret")))
		server.Close()
	}()
	text, err := io.ReadAll(tls.Client(c, &tls.Config{RootCAs: roots, ServerName: "db"}))
	say("TLS", string(text), err)
}
