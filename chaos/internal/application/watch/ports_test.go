//go:debug cryptocustomrand=1

package watch

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// redirecting returns a project whose port 80 only redirects to its port 443, which has these answers with TLS.
func redirecting(without application.Answer, with func(time.Duration) application.Answer) *project {
	return &project{
		state: func(name string, _ time.Duration, s *containers.State) {
			if name == "api" {
				s.Ports = []int{80, 443}
			}
		},
		port: func(endpoint string, how scheme, since time.Duration) application.Answer {
			switch {
			case how == connect:
				return application.Open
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
	for _, without := range []application.Answer{400, application.Open} {
		r, err := redirecting(without, during[application.Answer](never, 502, 200)).run(t, application.System{})
		got := symptoms(r)
		if err != nil || !slices.Equal(got, []string{"api: wrong answer"}) {
			t.Errorf("a port with the answer %d without TLS has the troubles %q with the error %v", without, got, err)
		}
	}
}

func TestAnErrorBehindHTTPSIsATroubleAlsoIfTheFirstRequestHasFailed(t *testing.T) {
	for _, first := range []application.Answer{application.Silent, application.Open} {
		r, err := redirecting(400, func(since time.Duration) application.Answer {
			if since+healAt < time.Second {
				return first
			}
			return during[application.Answer](never, 502, 200)(since)
		}).run(t, application.System{})
		got := symptoms(r)
		if err != nil || !slices.Equal(got, []string{"api: wrong answer"}) {
			t.Errorf("a port that at first has the answer %d has the troubles %q with the error %v", first, got, err)
		}
	}
}

func TestAPortThatRecoversIsNoTroubleWithOrWithoutTLS(t *testing.T) {
	for name, p := range map[string]*project{
		"HTTPS":            redirecting(400, during[application.Answer](5*time.Second, 502, 200)),
		"HTTP with 400":    redirecting(400, func(time.Duration) application.Answer { return application.Open }),
		"another protocol": redirecting(application.Open, func(time.Duration) application.Answer { return application.Open }),
	} {
		r, err := p.run(t, application.System{})
		got := symptoms(r)
		if err != nil || len(got) > 0 {
			t.Errorf("%s: the troubles are %q with the error %v", name, got, err)
		}
	}
}

func TestARedirectDoesNotEndTheWaitForAnotherPort(t *testing.T) {
	r, _ := redirecting(400, func(since time.Duration) application.Answer {
		if since+healAt < 15*time.Second {
			return 500
		}
		return 200
	}).run(t, application.System{})
	got := r.Containers[0].Ports
	if !slices.Contains(got, application.Port{Number: 443, Answer: 200, TLS: true}) {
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
		without, with := dial.askPort(t.Context(), endpoint, plain, ""), dial.askPort(t.Context(), endpoint, secure, "")
		if !mayWantTLS(without) || with != http.StatusNotFound {
			t.Errorf("a server with %s answers %d, and without TLS %d", tls.VersionName(version), with, without)
		}
	}
}

func TestEachHandshakeBeginsWithTheSameKey(t *testing.T) {
	hellos := map[string]bool{}
	for range 20 {
		client, server := net.Pipe()
		dial := dialer(func(context.Context, string, string) (net.Conn, error) { return client, nil })
		go dial.askPort(t.Context(), "api:443", secure, "")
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

func TestAPortIsAskedAsAUserAsksIt(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host != "localhost" || r.URL.Path != "/health" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer server.Close()

	got := dialer(new(net.Dialer).DialContext).askPort(t.Context(), server.Listener.Addr().String(), plain, "/health")
	if got != http.StatusOK {
		t.Errorf("a server that knows only localhost/health answers %d", got)
	}
}

func TestAProbeChangesThePathOrLeavesAPortAlone(t *testing.T) {
	for path, want := range map[string][]string{"/health": {"/health"}, application.Unasked: nil} {
		p := new(project)
		p.run(t, application.System{Probes: []application.Probe{{Service: "api", Path: path}}})
		if got := slices.Compact(p.paths); !slices.Equal(got, want) {
			t.Errorf("with the probe %s, the lab has asked for %q", path, got)
		}
	}
}

func TestARedirectInsteadOfAPageIsATrouble(t *testing.T) {
	expect(t, &project{answer: during[application.Answer](never, 302, 200)}, "api: wrong answer")
}

func TestASlowPortBesideAQuickOneMustOpenAgain(t *testing.T) {
	p := redirecting(400, nil)
	p.port = func(endpoint string, _ scheme, since time.Duration) application.Answer {
		isOpen := since+healAt > 45*time.Second && since < struck
		if endpoint == "api:80" || isOpen {
			return 200
		}
		return application.Closed
	}
	expect(t, p, "api: wrong answer")
}

func TestAPortThatIsNotPublishedMustOpenAgain(t *testing.T) {
	expect(t, &project{listens: func(name string, since time.Duration) []int {
		if name == "db" && since < struck {
			return []int{5432}
		}
		return nil
	}}, "db: wrong answer")
}

func TestAPortThatChangesWithEachStartOrMovesToANewLeaderNeedNotOpenAgain(t *testing.T) {
	expect(t, &project{listens: func(name string, since time.Duration) []int {
		switch {
		case name == "db" && since < struck:
			return []int{2888, 40001}
		case name == "worker" && since > 0:
			return []int{2888}
		}
		return nil
	}})
}

func TestTheLabWaitsForTheFirstSetupOfAServiceThatExposesAPort(t *testing.T) {
	const setup = 50 * time.Second
	p := &project{
		state: func(name string, _ time.Duration, s *containers.State) {
			if name == "db" {
				s.Exposed = []int{3306}
			}
		},
		listens: func(name string, since time.Duration) []int {
			if name == "db" && since+healAt > setup {
				return []int{3306}
			}
			return nil
		},
	}
	if r, err := p.run(t, application.System{}); err != nil || r.Baseline.Idle < setup || r.Bound < 2*setup {
		t.Errorf("the baseline is %+v, and the error is %v", r.Baseline, err)
	}
}

// exposing returns a database with two ports in `expose`, of which the first is open between two times after the start.
func exposing(from, until time.Duration) *project {
	return &project{
		state: func(name string, _ time.Duration, s *containers.State) {
			if name == "db" {
				s.Declared = []int{8080, 9090}
			}
		},
		listens: func(name string, since time.Duration) []int {
			switch age := since + healAt; {
			case name != "db":
				return nil
			case from < age && age < until:
				return []int{8080, 9090}
			}
			return []int{9090}
		},
	}
}

func TestTheLabWaitsForAnExposedPortBesideAQuickOne(t *testing.T) {
	expect(t, exposing(40*time.Second, faultAt), "db: wrong answer")
}

func TestAPassNamesAnExposedPortThatNeverOpenedBesideAnother(t *testing.T) {
	if got := expect(t, exposing(never, never)).DataChecked(); !strings.Contains(got, "db never opened its exposed port 8080") {
		t.Errorf("a PASS says only: %s", got)
	}
}

func TestTheLabWaitsForAServerThatOpensItsPortBeforeItHasStarted(t *testing.T) {
	expect(t, &project{answer: func(since time.Duration) application.Answer {
		if since+healAt < 45*time.Second {
			return application.Silent
		}
		return during[application.Answer](never, 500, 200)(since)
	}}, "api: wrong answer")
}

func TestAProbeThatNoPortWouldGetIsRefused(t *testing.T) {
	for _, probe := range []application.Probe{{Service: "api", Port: 9999, Path: "/health"}, {Service: "worker", Path: "/health"}} {
		_, err := new(project).run(t, application.System{Probes: []application.Probe{probe}})
		if !errors.Is(err, control.ErrOption) {
			t.Errorf("the probe %+v gives the error %v", probe, err)
		}
	}
}
