package server

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/node/internal/putbatch"
	"raftlab/node/transport"
)

// These tests send random requests with random rights to every route, and compare the replies and the store with a model. The model shares no
// code with rights.go.

// stems begin each key and each prefix. Some are prefixes of others, and some invite a wrong decoding or cleaning of the path.
var stems = []string{"a", "a/", "a/b", "a/b/", "ab", "A/", "b/", "a/../b/", "a%2F", "a+", "a ", "é/", "/a/", "v1/kv/a/"}

// modelToken is a token with its rights in the model.
type modelToken struct {
	Grant
	space                      string // of its idempotency keys
	unknown, operator, metrics bool
}

// mayUse reports whether the token may use every key that begins with `keys`.
func (m modelToken) mayUse(keys string, writes bool) bool {
	prefixes := m.Write
	if !writes {
		prefixes = slices.Concat(m.Read, m.Write)
	}
	return slices.ContainsFunc(prefixes, func(p string) bool { return len(p) <= len(keys) && keys[:len(p)] == p })
}

// modelRequest is a request with its meaning.
type modelRequest struct {
	method, target, body string
	idempotencyKey       string
	headers              []string

	open, metrics, operator bool
	reads, writes           []string // keys and prefixes

	// execute changes the data of the model, and returns the status, and the text that shown must find in the reply. It is nil for a route
	// without keys.
	execute func() (status int, text string)
	shown   func(body string) string
}

func (r *modelRequest) isAllowedFor(token modelToken) bool {
	deniesRead := slices.ContainsFunc(r.reads, func(keys string) bool { return !token.mayUse(keys, false) })
	deniesWrite := slices.ContainsFunc(r.writes, func(keys string) bool { return !token.mayUse(keys, true) })
	return !deniesRead && !deniesWrite && (token.operator || !r.operator) && (token.metrics || !r.metrics)
}

// rightsModel has the expected state of a cluster.
type rightsModel struct {
	*rand.Rand
	tokens []modelToken
	caller modelToken

	data    map[string]string
	keyOf   map[string]string           // for each value that was ever drawn
	earlier []*modelRequest             // with an idempotency key
	first   map[[2]string]*modelRequest // for each space and idempotency key
}

func pick[T any](m *rightsModel, from ...T) T { return from[m.IntN(len(from))] }

func (m *rightsModel) oneIn(n int) bool { return m.IntN(n) == 0 }

// drawGrants replaces the tokens. Two of them can have the same name.
func (m *rightsModel) drawGrants() (grants []Grant) {
	prefixes := func() (drawn []string) {
		for range m.IntN(4) {
			drawn = append(drawn, pick(m, append([]string{""}, stems...)...))
		}
		return drawn
	}

	all := []string{""}
	m.tokens = []modelToken{
		{Grant: Grant{Token: "wrong"}, unknown: true},
		{Grant: Grant{Token: "all", Write: all}, operator: true, metrics: true},
		{Grant: Grant{Token: "app", Write: all}, metrics: true},
		{Grant: Grant{Token: "read", Read: all}, metrics: true},
	}
	for i := range 8 {
		g := Grant{Name: fmt.Sprint("name", m.IntN(5)), Token: fmt.Sprint("token", i), Read: prefixes(), Write: prefixes()}
		for checkNeighbours(append(slices.Clip(grants), g)) != nil {
			g.Read, g.Write = prefixes(), prefixes()
		}
		grants = append(grants, g)
		m.tokens = append(m.tokens, modelToken{Grant: g, space: g.Name})
	}
	return grants
}

// prefix prefers what lies near a right of the caller, or most requests would be refused for a plain reason.
func (m *rightsModel) prefix() string {
	own := slices.Concat(m.caller.Read, m.caller.Write)
	if len(own) == 0 || m.oneIn(4) {
		return pick(m, stems...)
	}

	granted := pick(m, own...)
	if granted != "" && m.oneIn(8) {
		return strings.TrimSuffix(granted, "/")
	}
	return pick(m, slices.DeleteFunc(slices.Clone(stems), func(s string) bool { return !strings.HasPrefix(s, granted) })...)
}

