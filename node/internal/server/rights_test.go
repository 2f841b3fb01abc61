package server

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/node/transport"
)

func mustTokens(all, app, read []string) *Tokens {
	tokens := new(Tokens)
	if err := tokens.Set(all, app, read, nil); err != nil {
		panic(err)
	}
	return tokens
}

func onlyToken(token string) *Tokens { return mustTokens([]string{token}, nil, nil) }

func withAllTokens(c *Config) {
	c.Tokens = mustTokens([]string{"all"}, []string{"app"}, []string{"read"})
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

// The lists repeat actionsOfRoutes on purpose: a route opens only if both say so.
func TestEveryRouteAdmitsExactlyItsTokens(t *testing.T) {
	open := []string{"GET /livez", "GET /healthz", "GET /readyz", "GET /readyz/leader", "GET /robots.txt", "GET /v1/openapi.json"}
	read := append([]string{"GET /{key}", "GET /v1/kv/{key}", "GET /v1/kv", "GET /v1/watch", "DELETE /v1/watch", "POST /v1/txn", "POST /v1/batch", "GET /metrics"}, open...)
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
	one := []string{"t"}
	for _, c := range []struct{ all, app, read []string }{{app: one}, {read: one}, {all: one, app: one}, {all: one, read: one}} {
		if err := new(Tokens).Set(c.all, c.app, c.read, nil); err == nil {
			t.Errorf("the tokens %+v were accepted", c)
		}
	}
}

func setGrants(t testing.TB, tokens *Tokens, grants ...Grant) {
	t.Helper()
	err := tokens.Set([]string{"all"}, nil, nil, grants)
	if err != nil {
		t.Fatal(err)
	}
}

func TestAWatchEndsExactlyWhenItsRightIsWithdrawn(t *testing.T) {
	tokens := new(Tokens)
	setGrants(t, tokens, Grant{Name: "shop", Token: "secret", Read: []string{"a/"}, Write: []string{"b/"}})
	m := startOne(t, func(c *Config) { c.Tokens = tokens })
	withdrawn, _ := openWatch(t, m, "prefix=a/", "Authorization", "Bearer secret")
	narrow, _ := openWatch(t, m, "key=a/x/k", "Authorization", "Bearer secret")
	readOnly, _ := openWatch(t, m, "prefix=b/", "Authorization", "Bearer secret")
	for _, kind := range []string{"reset", "synced"} {
		withdrawn(kind)
		narrow(kind)
		readOnly(kind)
	}

	setGrants(t, tokens, Grant{Name: "shop", Token: "secret", Read: []string{"a/x/", "b/"}})
	do(t, m, "POST", txnPath, `{"then":[{"put":"a/x/k","value":"1"},{"put":"b/k","value":"1"}]}`, "Authorization", "Bearer all").want(t, 200)

	narrow("change")
	readOnly("change")
	end := withdrawn("end")
	if end.Reason != "unauthorized" {
		t.Errorf("the watch has ended with %+v, want the reason unauthorized", end)
	}
}

func TestAReadThatWaitsGetsNothingAfterItsRightIsWithdrawn(t *testing.T) {
	for kept, want := range map[string]int{"a/": 200, "b/": 503} {
		tokens := new(Tokens)
		setGrants(t, tokens, Grant{Name: "shop", Token: "secret", Read: []string{"a/"}})
		m := startOne(t, func(c *Config) { c.Tokens = tokens })
		do(t, m, "PUT", "/v1/kv/a/k", "old", "Authorization", "Bearer all").want(t, 200)

		status := make(chan int)
		path := fmt.Sprintf("/v1/kv/a/k?timeout=60s&min_index=%d", m.server.keys.store.Applied()+1)
		go func() { status <- callHandler(m.server, "GET", path, "", "Authorization", "Bearer secret").code }()
		eventually(t, "the read waits", func() bool { return m.server.keys.waiting.Load() > 0 })

		setGrants(t, tokens, Grant{Name: "shop", Token: "secret", Read: []string{kept}})
		do(t, m, "PUT", "/v1/kv/a/k", "new", "Authorization", "Bearer all").want(t, 200)
		if got := <-status; got != want {
			t.Errorf("with the right to %s, the read of a/k got the status %d, want %d", kept, got, want)
		}
	}
}

func TestTheLogNamesATokenAndNeverShowsIt(t *testing.T) {
	var log logged
	tokens := new(Tokens)
	setGrants(t, tokens, Grant{Name: "shop", Token: "secret-1", Write: []string{"shop/"}}, Grant{Name: "billing", Token: "secret-2"})
	m := startOne(t, func(c *Config) {
		c.Tokens = tokens
		c.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})

	for _, token := range []string{"secret-1", "secret-2", "secret-3"} {
		callHandler(m.server, "PUT", "/k", "v", "Authorization", "Bearer "+token)
	}
	for text, want := range map[string]int{`permission" token=shop `: 1, `permission" token=billing `: 1, "token=shop\n": 1, "secret": 0} {
		if log.count(text) != want {
			t.Errorf("the log has %q %d times, want %d:\n%s", text, log.count(text), want, log.String())
		}
	}
}

// Package client of 126c3f8e sends this request before a write, and gives up after 403.
func TestAClientWithAPrefixLearnsAnIndexButNoKey(t *testing.T) {
	tokens := new(Tokens)
	setGrants(t, tokens, Grant{Name: "shop", Token: "secret", Write: []string{"shop/"}})
	m := startOne(t, func(c *Config) { c.Tokens = tokens })
	index := do(t, m, "PUT", "/hidden", "v", "Authorization", "Bearer all").want(t, 200).h.Get("Raft-Index")

	got := do(t, m, "GET", "/v1/kv?limit=1&timeout=2s", "", "Authorization", "Bearer secret", transport.HeaderProgram, "1")
	got.wantError(t, 400, "forbidden")
	if got.h.Get("Raft-Index") != index || strings.Contains(got.body, "hidden") {
		t.Errorf("got the headers %v and the body %s, want the index %s and no key", got.h, got.body, index)
	}
	do(t, m, "GET", "/v1/kv?limit=1", "", "Authorization", "Bearer secret").wantError(t, 403, "forbidden")
}

// A retry can arrive at a node of a later release.
func TestTheStoredFormOfAnIdempotencyKeyStays(t *testing.T) {
	got := (&rights{name: "shop", ofGrant: true}).ownIdempotencyKey("5f1c")
	if got != " 8qxVVnZQENCT4ph2b5zflpB7" {
		t.Errorf("got %q", got)
	}
}
