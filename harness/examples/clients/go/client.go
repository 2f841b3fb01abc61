// Command client is a raftlab client for a key-value store with an HTTP API. Edit the settings below; `raftlab help client`
// explains them.
package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	scheme = `http` // or `https`, which accepts any certificate

	keepConnections = false // true makes runs in virtual time faster; an idle connection must not block a node

	// A request is "METHOD PATH BODY", with {key}, {value}, {expect} and a unique {id}. Write `` for a request that your store lacks.
	getRequest    = `GET /{key}`
	putRequest    = `PUT /{key} {value}` // or `POST /set {"key": "{key}", "value": "{value}"}`
	deleteRequest = `DELETE /{key}`
	casRequest    = `If-Match` // a get, and a put with its ETag; or a request such as `PUT /{key}?expect={expect} {value}`
	statusRequest = `GET /__pyraft/status`
	headers       = `` // of each request, one per line, such as `X-Request-ID: {id}`

	// Fields of replies. The status may also have commit, vote, last_index, snapshot, applied and hash; `hash?` may be absent.
	statusFields = `role, term` // or with your names: `role=state, term=raft.currentTerm, vote=votedFor`
	valueField   = ``           // in the JSON reply to a get; `` takes the whole body

	// What the replies mean: regular expressions for the status code and the body, such as "503 no leader". A reply means only what you
	// declare here. After any other reply to a write, the outcome is unknown; if it is a 2xx, the lab stops and asks.
	confirmed   = `^20[014] ($|\{"status":"ok")`         // the write is committed
	mismatch    = `^412`                                 // the cas found another value
	noKey       = `^404 ($|no such key|.*key_not_found)` // the key does not exist
	notExecuted = `^(429|503) .*"definite":true`         // the request will never take effect, so it may go to the node that the reply names
	notLeader   = `^(30[78]|421) `                       // the same, because only the leader serves the request
	unknown     = ``                                     // the request may or may not take effect; only needed for a 2xx
)

// The rest fits most stores.

var (
	matchers = map[string]func(reply) bool{"confirmed": matcher(confirmed), "mismatch": matcher(mismatch), "noKey": matcher(noKey),
		"notExecuted": matcher(notExecuted), "notLeader": matcher(notLeader), "unknown": matcher(unknown)}

	roles       = map[string]string{"true": "leader", "false": "follower"} // add yours if they are numbers
	rolePrefix  = regexp.MustCompile(`^state|.*\.`)                        // as in StateLeader and Role.LEADER
	address     = regexp.MustCompile(`([\w.-]+)(:\d+)?`)
	statusField = regexp.MustCompile(`^((role|vote|hash)=.*|(term|commit|last_index|snapshot|applied)=(-?\d+|None)?)$`)
	jsonObject  = regexp.MustCompile(`^\{\s*"`)
)

type operation struct {
	ID, Session                  int64
	Function, Key, Value, Expect string
	Endpoint                     string
	Endpoints                    map[string]string
	Timeout                      float64 // seconds

	deadline  time.Time
	requestID string
}

type answer map[string]any

// failure is the error of an operation that has had no effect, and never will. After any other error, the outcome is unknown.
type failure string

func (f failure) Error() string { return string(f) }

func (op *operation) execute(result answer) (err error) {
	switch {
	case op.Function == "get":
		result["value"], _, err = op.get()
	case op.Function == "put":
		err = op.put()
	case op.Function == "delete" && deleteRequest != "":
		err = op.delete()
	case op.Function == "cas" && casRequest != "":
		result["swapped"], err = op.cas()
	case op.Function == "status" && statusRequest != "":
		result["value"], result["error"], err = op.status()
	case op.Function != "end-session":
		err = failure("unknown function")
	}
	return err
}

// undeclared returns the error that keeps a run from passing, because the settings don't say what a reply means.
func undeclared(advice string, r reply) error { return fmt.Errorf("undeclared: %s: %v", advice, r) }

