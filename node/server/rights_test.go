package server

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/node/transport"
)

func withAllTokens(c *Config) {
	c.Token, c.AppToken, c.ReadToken = "all", "app", "read"
}

// statusWith returns the status of a request without waiting for the end of a stream.
func statusWith(t *testing.T, m *member, token, method, path, body string) int {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+m.address+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := client.Do(request)
	if err != nil {
		t.Fatalf("%s %s with the token %q: %v", method, path, token, err)
	}
	response.Body.Close()
	return response.StatusCode
}

// The lists repeat rightsOfRoutes on purpose: a route opens only if both say so.
func TestEveryRouteAdmitsExactlyItsTokens(t *testing.T) {
	open := []string{"GET /livez", "GET /healthz", "GET /readyz", "GET /readyz/leader", "GET /robots.txt"}
	read := append([]string{"GET /{key}", "GET /v1/kv/{key}", "GET /v1/kv", "GET /v1/watch", "POST /v1/txn", "GET /metrics"}, open...)
	app := append([]string{"PUT /{key}", "DELETE /{key}", "PUT /v1/kv/{key}", "DELETE /v1/kv/{key}", "POST /v1/renew/{key}", "DELETE /v1/kv"}, read...)
	m := startOne(t, withAllTokens)
	m.server.lab, m.server.stream, m.server.snapshot = http.NotFoundHandler(), http.NotFoundHandler(), http.NotFoundHandler()
	all := append([]string{"GET " + transport.Path, "POST " + transport.SnapshotPath, "GET " + labPrefix + "clock"}, m.server.routeNames...)
	for token, may := range map[string][]string{"wrong": open, "read": read, "app": app, "all": all} {
		for _, route := range all {
			method, path, _ := strings.Cut(strings.NewReplacer("{key}", "k", "{address}", "no-port").Replace(route), " ")
			methods := []string{method}
			if method == "GET" && path != watchPath && path != transport.Path {
				methods = append(methods, "HEAD")
			}
			for _, method := range methods {
				status := statusWith(t, m, token, method, path, "")
				if admitted := status != 401 && status != 403; admitted != slices.Contains(may, route) {
					t.Errorf("%s %s with the token %q got the status %d", method, path, token, status)
				}
			}
		}
	}
}

func TestOnlyATransactionThatReadsPassesWithTheReadTokenAtLeaderAndFollower(t *testing.T) {
	members, _ := startThree(t, withAllTokens, "Authorization", "Bearer all")
	for _, m := range members[:2] {
		for body, want := range map[string]int{
			`{"if":[{"key":"none","absent":true}],"then":[{"get":"k"}]}`: 200,
			`{"then":[{"get":"k"}],"else":[{"put":"k","value":"1"}]}`:    403,
			`{"then":[{"delete":"k"}]}`:                                  403,
			`{"then":[{"add":"k","by":0}]}`:                              403,
			`{"then":[{"renew":"k"}]}`:                                   403,
		} {
			read, app := statusWith(t, m, "read", "POST", txnPath, body), statusWith(t, m, "app", "POST", txnPath, body)
			if read != want || app != 200 {
				t.Errorf("%s got %d with the read token and %d with the app token, want %d and 200", body, read, app, want)
			}
		}
	}
}

func TestALesserTokenNeedsTheTokenAndMustDiffer(t *testing.T) {
	m := startOne(t, nil)
	for _, c := range []Config{{AppToken: "a"}, {ReadToken: "r"}, {Token: "t", AppToken: "t"}, {Token: "t", ReadToken: "t"}} {
		c.Node, c.Store = m.node, m.store
		if err := c.complete(); err == nil {
			t.Errorf("the tokens %q, %q and %q were accepted", c.Token, c.AppToken, c.ReadToken)
		}
	}
}
