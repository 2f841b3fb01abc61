package application

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"raftlab/internal/service"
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

// answerTimeout is long enough for a proxy that first tries a replica in vain, and for a busy machine.
const answerTimeout = 10 * time.Second

// dialer opens a connection to a container.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// dialerOf uses the network of this machine, unless the containers have one of their own.
func dialerOf(inside service.Containers) dialer {
	if own, ok := inside.(interface {
		Dial(ctx context.Context, network, address string) (net.Conn, error)
	}); ok {
		return own.Dial
	}
	return new(net.Dialer).DialContext
}

// askPort connects to a port. If `request` is true, it sends GET / too.
func (dial dialer) askPort(ctx context.Context, endpoint string, request bool) Answer {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	if request {
		get, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+endpoint+"/", nil)
		if err != nil {
			return closed
		}
		// A transport follows no redirect, and this one uses no proxy of the environment.
		reply, err := (&http.Transport{DisableKeepAlives: true, DialContext: dial}).RoundTrip(get)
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