// get returns nil for a missing key. Any value goes to the checker, even an empty one.
func (op *operation) get() (value *string, etag string, err error) {
	r, err := op.sendToLeader(getRequest, "")
	if err != nil {
		return nil, "", err
	}

	switch meaning, err := r.meaning("noKey"); {
	case err != nil || meaning == "noKey":
		return nil, "", err
	case r.status == http.StatusNotFound || r.status == http.StatusGone:
		return nil, "", undeclared("add this reply to noKey or notExecuted", r)
	case r.status != http.StatusOK:
		return nil, "", failure(r.String())
	}

	text := strings.TrimRight(r.body, "\n")
	if valueField != "" {
		var found bool
		if text, found = r.field(valueField); !found || text == "None" {
			return nil, "", undeclared("this reply has no valueField, so fix that or add the reply to noKey or notExecuted", r)
		}
	}
	return &text, r.header.Get("ETag"), nil
}

func (op *operation) put() error {
	r, err := op.sendToLeader(putRequest, "")
	if err == nil {
		_, err = r.meaningOfWrite("confirmed")
	}
	return err
}

func (op *operation) delete() error {
	r, err := op.sendToLeader(deleteRequest, "")
	if err != nil {
		return err
	}
	if meaning, err := r.meaning("noKey"); err != nil || meaning == "noKey" {
		return err
	}
	_, err = r.meaningOfWrite("confirmed")
	return err
}

func (op *operation) cas() (swapped bool, err error) {
	request, ifMatch := casRequest, ""
	if request == "If-Match" {
		value, etag, err := op.get()
		if err != nil || value == nil || *value != op.Expect {
			return false, err
		}
		if etag == "" {
			return false, failure("the reply to a get has no ETag")
		}
		request, ifMatch = putRequest, etag
	}

	r, err := op.sendToLeader(request, ifMatch)
	if err != nil {
		return false, err
	}
	otherValue := "mismatch"
	if matchers["noKey"](r) {
		otherValue = "noKey"
	}
	meaning, err := r.meaningOfWrite("confirmed", otherValue)
	return meaning == "confirmed", err
}

// status names the fields that the reply lacks, so that the lab can refuse a setting that never has an effect.
func (op *operation) status() (state map[string]any, quoted string, err error) {
	r, err := op.send(statusRequest, "")
	if err != nil {
		return nil, "", err
	}

	state = map[string]any{}
	var missing []string
	for _, setting := range strings.Split(statusFields, ",") {
		setting = strings.TrimSpace(setting)
		ours, theirs, renamed := strings.Cut(strings.TrimSuffix(setting, "?"), "=")
		if !renamed {
			theirs = ours
		}
		ours = strings.TrimSpace(ours)

		value, found := r.field(strings.TrimSpace(theirs))
		switch {
		case !found && !strings.HasSuffix(setting, "?"), !statusField.MatchString(ours + "=" + value):
			missing = append(missing, setting)
		case value != "" && value != "None":
			state[ours] = value
		case ours == "vote":
			state[ours] = nil
		}
	}

	role, hasRole := state["role"].(string)
	state["term"], err = strconv.ParseUint(fmt.Sprint(state["term"]), 10, 64)
	if !hasRole || err != nil {
		if strings.Contains(statusRequest, "pyraft") { // the request is still that of raftd, so this store has no status
			return nil, "", failure("no role and term in the reply: " + r.String())
		}
		if missing == nil {
			missing = []string{"role and term"}
		}
		return map[string]any{"missing_fields": missing}, r.String(), nil
	}

	role = rolePrefix.ReplaceAllString(strings.ToLower(role), "")
	if name, ok := roles[role]; ok {
		role = name
	}
	state["role"] = role
	if missing == nil {
		return state, "", nil
	}
	state["missing_fields"] = missing
	return state, r.String(), nil
}