func (m *rightsModel) prefixOrAll() string {
	if m.oneIn(8) {
		return ""
	}
	return m.prefix()
}

// Most keys and all values have a mark, by which checkSecrets finds them in any reply.
var keyMark, valueMark = regexp.MustCompile(`~\d+\.\d~`), regexp.MustCompile(`value-\d+;`)

func (m *rightsModel) key() string {
	stem := m.prefix()
	number := slices.Index(stems, stem)
	if number < 0 || m.oneIn(6) {
		return cmp.Or(stem, "k")
	}
	return fmt.Sprintf("%s~%d.%d~", stem, number, m.IntN(2))
}

func (m *rightsModel) valueFor(key string) string {
	value := fmt.Sprintf("value-%d;", len(m.keyOf))
	m.keyOf[value] = key
	return value
}

// spell escapes what it must, and some other bytes.
func (m *rightsModel) spell(key string, slashMayStay bool) string {
	var spelled strings.Builder
	for _, c := range []byte(key) {
		mayStay := c < 0x80 && c != '%' && c != ' ' && (c != '/' || slashMayStay)
		if mayStay && !m.oneIn(3) {
			spelled.WriteByte(c)
		} else {
			fmt.Fprintf(&spelled, pick(m, "%%%02x", "%%%02X"), c)
		}
	}
	return spelled.String()
}

func (m *rightsModel) keysWith(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.data)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

func (m *rightsModel) deletePrefix(prefix string) (deleted int) {
	keys := m.keysWith(prefix)
	for _, key := range keys {
		delete(m.data, key)
	}
	return len(keys)
}

// rules returns a function that draws a request, for each route. A new route needs one.
func (m *rightsModel) rules() map[string]func() *modelRequest {
	rules := map[string]func() *modelRequest{
		"GET /v1/kv": m.list, "DELETE /v1/kv": m.deleteTree, "GET /v1/watch": m.watch, "POST /v1/txn": m.txn, "POST /v1/batch": m.batch,
	}
	for _, route := range []string{
		"GET /{key}", "PUT /{key}", "DELETE /{key}", "GET /v1/kv/{key}", "PUT /v1/kv/{key}", "DELETE /v1/kv/{key}", "POST /v1/renew/{key}",
	} {
		rules[route] = func() *modelRequest { return m.useKey(route) }
	}

	add := func(meaning modelRequest, routes ...string) {
		for _, route := range routes {
			rules[route] = func() *modelRequest {
				r := meaning
				r.method, r.target, _ = strings.Cut(strings.Replace(route, "{address}", "no-port", 1), " ")
				if r.operator {
					r.target += "?unknown" // so that an operator starts no stream, and changes no leader
				}
				return &r
			}
		}
	}
	add(modelRequest{open: true}, "GET /livez", "GET /healthz", "GET /readyz", "GET /readyz/leader", "GET /robots.txt", "GET /v1/openapi.json")
	add(modelRequest{}, "DELETE /v1/watch") // names no key, and reaches only the caller's own streams
	add(modelRequest{metrics: true}, "GET /metrics")
	add(modelRequest{operator: true},
		"GET /", "GET /version", "GET /v1/status", "GET /__pyraft/identity", "GET /__pyraft/peers", "GET /__pyraft/status", "GET /__pyraft/events",
		"GET /__pyraft/view", "GET /__pyraft/live", "GET /__pyraft/snapshot/data", "POST /__pyraft/snapshot", "POST /__pyraft/leader",
		"PUT /__pyraft/peer/{address}", "DELETE /__pyraft/peer/{address}", "GET /__pyraft/stream", "POST /__pyraft/snapshot/stream")
	return rules
}

