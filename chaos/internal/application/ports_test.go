//go:debug cryptocustomrand=1

package application

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"raftlab/internal/containers"
)

// redirecting returns a project whose port 80 only redirects to its port 443, which has these answers with TLS.
func redirecting(without Answer, with func(time.Duration) Answer) *project {
	return &project{
		state: func(name string, _ time.Duration, s *containers.State) {
			if name == "api" {
				s.Ports = []int{80, 443}
			}
		},
		port: func(endpoint string, how scheme, since time.Duration) Answer {
			switch {
			case how == connect:
				return open
			case endpoint == "api:80":
				return 301
			case how == plain:
				return without
			}
			return with(since)
		},
	}
}

func TestAnErrorBehindHTTPSIsATrouble(t *testing.T) {
	for _, without := range []Answer{400, open} {
		r, err := redirecting(without, during[Answer](never, 502, 200)).run(t, System{})
		got := symptoms(r)
		if err != nil || !slices.Equal(got, []string{"api: wrong answer"}) {
			t.Errorf("a port that %s without TLS has the troubles %q with the error %v", without, got, err)
		}
	}
}

func TestAnErrorBehindHTTPSIsATroubleAlsoIfTheFirstRequestHasFailed(t *testing.T) {
	for _, first := range []Answer{silent, open} {
		r, err := redirecting(400, func(since time.Duration) Answer {
			if since+healAt < time.Second {
				return first
			}
			return during[Answer](never, 502, 200)(since)
		}).run(t, System{})
		got := symptoms(r)
		if err != nil || !slices.Equal(got, []string{"api: wrong answer"}) {
			t.Errorf("a port that at first %s has the troubles %q with the error %v", first, got, err)
		}
	}
}

func TestAPortThatRecoversIsNoTroubleWithOrWithoutTLS(t *testing.T) {
	for name, p := range map[string]*project{
		"HTTPS":            redirecting(400, during[Answer](5*time.Second, 502, 200)),
		"HTTP with 400":    redirecting(400, func(time.Duration) Answer { return open }),
		"another protocol": redirecting(open, func(time.Duration) Answer { return open }),
	} {
		r, err := p.run(t, System{})
		got := symptoms(r)
		if err != nil || len(got) > 0 {
			t.Errorf("%s: the troubles are %q with the error %v", name, got, err)
		}
	}
}

func TestARedirectDoesNotEndTheWaitForAnotherPort(t *testing.T) {
	r, _ := redirecting(400, func(since time.Duration) Answer {
		if since+healAt < 15*time.Second {
			return 500
		}
		return 200
	}).run(t, System{})
	got := r.Containers[0].Ports
	if !slices.Contains(got, Port{Number: 443, Answer: 200}) {
		t.Errorf("the ports before the faults are %v, want 200 at port 443", got)
	}
}

func TestTheLabAsksServersWithEachVersionOfTLS(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		server := httptest.NewUnstartedServer(http.NotFoundHandler())
		server.TLS = &tls.Config{MinVersion: version, MaxVersion: version}
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.StartTLS()
		defer server.Close()
		dial, endpoint := dialer(new(net.Dialer).DialContext), server.Listener.Addr().String()
		without, with := dial.askPort(t.Context(), endpoint, plain), dial.askPort(t.Context(), endpoint, secure)
		if !without.mayWantTLS() || with != http.StatusNotFound {
			t.Errorf("a server with %s %s, and without TLS it %s", tls.VersionName(version), with, without)
		}
	}
}

func TestEachHandshakeBeginsWithTheSameKey(t *testing.T) {
	hellos := map[string]bool{}
	for range 20 {
		client, server := net.Pipe()
		dial := dialer(func(context.Context, string, string) (net.Conn, error) { return client, nil })
		go dial.askPort(t.Context(), "api:443", secure)
		hello := make([]byte, 4096)
		n, err := server.Read(hello)
		server.Close()
		if err != nil {
			t.Fatal(err)
		}
		hellos[string(hello[:n])] = true
	}
	if len(hellos) != 1 {
		t.Errorf("the lab has sent %d different first messages", len(hellos))
	}
}