// sendToLeader resends a request only after a reply that is declared as notExecuted or notLeader.
func (op *operation) sendToLeader(request, ifMatch string) (reply, error) {
	tried := map[string]bool{}
	for {
		r, err := op.send(request, ifMatch)
		isRefused := len(r.matching("notExecuted", "notLeader")) > 0
		if err != nil || !isRefused || len(r.matching("confirmed", "mismatch", "noKey", "unknown")) > 0 {
			return r, err
		}

		tried[op.Endpoint] = true
		leader := op.namedEndpoint(r.leaderHints(), tried)
		if leader == "" {
			return r, nil
		}
		op.Endpoint = leader
	}
}

// namedEndpoint looks for the name of the leader among the lab's endpoints, since its own address may work only inside the project.
func (op *operation) namedEndpoint(hints string, tried map[string]bool) string {
	for _, match := range address.FindAllStringSubmatch(hints, -1) {
		host := match[1]
		name, _, _ := strings.Cut(host, ".")
		for node, endpoint := range op.Endpoints {
			atOtherHost := strings.HasPrefix(endpoint, host+":") && !strings.HasPrefix(op.Endpoint, host+":")
			named := node == name || endpoint == match[0] || atOtherHost
			if named && !tried[endpoint] {
				return endpoint
			}
		}
	}
	return ""
}

var transport = &http.Transport{
	DisableKeepAlives:   !keepConnections,
	MaxIdleConnsPerHost: 100,
	IdleConnTimeout:     time.Second,
	TLSClientConfig:     &tls.Config{InsecureSkipVerify: true}, // no certificate names the endpoints of the lab
}

func (op *operation) send(template, ifMatch string) (reply, error) {
	ctx, cancel := context.WithDeadline(context.Background(), op.deadline)
	defer cancel()

	request, err := op.newRequest(ctx, template)
	if err != nil {
		return reply{}, failure(err.Error())
	}
	if ifMatch != "" {
		request.Header.Set("If-Match", ifMatch)
	}

	response, err := transport.RoundTrip(request)
	var network *net.OpError
	if errors.As(err, &network) && network.Op == "dial" {
		return reply{}, failure(err.Error())
	}
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	return reply{status: response.StatusCode, header: response.Header, body: string(body)}, err
}

func (op *operation) newRequest(ctx context.Context, template string) (*http.Request, error) {
	method, rest, _ := strings.Cut(template, " ")
	path, body, _ := strings.Cut(rest, " ")

	contentType, escape := "text/plain", func(text string) string { return text }
	if jsonObject.MatchString(body) {
		contentType, escape = "application/json", escapeJSON
	} else if strings.Contains(body, "=") {
		contentType, escape = "application/x-www-form-urlencoded", escapeURL
	}

	target := scheme + "://" + op.Endpoint + op.fill(path, escapeURL)
	request, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(op.fill(body, escape)))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", contentType)
	for _, line := range strings.Split(strings.ReplaceAll(headers, "{id}", op.requestID), "\n") {
		if name, value, isHeader := strings.Cut(line, ":"); isHeader {
			request.Header.Set(name, strings.TrimSpace(value))
		}
	}

	// Even a GET may be a write. The transport sends it again if a kept connection breaks, unless it has a body that cannot be read twice.
	if keepConnections && method == http.MethodGet {
		request.Body = io.NopCloser(request.Body)
		request.GetBody = nil
	}
	return request, nil
}

func (op *operation) fill(template string, escape func(string) string) string {
	values := strings.NewReplacer("{key}", escape(op.Key), "{value}", escape(op.Value), "{expect}", escape(op.Expect), "{id}", op.requestID)
	return values.Replace(template)
}

func escapeJSON(text string) string {
	quoted, _ := json.Marshal(text) // cannot fail for a string
	return string(quoted[1 : len(quoted)-1])
}

