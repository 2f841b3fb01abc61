//go:build linux

// Command peer is one end of TCP connections for the tests of the tap and the guard. It accepts connections at port 7000. At port 8000, it answers each
// line with what a call on its current connection has returned. With arguments, it makes these calls and ends. It ignores flags, so it
// can stand in for raftd.
package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

func main() {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		var p peer
		for _, order := range os.Args[1:] {
			fmt.Println(must(p.call(order)))
		}
		return
	}

	p := peer{listener: must(net.Listen("tcp", ":7000"))}
	for orders := must(net.Listen("tcp", ":8000")); ; {
		test := must(orders.Accept())
		for lines := bufio.NewScanner(test); lines.Scan(); {
			answer, err := p.call(lines.Text())
			if err != nil {
				answer = err.Error()
			}
			fmt.Fprintln(test, answer)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type peer struct {
	listener net.Listener
	conn     net.Conn
}

func (p *peer) call(order string) (answer string, err error) {
	verb, argument, _ := strings.Cut(order, " ")
	count, _ := strconv.Atoi(argument)
	switch verb {
	case "dial":
		p.conn, err = net.Dial("tcp", argument)
	case "accept":
		p.conn, err = p.listener.Accept()
	case "close":
		err = p.conn.Close()
	case "write":
		_, err = io.WriteString(p.conn, argument)
	case "read":
		data := make([]byte, count)
		_, err = io.ReadFull(p.conn, data)
		return string(data), err
	case "flood":
		go p.conn.Write(make([]byte, count))
	case "drain":
		_, err = io.CopyN(io.Discard, p.conn, int64(count))
	case "echo":
		go io.Copy(struct{ io.Writer }{p.conn}, p.conn)
	case "ping":
		return p.ping(count)
	case "sockets": // with this port at either end; TIME_WAIT does not count
		return sockets(count), nil
	case "try":
		_, err = net.DialTimeout("tcp", argument, 5*time.Second)
	case "datagram":
		_, err = io.WriteString(must(net.Dial("udp", argument)), "hello")
	case "lookup":
		_, err = net.LookupHost(argument)
	case "reverse":
		_, err = net.LookupAddr(argument)
	case "crash":
		os.Exit(1)
	}
	return "ok", err
}

// ping returns the median time of a round trip.
func (p *peer) ping(count int) (string, error) {
	var times []time.Duration
	for range count {
		began := time.Now()
		p.conn.Write([]byte{0})
		if _, err := p.conn.Read([]byte{0}); err != nil {
			return "", err
		}
		times = append(times, time.Since(began))
	}
	slices.Sort(times)
	return times[count/2].String(), nil
}

func sockets(port int) string {
	const timeWait = "06"
	found := 0
	all := string(must(os.ReadFile("/proc/net/tcp"))) + string(must(os.ReadFile("/proc/net/tcp6")))
	for line := range strings.Lines(all) {
		if strings.Contains(line, fmt.Sprintf(":%04X ", port)) && strings.Fields(line)[3] != timeWait {
			found++
		}
	}
	return strconv.Itoa(found)
}
