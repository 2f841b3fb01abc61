package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// startLogged starts a node without a token, and returns a function that lists its keys under a host name.
func startLogged(t *testing.T, hosts ...string) (status func(host string) int, log *logged) {
	log = &logged{}
	m, _ := startFake(t, func(c *Config) {
		c.Hosts = hosts
		c.Logger = slog.New(slog.NewTextHandler(log, nil))
	})

	onLoopback := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	return func(host string) int {
		r := httptest.NewRequestWithContext(onLoopback, "GET", "/v1/kv", nil)
		r.Host = host + ":8000"
		w := httptest.NewRecorder()
		m.server.ServeHTTP(w, r)
		return w.Code
	}, log
}

func TestANodeWithoutATokenAcceptsNamesThatNoPublicSiteCanHave(t *testing.T) {
	status, _ := startLogged(t)
	for host, want := range map[string]int{
		"raftd.localhost": 200, "localhost.": 200, "Host.Docker.Internal": 200, "n1.raftlab_default": 200,
		"localhost.example.com": 403, "internal.example.com": 403, "notlocalhost": 403, "a_b.example.com": 403, "example.com.": 403,
	} {
		if got := status(host); got != want {
			t.Errorf("the host name %s gets the status %d, want %d", host, got, want)
		}
	}
}

func TestARefusedHostNameIsLoggedOnce(t *testing.T) {
	status, log := startLogged(t)
	for range 3 {
		status("one.example")
		status("two.example")
	}

	if log.count("host=one.example") != 1 || log.count("host=two.example") != 1 || log.count("--allow-host") != 2 {
		t.Errorf("the log must have one line for each name:\n%s", log)
	}
}

func TestAHundredAllowedHostNamesAllGetThrough(t *testing.T) {
	var hosts []string
	for i := range 100 {
		hosts = append(hosts, fmt.Sprintf("raftd.team-%d.svc.cluster.local", i))
	}

	status, log := startLogged(t, hosts...)
	for _, host := range hosts {
		if status(host) != 200 || status(strings.ToUpper(host)+".") != 200 {
			t.Fatalf("the node refuses %s:\n%s", host, log)
		}
	}
}

// Many of these prefixes begin with the name of another application, as app1 and app10 do.
func TestAThousandApplicationsWithTenPrefixesEachAllGetThrough(t *testing.T) {
	testenv.Long(t)
	var grants []Grant
	for i := range 1000 {
		g := Grant{Name: fmt.Sprint("app", i), Token: fmt.Sprint("secret", i), Read: []string{"shared/"}}
		for part := range 10 {
			g.Write = append(g.Write, fmt.Sprintf("app%d/part%d/", i, part))
		}
		grants = append(grants, g)
	}

	tokens := new(Tokens)
	m, _ := startFake(t, func(c *Config) { c.Tokens = tokens })
	setGrants(t, tokens, grants...)
	for _, g := range grants {
		do(t, m, "GET", "/v1/kv?consistency=stale&prefix="+g.Write[9], "", "Authorization", "Bearer "+g.Token).want(t, 200)
	}
}