func escapeURL(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

type reply struct {
	status int
	header http.Header
	body   string
}

func (r reply) String() string {
	detail := r.header.Get("Location")
	if detail == "" {
		detail = r.body
	}
	return strings.TrimSpace(fmt.Sprintf("status %d %.200s", r.status, detail))
}

// matcher returns a test of replies. It skips the middle of a long body, which is a large value, and would be slow to search.
func matcher(pattern string) func(reply) bool {
	const edgeBytes = 256
	expression := regexp.MustCompile("(?is)" + pattern)
	return func(r reply) bool {
		if len(r.body) > 2*edgeBytes {
			r.body = r.body[:edgeBytes] + r.body[len(r.body)-edgeBytes:]
		}
		return pattern != "" && expression.MatchString(fmt.Sprint(r.status, " ", r.body))
	}
}

func (r reply) matching(settings ...string) (names []string) {
	for _, name := range settings {
		if matchers[name](r) {
			names = append(names, name)
		}
	}
	return names
}

// meaning returns the one of the settings that matches, or "". A match of notExecuted, notLeader or unknown, which apply to every
// request, is an error.
func (r reply) meaning(settings ...string) (string, error) {
	refusal := "notExecuted"
	if matchers["notLeader"](r) { // both may match
		refusal = "notLeader"
	}

	names := r.matching(append(settings, refusal, "unknown")...)
	switch {
	case len(names) == 0:
		return "", nil
	case len(names) > 1:
		return "", undeclared(strings.Join(names, " and ")+" match the same reply, so narrow one of them", r)
	case names[0] == "notLeader":
		return "", failure("read-only: " + r.String())
	case names[0] == "notExecuted":
		return "", failure(r.String())
	case names[0] == "unknown":
		return "", errors.New(r.String())
	}
	return names[0], nil
}

func (r reply) meaningOfWrite(settings ...string) (string, error) {
	meaning, err := r.meaning(settings...)
	switch {
	case err != nil || meaning != "":
		return meaning, err
	case r.status < 300:
		return "", undeclared("add this reply to "+strings.Join(settings, ", ")+", notExecuted or unknown", r)
	}
	return "", errors.New(r.String())
}

// leaderHints returns the parts of a refusal that may name the leader.
func (r reply) leaderHints() string {
	var hints []string
	for name, values := range r.header {
		if name == "Location" || strings.Contains(name, "Leader") {
			hints = append(hints, values...)
		}
	}
	sort.Strings(hints)
	return strings.Join(append(hints, r.body), " ")
}

// field returns a field of JSON, such as raft.term, or the rest of a line such as "Term: 7". A null is "None", as a store in Python prints it.
func (r reply) field(name string) (text string, found bool) {
	var value any
	decoder := json.NewDecoder(strings.NewReader(r.body))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		line := regexp.MustCompile(`(?m)^[ \t]*` + regexp.QuoteMeta(name) + `[ \t]*[:=](.*)`).FindStringSubmatch(r.body)
		if line == nil {
			return "", false
		}
		return strings.TrimSpace(line[1]), true
	}

	for _, part := range strings.Split(name, ".") {
		object, _ := value.(map[string]any)
		value, found = object[part]
	}
	if value == nil {
		return "None", found
	}
	return fmt.Sprint(value), true
}

func (op *operation) serve() answer {
	op.deadline = time.Now().Add(time.Duration(op.Timeout * float64(time.Second)))
	op.requestID = fmt.Sprint(rand.Int63n(1 << 48))

	result := answer{"outcome": "ok"}
	err := op.execute(result)
	if errors.As(err, new(failure)) {
		result = answer{"outcome": "failed", "error": err.Error()}
	} else if err != nil {
		result = answer{"outcome": "unknown", "error": err.Error()}
	}

	result["id"] = op.ID
	result["endpoint"] = op.Endpoint
	result["session"] = op.Session
	result["all_clients"] = true
	return result
}

// Each line of the input is an operation. One process serves all clients of the lab, so no operation may wait for another.
func main() {
	operations, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var answering sync.Mutex
	var running sync.WaitGroup
	for operations.More() {
		var op operation
		if err := operations.Decode(&op); err != nil {
			log.Fatal(err)
		}

		running.Add(1)
		go func() {
			defer running.Done()
			result := op.serve()

			answering.Lock()
			defer answering.Unlock()
			answers.Encode(result)
		}()
	}
	running.Wait()
}
