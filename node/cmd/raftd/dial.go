package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"
	"time"

	"raftlab/node/internal/server"
)

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// links contains the functions that connect to other nodes.
type links struct {
	tls    *server.TLS // nil without TLS
	direct dialFunc    // never uses TLS
	dial   dialFunc    // uses TLS if --tls-cert is set
}

func (o *options) links() (links, error) {
	direct := dialer(o.peerProxy)
	if o.tlsCert == "" {
		return links{nil, direct, direct}, nil
	}
	secure, err := server.LoadTLS(o.tlsCert, o.tlsKey, o.tlsCA)
	if err == nil {
		err = secure.Covers(o.advertise)
	}
	if err != nil {
		return links{}, err
	}
	if o.tlsOptional {
		secure.AllowPlain()
	}
	return links{secure, direct, secure.Dial(direct)}, nil
}

// toIP is the key of a context value: the IP address to which a dialFunc connects, instead of the host in the address.
type toIP struct{}

// dialer returns a function that connects to other nodes, directly or through an HTTP CONNECT proxy (RFC 9110 §9.3.6).
// The fault injection tool raftlab uses such a proxy to cause network faults between local processes.
func dialer(proxy string) dialFunc {
	direct := (&net.Dialer{Timeout: 3 * time.Second}).DialContext
	if proxy == "" {
		return func(ctx context.Context, network, address string) (net.Conn, error) {
			if ip, ok := ctx.Value(toIP{}).(string); ok {
				_, port, _ := net.SplitHostPort(address)
				address = net.JoinHostPort(ip, port)
			}
			return direct(ctx, network, address)
		}
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := direct(ctx, network, proxy)
		if err != nil {
			return nil, err
		}
		stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
		reader, err := connect(conn, address)
		if !stop() && err == nil {
			err = ctx.Err()
		}
		if err != nil {
			conn.Close()
			return nil, fmt.Errorf("dial %s through proxy %s: %w", address, proxy, err)
		}
		return bufferedConn{conn, reader}, nil
	}
}

// connect asks the proxy at the other end of conn for a tunnel to the address.
func connect(conn net.Conn, address string) (*bufio.Reader, error) {
	if _, err := fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n\r\n", address, address); err != nil {
		return nil, err
	}
	reader := bufio.NewReader(conn)
	reply, err := http.ReadResponse(reader, &http.Request{Method: http.MethodConnect})
	if err != nil {
		return nil, err
	}
	if reply.StatusCode == http.StatusBadGateway { // the proxy could not connect to the address
		return nil, fmt.Errorf("%s: %w", reply.Status, syscall.ECONNREFUSED)
	}
	if reply.StatusCode != http.StatusOK {
		return nil, errors.New(reply.Status)
	}
	return reader, nil
}

// bufferedConn reads from `reader`, which may have buffered bytes that the peer sent right after the reply of the proxy.
type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c bufferedConn) Read(b []byte) (int, error) { return c.reader.Read(b) }
