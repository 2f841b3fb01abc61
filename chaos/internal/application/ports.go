package application

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"time"

	"raftlab/internal/containers"
)

// Answer is how a port has answered: a status of HTTP, or one of the constants.
type Answer int

const (
	closed Answer = iota
	open          // it accepts connections, and does not speak HTTP
	silent        // it accepts connections, but has not answered a request in time
)

func (a Answer) isHTTP() bool { return a >= http.StatusContinue }

// serves reports whether the answer shows a server that has started. A proxy answers 502 until the service behind it has.
func (a Answer) serves() bool { return a == open || a.isHTTP() && a < http.StatusInternalServerError }

// ofProxy reports whether the answer is that of a proxy whose service is away.
func (a Answer) ofProxy() bool { return a >= http.StatusBadGateway && a <= http.StatusGatewayTimeout }

func (a Answer) class() string {
	if a.isHTTP() {
		return fmt.Sprintf("answers GET / with %dxx", a/100)
	}
	return a.String()
}

func (a Answer) String() string {
	switch a {
	case closed:
		return "accepts no connection"
	case open:
		return "accepts connections"
	case silent:
		return "does not answer GET /"
	}
	return fmt.Sprintf("answers GET / with %d", int(a))
}

// asGoodAs reports whether a port answers as it did before. The questions of the lab may have used up a limit of requests.
func (a Answer) asGoodAs(usual Answer) bool {
	switch {
	case !usual.isHTTP():
		return usual == closed || a != closed
	case !a.isHTTP():
		return false
	}
	return a/100 == usual/100 || a < http.StatusBadRequest || a == http.StatusTooManyRequests || !usual.serves()
}

// unserved returns a port which shows that a container does not serve. One port that works excuses a closed one, but no server error:
// it may only redirect to the port with the error.
func unserved(ports []Port) (Port, bool) {
	i := slices.IndexFunc(ports, func(p Port) bool { return p.Answer >= http.StatusInternalServerError })
	if i >= 0 {
		return ports[i], true
	}
	if len(ports) == 0 || slices.ContainsFunc(ports, func(p Port) bool { return p.Answer.serves() }) {
		return Port{}, false
	}
	return ports[0], true
}

// scheme says how the lab asks a port.
type scheme string

const (
	connect scheme = "" // without a request
	plain   scheme = "http"
	secure  scheme = "https"
)

// mayWantTLS reports whether a server for HTTPS may answer a plain request in this way. Go, nginx and Apache answer 400; others hang up.
func (a Answer) mayWantTLS() bool { return a == open || a == http.StatusBadRequest }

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

// constant replaces random numbers, so that a seed repeats the bytes of a handshake. crypto/ecdh uses it only with the setting
// cryptocustomrand=1, which the command raftlab has, and then skips a byte now and then.
type constant struct{}

func (constant) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 1
	}
	return len(p), nil
}

func (dial dialer) get(ctx context.Context, url string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	const name = "localhost"
	if request.URL.Scheme == string(secure) { // a proxy selects the site by the same name as the certificate
		request.Host = name
	}
	// The request has no secret, and certificates for development are self-signed.
	config := &tls.Config{InsecureSkipVerify: true, ServerName: name, Rand: constant{},
		CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384}}
	// A transport follows no redirect, and this one uses no proxy of the environment.
	transport := &http.Transport{DisableKeepAlives: true, DialContext: dial, TLSClientConfig: config, TLSHandshakeTimeout: handshakeTimeout}
	return transport.RoundTrip(request)
}

// askPort connects to a port, and sends GET / if there is a scheme.
func (dial dialer) askPort(ctx context.Context, endpoint string, how scheme) Answer {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	if how != connect {
		reply, err := dial.get(ctx, string(how)+"://"+endpoint+"/")
		if err == nil {
			reply.Body.Close()
			return Answer(reply.StatusCode)
		}
		if ctx.Err() != nil {
			return silent
		}
	}
	conn, err := dial(ctx, "tcp", endpoint)
	if err != nil {
		return closed
	}
	defer conn.Close()
	// The proxy of the engine accepts each connection, and closes it at once if the container refuses it.
	_ = conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
	if _, err := conn.Read(make([]byte, 1)); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return closed
	}
	return open
}