func (m *rightsModel) useKey(route string) *modelRequest {
	method, path, _ := strings.Cut(route, " ")
	key := m.key()
	if path == "/{key}" && strings.HasPrefix(key, "v1/") { // a reserved name
		key = "k"
	}
	r := &modelRequest{method: method, target: strings.Replace(path, "{key}", m.spell(key, path != "/{key}"), 1), writes: []string{key}}

	statusIfExists := func(otherwise int) int {
		if m.data[key] == "" {
			return otherwise
		}
		return 200
	}
	switch method {
	case "GET":
		r.reads, r.writes = r.writes, nil
		r.shown = func(body string) string { return body }
		r.execute = func() (int, string) { return statusIfExists(404), m.data[key] }
	case "POST":
		r.execute = func() (int, string) { return statusIfExists(412), "" }
	case "DELETE":
		r.execute = func() (int, string) {
			delete(m.data, key)
			return 200, ""
		}
	case "PUT":
		r.body = m.valueFor(key)
		r.execute = func() (int, string) {
			m.data[key] = r.body
			return 200, ""
		}
	}
	return r
}

// batch has one write, whose right decides only its own result.
func (m *rightsModel) batch() *modelRequest {
	key := m.key()
	value := m.valueFor(key)
	r := &modelRequest{method: "POST", target: batchPath, body: string(jsonLine(putbatch.Request{Puts: []putbatch.Put{{Key: key, Value: []byte(value)}}}))}
	r.execute = func() (int, string) {
		if !m.caller.mayUse(key, true) {
			return 207, ""
		}
		m.data[key] = value
		return 200, ""
	}
	return r
}

// shownNames returns the keys, values, prefixes and numbers of keys in a reply in JSON or JSON lines, sorted.
func shownNames(body string) string {
	var shown []string
	for line := range strings.Lines(body) {
		var reply struct {
			Keys, Changes, Results []struct {
				Key, Value string
				Deleted    int
			}
			Prefixes       []string
			Count, Deleted int
		}
		err := json.Unmarshal([]byte(line), &reply)
		if err != nil {
			return err.Error()
		}

		for _, e := range slices.Concat(reply.Keys, reply.Changes, reply.Results) {
			shown = append(shown, e.Key+e.Value+tally(e.Deleted))
		}
		shown = append(shown, reply.Prefixes...)
		shown = append(shown, tally(reply.Count+reply.Deleted))
	}
	return joinSorted(shown)
}

func tally(n int) string { return strings.Repeat("|", n) }

func joinSorted(names []string) string {
	return strings.TrimLeft(strings.Join(slices.Sorted(slices.Values(names)), "\n"), "\n")
}

func (m *rightsModel) list() *modelRequest {
	prefix := m.prefixOrAll()
	query := url.Values{"prefix": {prefix}}
	r := &modelRequest{method: "GET", reads: []string{prefix}, shown: shownNames}

	kind := pick(m, "count", "delimiter", "values", "after", "contender")
	switch kind {
	case "count", "values":
		query.Set(kind, "true")
	case "delimiter":
		query.Set(kind, "/")
	case "after":
		query.Set(kind, pick(m, stems...)) // also outside the prefix
	case "contender":
		r.headers = []string{"Raft-Contender", pick(m, "*", "../b/", "x")}
	}
	r.target = "/v1/kv?" + query.Encode()

	r.execute = func() (int, string) {
		keys := m.keysWith(prefix)
		var names []string
		for _, key := range keys {
			level, _, deeper := strings.Cut(key[len(prefix):], "/")
			switch {
			case kind == "count":
				names = []string{tally(len(keys))}
			case kind == "contender", key <= query.Get("after"): // no key has a ttl, so none is a contender
			case kind == "values":
				names = append(names, key+m.data[key])
			case kind == "delimiter" && deeper:
				names = append(names, prefix+level+"/")
			default:
				names = append(names, key)
			}
		}
		return 200, joinSorted(slices.Compact(names))
	}
	return r
}

func (m *rightsModel) deleteTree() *modelRequest {
	prefix := m.prefixOrAll()
	r := &modelRequest{method: "DELETE", target: "/v1/kv?prefix=" + url.QueryEscape(prefix), writes: []string{prefix}, shown: shownNames}
	if prefix == "" {
		r.target += "&all=true"
	}
	r.execute = func() (int, string) { return 200, tally(m.deletePrefix(prefix)) }
	return r
}

