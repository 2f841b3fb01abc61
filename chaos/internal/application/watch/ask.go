package watch

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

// This file sends the lab's own requests to a published port. It has no state. Despite its name, it is unrelated to the asks of asks.go.

// scheme is the protocol in which the lab asks a port.
type scheme string

const (
	connect scheme = "" // without a request
	plain   scheme = "http"
	secure  scheme = "https"
)

// asker connects to a port, and asks for a path if there is a scheme. An empty path is /.
type asker func(ctx context.Context, endpoint string, how scheme, path string) application.Answer

// answerTimeout is long enough for a proxy that first tries a replica in vain, and for a busy machine.
const answerTimeout = 10 * time.Second

// handshakeTimeout is short, because a server with another protocol, such as Redis, may wait for more than the first message of TLS.
const handshakeTimeout = 2 * time.Second

// dialer opens a connection to a container.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// dialerOf uses the network of this machine, unless the containers have one of their own.
func dialerOf(inside containers.Containers) dialer {
	if own, ok := inside.(interface {
		Dial(ctx context.Context, network, address string) (net.Conn, error)
	}); ok {
		return own.Dial
	}
	return new(net.Dialer).DialContext
}

// constant is a source of randomness that always returns the same bytes, so that a seed reproduces a TLS handshake. crypto/ecdh uses it
// only with the setting cryptocustomrand=1, which the command raftlab has, and then skips a byte now and then.
type constant struct{}

func (constant) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 1
	}
	return len(p), nil
}

// get sends a GET request as a user's browser would, but follows no redirect.
func (dial dialer) get(ctx context.Context, url string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}

	// Django's ALLOWED_HOSTS, and proxies that select a site, know the name that a user types, but not the address of the container.
	const name = "localhost"
	request.Host = name

	// The request has no secret, and certificates for development are self-signed.
	//lint:ignore SA1019 the successor of Rand needs a testing.T, and changes the random numbers of the whole process
	config := &tls.Config{InsecureSkipVerify: true, ServerName: name, Rand: constant{},
		CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384}}
	// A transport follows no redirect, and this one uses no proxy of the environment.
	transport := &http.Transport{DisableKeepAlives: true, DialContext: dial, TLSClientConfig: config, TLSHandshakeTimeout: handshakeTimeout}
	return transport.RoundTrip(request)
}

// askPort is the asker of a real run. If a port doesn't speak HTTP, it finds out whether the port accepts connections.
func (dial dialer) askPort(ctx context.Context, endpoint string, how scheme, path string) application.Answer {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	if how != connect {
		reply, err := dial.get(ctx, string(how)+"://"+endpoint+cmp.Or(path, "/"))
		if err == nil {
			reply.Body.Close()
			return application.Answer(reply.StatusCode)
		}
		if ctx.Err() != nil {
			return application.Silent
		}
	}

	conn, err := dial(ctx, "tcp", endpoint)
	if err != nil {
		return application.Closed
	}
	defer conn.Close()

	// The proxy of the Docker daemon accepts each connection, and closes it at once if the container refuses it.
	_ = conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
	if _, err := conn.Read(make([]byte, 1)); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return application.Closed
	}
	return application.Open
}
