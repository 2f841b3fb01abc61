package server

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"raftlab/internal/node/openapitest"
	"raftlab/node/transport"
)

var described = sync.OnceValue(func() *openapitest.Description {
	d, err := openapitest.Parse(description)
	if err != nil {
		panic("openapi.json: " + err.Error())
	}
	return d
})

// undescribed has, as its keys, what is wrong with the replies that the tests have seen. TestMain reports them.
var undescribed sync.Map

// noteReply holds a reply to openapi.json. It skips large bodies, which need too much time.
func noteReply(r *http.Request, status int, header http.Header, body []byte) {
	if len(body) > largeValue {
		body = nil
	}
	if header.Get("Raft-Served-By") == "" && status != http.StatusOK || strings.HasPrefix(r.URL.Path, labPrefix) || isNodeStream(r.URL.Path) && status < 400 {
		return // not from a handler of this package
	}

	err := described().Check(r, status, header, body)
	if err != nil {
		undescribed.Store(err.Error(), true)
	}
}

func TestTheNodeServesItsDescriptionWithoutAToken(t *testing.T) {
	got := do(t, startOne(t, withAllTokens), "GET", descriptionPath, "").want(t, 200)
	if got.body != string(description) {
		t.Errorf("got %.100s", got.body)
	}
}

func TestTheDescriptionHasExactlyTheRoutesOfTheRouter(t *testing.T) {
	var got []string
	for path, operations := range described().Paths {
		for method, o := range operations {
			got = append(got, strings.ToUpper(method)+" "+path)
			if isOpen := o.Security != nil; isOpen != openPaths[path] {
				t.Errorf("openapi.json says that %s needs no token: %t, want %t", path, isOpen, openPaths[path])
			}
		}
	}

	want := append([]string{"GET " + transport.Path, "POST " + transport.SnapshotPath}, startOne(t, nil).server.routeNames...)
	wantSame(t, "the routes", got, want)
}

func wantSame(t *testing.T, what string, described, served []string) {
	t.Helper()
	only := func(in, notIn []string) []string {
		return slices.DeleteFunc(slices.Clone(in), func(name string) bool { return slices.Contains(notIn, name) })
	}
	missing, surplus := only(served, described), only(described, served)
	if len(missing)+len(surplus) > 0 {
		t.Errorf("of %s, openapi.json lacks %q, and the server lacks %q", what, missing, surplus)
	}
}

// A route names its parameters when it refuses an unknown one.
func TestTheDescriptionHasExactlyTheParametersOfEachRoute(t *testing.T) {
	m := startOne(t, nil)
	accepts := regexp.MustCompile(`this route accepts: (?:none|([a-z_ ]+))`)
	for _, route := range m.server.routeNames {
		method, path, _ := strings.Cut(route, " ")
		target := strings.NewReplacer("{key}", "k", "{address}", "no-port").Replace(path)

		var served []string
		match := accepts.FindStringSubmatch(do(t, m, method, target+"?unknown", "").body)
		if match != nil {
			served = strings.Fields(match[1])
		}
		operation := described().Paths[path][strings.ToLower(method)]
		var names []string
		for _, p := range described().QueryParameters(operation) {
			names = append(names, p.Name)
		}
		wantSame(t, "the parameters of "+route, names, served)
	}
}

func TestTheDescriptionHasExactlyTheFieldsOfATransaction(t *testing.T) {
	for name, fields := range map[string][]string{"Transaction": bodyFields, "Condition": conditionFields, "Operation": stepFields} {
		wantSame(t, "the fields of "+name, slices.Collect(maps.Keys(described().Components.Schemas[name].Properties)), fields)
	}
}

func TestTheDescriptionHasEveryErrorCodeInTheSource(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	code := regexp.MustCompile(`(?:refuse\((?:status|http\.Status\w+), |unavailable\(|pending\(|code(?::| =) +|http\.Status\w+, |(?:noLeader|memberTooOld|tooManyRequests) += )"([a-z]+(?:_[a-z]+)*)"`)
	served := []string{"starting"} // by package main
	for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range code.FindAllSubmatch(source, -1) {
			served = append(served, string(match[1]))
		}
	}

	var got []string
	for _, status := range strings.Fields("default 400 401 403 404 405 408 409 410 412 413 415 422 429 431 500 503 504") {
		got = append(got, described().ErrorCodes(status)...)
	}
	wantSame(t, "the error codes", got, slices.DeleteFunc(served, func(code string) bool { return code == "ready" })) // the text of GET /readyz
}

func TestAReplyThatTheDescriptionRulesOutIsNoticed(t *testing.T) {
	const page = `{"index":7,"keys":[{"key":"a","etag":"\"7\"","size":1,"content_type":"text/plain"}]}`
	const failure = `{"error":"no_leader","message":"","definite":true}`

	for _, c := range []struct {
		status       int
		header, body string
		want         string // in the error; empty for a correct reply
	}{
		{200, "Raft-Index", page, ""},
		{503, "Retry-After", failure, ""},
		{504, "Raft-Leader", failure, "status 504 is not described"},
		{409, "Raft-Leader", failure, "/error"},
		{200, "Raft-Novel", page, "header Raft-Novel"},
		{200, "Content-Type", page, "content type"},
		{200, "Raft-Index", strings.Replace(page, `"size":1`, `"size":1,"novel":1`, 1), "/keys/0/novel"},
		{200, "Raft-Index", strings.Replace(page, `"size":1`, `"size":"1"`, 1), "/keys/0/size"},
		{200, "Raft-Index", `{"keys":[]}`, "missing property"},
	} {
		header := http.Header{"Raft-Served-By": {"n1"}, "Content-Type": {typeJSON}}
		header.Set(c.header, "1")
		err := described().Check(httptest.NewRequest("GET", keysPath, nil), c.status, header, []byte(c.body))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%d with %s and %s: got the error %v, want %q", c.status, c.header, c.body, err, c.want)
		}
	}
}