func (m *rightsModel) watch() *modelRequest {
	kind, keys := "prefix", m.prefixOrAll()
	if m.oneIn(2) {
		kind, keys = "key", m.key()
	}

	r := &modelRequest{method: "GET", target: "/v1/watch?" + kind + "=" + url.QueryEscape(keys), reads: []string{keys}, shown: shownNames}
	if m.oneIn(3) {
		r.target += "&cursor=9f2c41d07be3a655-7" // of another cluster, so the state follows
	}
	r.execute = func() (int, string) {
		var names []string
		for _, key := range m.keysWith(keys) {
			if kind == "prefix" || key == keys {
				names = append(names, key+m.data[key])
			}
		}
		return 200, joinSorted(names)
	}
	return r
}

type modelStep map[string]any

// step draws an operation of a transaction. Its function executes it, and returns its result as shownNames does.
func (m *rightsModel) step(r *modelRequest) (modelStep, func() string) {
	op, key := pick(m, "get", "get", "put", "put", "delete", "renew", "delete_prefix"), m.key()
	if op == "delete_prefix" {
		key = m.prefixOrAll()
	}
	if op == "get" {
		r.reads = append(r.reads, key)
	} else {
		r.writes = append(r.writes, key)
	}

	s, value := modelStep{op: key}, m.valueFor(key)
	if op == "put" {
		s["value"] = value
	}
	if key == "" {
		s["all"] = true
	}

	return s, func() string {
		switch op {
		case "get":
			return key + m.data[key]
		case "put":
			m.data[key] = value
		case "delete":
			delete(m.data, key)
		case "delete_prefix":
			return key + tally(m.deletePrefix(key))
		}
		return key
	}
}

func (m *rightsModel) txn() *modelRequest {
	r := &modelRequest{method: "POST", target: "/v1/txn", shown: shownNames}
	body, steps := map[string][]modelStep{}, map[string][]func() string{}

	for range m.IntN(3) {
		key := m.key()
		r.reads = append(r.reads, key)
		body["if"] = append(body["if"], modelStep{"key": key, "absent": m.oneIn(2)})
	}
	for _, branch := range []string{"then", "else", "then"}[:1+m.IntN(3)] {
		s, execute := m.step(r)
		body[branch] = append(body[branch], s)
		steps[branch] = append(steps[branch], execute)
	}
	if len(body["if"]) == 0 && m.oneIn(2) { // an addition that needs its right, although it is never executed
		key := m.key()
		r.writes = append(r.writes, key)
		body["else"] = append(body["else"], modelStep{"add": key})
	}
	r.body = string(jsonLine(body))

	r.execute = func() (int, string) {
		branch := "then"
		if slices.ContainsFunc(body["if"], func(c modelStep) bool { return c["absent"] != (m.data[c["key"].(string)] == "") }) {
			branch = "else"
		}
		if len(steps[branch]) == 0 {
			return 412, ""
		}

		var results []string
		for _, execute := range steps[branch] {
			results = append(results, execute())
		}
		return 200, joinSorted(results)
	}
	return r
}

// withRetries gives some writes an idempotency key: a new one, or that of an earlier request, which another token may have sent.
func (m *rightsModel) withRetries(r *modelRequest) *modelRequest {
	switch {
	case len(r.writes) == 0 || m.oneIn(2):
	case len(m.earlier) > 0 && m.oneIn(3):
		return pick(m, m.earlier[max(0, len(m.earlier)-5):]...)
	case len(m.earlier) > 0 && r.method == "PUT" && m.oneIn(2):
		r.idempotencyKey = pick(m, m.earlier...).idempotencyKey
	default:
		r.idempotencyKey = fmt.Sprint("request-", len(m.earlier))
		m.earlier = append(m.earlier, r)
	}
	return r
}

// checkReply compares a reply with the model, and lets the request take effect there.
func (m *rightsModel) checkReply(r *modelRequest, got reply) error {
	id := [2]string{m.caller.space, r.idempotencyKey}
	first := m.first[id]

	wantsReplay := false
	status, text := got.code, ""
	switch {
	case m.caller.unknown && !r.open:
		status = 401
	case !r.isAllowedFor(m.caller):
		status = 403
	case got.code == 401, got.code == 403:
		return errors.New("the model allows the request")
	case first == r:
		wantsReplay = true
	case first != nil:
		status = 422
	case slices.Contains(slices.Collect(maps.Values(m.first)), r): // a token of another name has sent it
		status = 409
	case r.execute != nil:
		status, text = r.execute()
		if r.idempotencyKey != "" {
			m.first[id] = r
		}
	}

	switch {
	case got.code != status:
		return fmt.Errorf("the model has the status %d", status)
	case wantsReplay != (got.h.Get("Idempotent-Replayed") != ""):
		return fmt.Errorf("the model expects a replay: %t", wantsReplay)
	case status == 200 && !wantsReplay && r.shown != nil && r.shown(got.body) != text:
		return fmt.Errorf("the reply shows %q, and the model %q", r.shown(got.body), text)
	}
	return m.checkSecrets(r, got)
}

// checkSecrets looks for values that the caller may not read, and for such keys unless the request has named them.
func (m *rightsModel) checkSecrets(r *modelRequest, got reply) error {
	text := fmt.Sprint(got.h, got.body)
	for _, value := range valueMark.FindAllString(text, -1) {
		if !m.caller.mayUse(m.keyOf[value], false) {
			return fmt.Errorf("the reply has a value of the key %q", m.keyOf[value])
		}
	}

	named := fmt.Sprint(r.reads, r.writes, r.body)
	for key := range m.data {
		mark := keyMark.FindString(key)
		isSecret := mark != "" && !m.caller.mayUse(key, false) && !strings.Contains(named, mark)
		if isSecret && strings.Contains(text, mark) {
			return fmt.Errorf("the reply has the key %q", key)
		}
	}
	return nil
}

// send reads a watch up to the end of its state.
func (r *modelRequest) send(t *testing.T, to *member, token string) reply {
	request, err := http.NewRequestWithContext(t.Context(), r.method, "http://"+to.address+r.target, strings.NewReader(r.body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	if r.idempotencyKey != "" {
		request.Header.Set("Idempotency-Key", r.idempotencyKey)
	}
	for header := range slices.Chunk(r.headers, 2) {
		request.Header.Set(header[0], header[1])
	}

	response, err := clientOf(t).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	got := reply{code: response.StatusCode, h: response.Header}
	lines := bufio.NewReader(response.Body)
	for err != io.EOF && !strings.Contains(got.body, `"type":"synced"`) {
		var line string
		line, err = lines.ReadString('\n')
		if err != nil && err != io.EOF {
			t.Fatal(err)
		}
		got.body += line
	}
	return got
}

// rightsTrial is one run against a leader and a follower.
type rightsTrial struct {
	seed     uint64
	requests int
	plant    func(*Server, []Grant) // changes the server, or the grants before it gets them; may be nil

	allowed, denied map[string]int // for each route
}

// run returns the first difference between the cluster and the model.
func (trial rightsTrial) run(t *testing.T) error {
	tokens := new(Tokens)
	setTokens(t, tokens, "all", "")
	members, _ := startThree(t, func(c *Config) { c.Tokens, c.Snapshot = tokens, http.NotFoundHandler() }, "Authorization", "Bearer all")
	leader := members[0]

	m := &rightsModel{Rand: rand.New(rand.NewPCG(trial.seed, 0)), data: map[string]string{}, keyOf: map[string]string{}, first: map[[2]string]*modelRequest{}}
	rules := m.rules()
	routes := slices.Sorted(maps.Keys(rules))

	for i := range trial.requests {
		if i%50 == 0 {
			grants := m.drawGrants()
			if trial.plant != nil {
				trial.plant(leader.server, grants)
			}
			err := cmp.Or(tokens.Set([]string{"all"}, []string{"app"}, []string{"read"}, grants), checkRoutes(leader.server, routes))
			if err != nil {
				return err
			}
		}

		m.caller = pick(m, m.tokens...)
		route := pick(m, pick(m, routes...), pick(m, routes...), "PUT /v1/kv/{key}", "POST /v1/txn", pick(m, "GET /v1/kv", "GET /v1/watch"))
		r := m.withRetries(rules[route]())

		before := leader.node.Status().Last
		got := r.send(t, pick(m, members[:2]...), m.caller.Token)
		err := cmp.Or(m.checkReply(r, got), m.checkStore(leader))

		if got.code == 401 || got.code == 403 {
			trial.denied[route]++
			if leader.node.Status().Last != before {
				err = errors.New("a refused request has reached the log")
			}
		} else {
			trial.allowed[route]++
		}
		if err != nil {
			return fmt.Errorf("seed %d, request %d: %w\n%s %s %s\nwith %+v\ngot %d %s", trial.seed, i, err, r.method, r.target, r.body, m.caller, got.code, got.body)
		}
	}
	return nil
}

func checkRoutes(s *Server, modelled []string) error {
	for _, route := range append([]string{"GET " + transport.Path, "POST " + transport.SnapshotPath}, s.routeNames...) {
		if !slices.Contains(modelled, route) {
			return fmt.Errorf("the route %s has no rule in rightsModel.rules", route)
		}
	}
	return nil
}

func (m *rightsModel) checkStore(leader *member) error {
	entries, _, _ := leader.store.List("", "", limitMax)
	stored := map[string]string{}
	for _, e := range entries {
		stored[e.Key] = string(e.Item.Value)
	}

	if !maps.Equal(stored, m.data) {
		return fmt.Errorf("the store has %q, and the model %q", stored, m.data)
	}
	return nil
}

func TestRandomRequestsWithRandomRightsAgreeWithTheModel(t *testing.T) {
	testenv.Long(t)
	trial := rightsTrial{requests: 1500, allowed: map[string]int{}, denied: map[string]int{}}
	for trial.seed = range 3 {
		inVirtualTime(t, func(t *testing.T) {
			err := trial.run(t)
			if err != nil {
				t.Fatal(err)
			}
		})
	}

	for route := range new(rightsModel).rules() {
		_, path, _ := strings.Cut(route, " ")
		if trial.allowed[route] == 0 || trial.denied[route] == 0 && !openPaths[path] {
			t.Errorf("%s was allowed %d times and denied %d times; the test needs both", route, trial.allowed[route], trial.denied[route])
		}
	}
}

func TestTheModelOfRightsFindsPlantedBugs(t *testing.T) {
	eachGrant := func(change func(*Grant)) func(*Server, []Grant) {
		return func(_ *Server, grants []Grant) {
			for i := range grants {
				change(&grants[i])
			}
		}
	}

	for bug, plant := range map[string]func(*Server, []Grant){
		"a new route has no rule":          func(s *Server, _ []Grant) { s.routeNames = append(s.routeNames, "GET /v1/new") },
		"a reader may write":               eachGrant(func(g *Grant) { g.Write = slices.Concat(g.Write, g.Read) }),
		"all names share idempotency keys": eachGrant(func(g *Grant) { g.Name = "one" }),
		"a prefix loses its trailing slash": eachGrant(func(g *Grant) {
			for _, prefix := range g.Read {
				g.Read = append(slices.Clip(g.Read), strings.TrimSuffix(prefix, "/"))
			}
		}),
	} {
		inVirtualTime(t, func(t *testing.T) {
			trial := rightsTrial{seed: 1, requests: 1500, plant: plant, allowed: map[string]int{}, denied: map[string]int{}}
			if trial.run(t) == nil {
				t.Errorf("seed %d has not found the bug: %s", trial.seed, bug)
			}
		})
	}
}
