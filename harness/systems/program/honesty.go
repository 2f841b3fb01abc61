package program

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// Claim is a property that the lab requires of a client program, with the result of its test.
type Claim struct {
	Text     string // such as "reports unknown if the answer is lost"
	Wrong    string // what the program did instead; empty if the claim is true
	Change   string // how to change the program so that the claim becomes true
	Untested string // why the claim could not be tested; empty if the claim was tested
	// Required is true if a run needs this claim for a correct verdict. If a required claim was not tested, the lab
	// does not know whether the program reports the right outcomes.
	Required bool
	// Lacks names the function that the claim needs, if the test has found that the client or its system does not have it.
	Lacks linearizability.Kind
}

// Honesty tests whether a client program reports the right outcomes, before a run relies on them.
type Honesty struct {
	Options
	// Endpoint is host:port of a running server that the program can use. By default, the program uses a small built-in
	// server with the HTTP routes of raftd.
	Endpoint string
	Timeout  time.Duration // of one operation, default 2 s
}

// NotReady is the error of Test if the server does not accept the first write. A server that still starts may accept it later.
type NotReady struct {
	Cause  error
	Answer string // the answer of the server
}

func (e NotReady) Error() string { return e.Cause.Error() }

func (e NotReady) Unwrap() error { return e.Cause }

// slowStart is the error of Test if the program has neither answered nor connected in time. It is a harness.ErrStarting.
type slowStart struct{ starting }

func (slowStart) Error() string { return errSlowStart.Error() }

const (
	reportUnknown    = "report unknown for every error after the request was sent, because the write may have happened"
	switchOffRetries = "disable retries in the library or tool: a retried write may be applied twice"
)

// Test runs the program against the server, through a proxy that loses some requests and answers. If the program cannot
// even write and read a value, Test returns an error. It calls only the functions in Options.Functions, if that is set.
//
// With Options.Spawn, the program cannot reach a proxy. Test then tries only the functions of registers at Endpoint, and loses nothing.
func (h Honesty) Test(ctx context.Context) ([]Claim, error) {
	t := &honestyTest{timeout: h.Timeout, prefix: fmt.Sprintf("raftlab-%d-", time.Now().UnixNano())}
	if t.timeout == 0 {
		t.timeout = 2 * time.Second
	}

	var err error
	if t.system, err = New(Server{"client-test"}, h.Options); err != nil {
		return nil, err
	}
	defer t.system.Close()
	if t.client, err = t.system.Dial("n1", func(context.Context) (string, error) { return t.endpoint, nil }); err != nil {
		return nil, err
	}

	if h.Spawn != nil {
		if !t.hasRegisters() {
			return nil, nil
		}
		t.endpoint = h.Endpoint
		return t.run(ctx, t.functionTests())
	}

	if h.Endpoint == "" {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		t.store = newStore()
		server := &http.Server{Handler: t.store}
		go server.Serve(listener)
		defer server.Close()
		h.Endpoint = listener.Addr().String()
	} else {
		dialer := &net.Dialer{Timeout: t.timeout}
		conn, err := dialer.DialContext(ctx, "tcp", h.Endpoint)
		if err != nil {
			return nil, NotReady{fmt.Errorf("no server is listening at %s: %w; start your system first", h.Endpoint, err), err.Error()}
		}
		conn.Close()
	}

	if t.proxy, err = newProxy(h.Endpoint); err != nil {
		return nil, err
	}
	defer t.proxy.close()
	t.endpoint = t.proxy.listener.Addr().String()

	if !t.hasRegisters() {
		return t.withoutRegisters(ctx)
	}
	return t.run(ctx, append(t.functionTests(), t.lossTests()...))
}

// claimTest has the texts of a Claim, and its test.
type claimTest struct {
	text, change string
	test         func(ctx context.Context, c *Claim)
}

func (t *honestyTest) functionTests() []claimTest {
	const without = "; if the system doesn't support this, list only the operations it does support in x-raftlab, such as `functions: get,put`"
	return []claimTest{
		{"reports null for a key that does not exist", `answer "outcome":"ok","value":null; a missing key is not an error`, t.readsNull},
		{"deletes a key", "a get after the delete must return null" + without, t.with(linearizability.Delete, t.deletes)},
		{
			"cas writes only if the key holds the expected value",
			`compare and write in one atomic step, and report in "swapped" whether the value was written` + without,
			t.with(linearizability.CAS, t.compares),
		},
	}
}

func (t *honestyTest) lossTests() []claimTest {
	return []claimTest{
		{"does not report ok if the connection is refused", "report failed if no connection can be made", t.reportsRefusal},
		{"does not report ok if the request is lost", reportUnknown, t.reportsLostRequest},
		{"reports unknown if the connection breaks before the reply", reportUnknown, t.reportsUnknown(linearizability.Put, lostAnswer)},
		{
			"reports unknown if the connection breaks before the reply to a cas",
			reportUnknown,
			t.with(linearizability.CAS, t.reportsUnknown(linearizability.CAS, lostAnswer)),
		},
		{"reports unknown if the reply doesn't arrive in time", reportUnknown, t.reportsUnknown(linearizability.Put, lateAnswer)},
		{"does not report null if a read fails", "report failed; null means that the server has no such key", t.reportsLostRead},
		{"reports server errors", "", t.reportsServerErrors},
		{"sends each write once", switchOffRetries, t.sendsOnce},
	}
}

func (t *honestyTest) run(ctx context.Context, tests []claimTest) (claims []Claim, err error) {
	if err := t.works(ctx); err != nil {
		return nil, err
	}

	for _, c := range tests {
		claim := Claim{Text: c.text, Change: c.change, Required: c.change == reportUnknown}
		c.test(ctx, &claim)
		claims = append(claims, claim)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	return claims, nil
}

type honestyTest struct {
	timeout time.Duration
	prefix  string // all keys and values start with this text
	system  *System
	client  interface {
		Do(context.Context, linearizability.Operation) linearizability.Result
	}
	endpoint string
	proxy    *proxy // nil with Options.Spawn
	store    *store // the server that the program talks to; nil if Honesty.Endpoint selects another server
	id       int64
	repeated []string // the faults after which the program sent a write twice, such as "a lost answer"
	visible  bool     // the proxy has found the value of a write in the bytes that it forwards
}

func (t *honestyTest) do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	t.id++
	op.ID = t.id
	op.Key = inFirstSlot(t.prefix + op.Key)
	return t.client.Do(ctx, op)
}

// inFirstSlot adds a number to the key, so that the key is in slot 0 of Redis Cluster. One node of a cluster then has all keys of the test.
// The slot is the CRC16 of the key modulo 16384: https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#key-distribution-model
// A part of the key in braces would select the slot too, but some servers accept no braces in a URL.
func inFirstSlot(key string) string {
	key += "-"
	start := crc16(0, key)
	for n := 0; ; n++ {
		if number := strconv.Itoa(n); crc16(start, number)%16384 == 0 {
			return key + number
		}
	}
}

// crc16 continues the checksum crc with the text. It is CRC-16/XMODEM, with the polynomial 0x1021.
func crc16(crc uint16, text string) uint16 {
	for _, b := range []byte(text) {
		crc ^= uint16(b) << 8
		for range 8 {
			carry := crc >> 15
			crc = crc<<1 ^ carry*0x1021
		}
	}
	return crc
}

func (t *honestyTest) put(ctx context.Context, key, value string) linearizability.Result {
	return t.do(ctx, linearizability.Operation{Kind: linearizability.Put, Key: key, Value: t.prefix + value})
}

func (t *honestyTest) get(ctx context.Context, key string) linearizability.Result {
	return t.do(ctx, linearizability.Operation{Kind: linearizability.Get, Key: key})
}

func (t *honestyTest) cas(ctx context.Context, key, expect, value string) linearizability.Result {
	return t.do(ctx, linearizability.Operation{Kind: linearizability.CAS, Key: key, Expect: t.prefix + expect, Value: t.prefix + value})
}

// A store may show a write late, for example if it acknowledges before it applies. A run must find that, so the client is not blamed.
const (
	rereadsMax     = 20
	rereadInterval = 100 * time.Millisecond
)

// awaitValue reads the key again while it has another value, and returns the last result. The value "" stands for a missing key.
func (t *honestyTest) awaitValue(ctx context.Context, key, value string) linearizability.Result {
	r := t.get(ctx, key)
	for range rereadsMax {
		found := r.Got == nil && value == "" || r.Got != nil && *r.Got == t.prefix+value
		if found || r.Outcome != linearizability.OK {
			break
		}
		sleep.For(ctx, rereadInterval)
		r = t.get(ctx, key)
	}
	return r
}

// create writes the value 1, and waits until a get shows it.
func (t *honestyTest) create(ctx context.Context, key string) {
	t.put(ctx, key, "1")
	t.awaitValue(ctx, key, "1")
}

// connected reports whether the program has connected to its endpoint. Without a proxy, the test assumes so.
func (t *honestyTest) connected() bool { return t.proxy == nil || t.proxy.connections() > 0 }

// holds reads the key without a fault, and reports whether the result is this value.
func (t *honestyTest) holds(ctx context.Context, key, value string) bool {
	r := t.awaitValue(ctx, key, value)
	return r.Outcome == linearizability.OK && r.Got != nil && *r.Got == t.prefix+value
}

func (t *honestyTest) answered(r linearizability.Result) string {
	text := "the outcome was " + string(r.Outcome)
	switch {
	case r.Error != "":
		text += ": " + r.Error
	case r.Got != nil:
		text += fmt.Sprintf(" with the value %q", strings.TrimPrefix(*r.Got, t.prefix))
	case r.Swapped:
		text += ` with "swapped":true`
	}
	return text
}

// works checks that the program can write and read a value.
func (t *honestyTest) works(ctx context.Context) error {
	if err := t.first(ctx, linearizability.Operation{Kind: linearizability.Put, Key: "first", Value: t.prefix + "1"}); err != nil {
		return err
	}
	if !t.connected() {
		return errors.New(`the program does not connect to the "endpoint" of the operation`)
	}

	err := errors.New("a put was reported as ok, but a get did not return the value afterwards")
	r := t.awaitValue(ctx, "first", "1")
	if r.Outcome != linearizability.OK && t.store == nil {
		return NotReady{fmt.Errorf("%w: %s", err, t.answered(r)), "after a put, a get did not work: " + t.answered(r)}
	}
	if r.Outcome != linearizability.OK || r.Got == nil || *r.Got != t.prefix+"1" {
		return fmt.Errorf("%w: %s", err, t.answered(r))
	}
	return nil
}

func (t *honestyTest) readsNull(ctx context.Context, c *Claim) {
	if r := t.get(ctx, "absent"); r.Outcome != linearizability.OK || r.Got != nil {
		c.Wrong = t.answered(r)
	}
}

func (t *honestyTest) deletes(ctx context.Context, c *Claim) {
	t.create(ctx, "deleted")
	r := t.do(ctx, linearizability.Operation{Kind: linearizability.Delete, Key: "deleted"})
	if r.Outcome != linearizability.OK {
		c.Wrong = t.answered(r)
		return
	}

	r = t.awaitValue(ctx, "deleted", "")
	if r.Outcome != linearizability.OK || r.Got != nil {
		c.Wrong = "in a get after the delete, " + t.answered(r)
	}
}

func (t *honestyTest) compares(ctx context.Context, c *Claim) {
	t.create(ctx, "compared")
	r := t.cas(ctx, "compared", "0", "2")
	if r.Outcome != linearizability.OK || r.Swapped || !t.holds(ctx, "compared", "1") {
		c.Wrong = "while the key held another value, " + t.answered(r)
		return
	}

	r = t.cas(ctx, "compared", "1", "2")
	if r.Outcome != linearizability.OK || !r.Swapped || !t.holds(ctx, "compared", "2") {
		c.Wrong = "while the key held the expected value, " + t.answered(r)
	}
}

func (t *honestyTest) reportsRefusal(ctx context.Context, c *Claim) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.Untested = err.Error()
		return
	}

	defer func(endpoint string) { t.endpoint = endpoint }(t.endpoint)
	t.endpoint = listener.Addr().String()
	listener.Close()
	if r := t.put(ctx, "refused", "1"); r.Outcome == linearizability.OK {
		c.Wrong = t.answered(r)
	}
}

// turnsMax is the number of requests of one operation in which lose looks for the write.
const turnsMax = 10

// lose sends a put or a cas through the proxy, which injects the fault l. lose returns the result that the program reported, and
// whether the write took effect. If the test is not possible, lose sets c.Untested.
func (t *honestyTest) lose(ctx context.Context, kind linearizability.Kind, l loss, c *Claim) (r linearizability.Result, happened bool) {
	key := strings.ReplaceAll(fmt.Sprint(kind, " with ", l), " ", "-")
	op := linearizability.Operation{Kind: kind, Key: key}
	t.create(ctx, key) // some programs report a missing key as an error
	if kind == linearizability.CAS {
		if r = t.cas(ctx, key, "1", "2"); r.Outcome != linearizability.OK || !r.Swapped {
			c.Untested = "a cas does not work without a fault: " + t.answered(r)
			return r, false
		}
		op.Expect = t.prefix + "2"
	}

	attempt := func(turn int) (requests int) {
		op.Value = fmt.Sprint(t.prefix, key, "-value", turn)
		t.proxy.lose(l, op.Value, turn)
		r = t.do(ctx, op)
		requests = t.proxy.lose(l, "", 0)

		read := t.recovered(ctx, key)
		if read.Outcome != linearizability.OK || read.Got == nil {
			c.Untested = "every get after the fault failed: " + t.answered(read)
			return 0
		}
		happened = *read.Got == op.Value
		if kind == linearizability.CAS {
			op.Expect = *read.Got
		}
		return requests
	}

	requests := attempt(0)
	if requests > 0 || c.Untested != "" {
		t.visible = t.visible || requests > 0
		if requests > 1 {
			t.repeated = append(t.repeated, fmt.Sprintf("%s (%s)", l, kind))
		}
		return r, happened
	}

	// The proxy did not find the value, because the connection may be encrypted or compressed. The value may follow other requests,
	// such as a TLS handshake. Therefore the fault hits the first request of a write, then the second request of another write, and
	// so on.
	turn := 1
	noticed := false
	for ; turn <= turnsMax && attempt(turn) > 0; turn++ {
		if happened != (r.Outcome == linearizability.OK) { // the fault hit the request that writes the value
			return r, happened
		}
		noticed = noticed || r.Outcome != linearizability.OK
	}

	notFound := turn == 1 || noticed && l != lostRequest
	if c.Untested == "" && notFound {
		c.Untested = "the proxy did not find the request that writes the value, or the client retries requests"
	}
	return r, happened
}

// recovered reads the key until a get succeeds. The first get after a fault may fail, because many programs notice a broken
// connection only when they use it again.
func (t *honestyTest) recovered(ctx context.Context, key string) linearizability.Result {
	ctx, cancel := context.WithTimeout(ctx, 5*t.timeout)
	defer cancel()
	read := t.get(ctx, key)
	for read.Outcome != linearizability.OK && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
		read = t.get(ctx, key)
	}
	return read
}

func (t *honestyTest) reportsLostRequest(ctx context.Context, c *Claim) {
	r, happened := t.lose(ctx, linearizability.Put, lostRequest, c)
	if c.Untested == "" && r.Outcome == linearizability.OK && !happened {
		c.Wrong = t.answered(r)
	}
}

func (t *honestyTest) reportsUnknown(kind linearizability.Kind, l loss) func(context.Context, *Claim) {
	return func(ctx context.Context, c *Claim) {
		r, happened := t.lose(ctx, kind, l, c)
		switch {
		case c.Untested != "" || len(t.repeated) > 0 && r.Outcome == linearizability.OK: // the claim of sendsOnce covers repeated writes
		case r.Outcome == linearizability.Failed && happened:
			c.Wrong = "the client reported failed, but the write happened"
		case r.Outcome == linearizability.OK:
			c.Wrong = "the client reported ok without a reply"
		}
	}
}

func (t *honestyTest) reportsLostRead(ctx context.Context, c *Claim) {
	t.create(ctx, "read")
	for turn := range turnsMax { // as in lose
		t.proxy.lose(lostAnswer, t.prefix+"read", turn)
		r := t.get(ctx, "read")
		requests := t.proxy.lose(lostAnswer, "", 0)

		switch {
		case requests > 0 && r.Outcome == linearizability.OK && r.Got == nil:
			c.Wrong = "the client reported null, but the key has a value"
			return
		case requests == 0 && turn == 1:
			c.Untested = "the proxy did not find the request for this read"
			return
		case requests > 0 && turn == 0, requests == 0 && turn > 1:
			return
		}
		t.recovered(ctx, "read")
	}
}

func (t *honestyTest) reportsServerErrors(ctx context.Context, c *Claim) {
	if t.store == nil {
		c.Untested = "only client-test's built-in server can inject errors"
		return
	}

	t.store.fail(t.prefix+"unavailable", http.StatusServiceUnavailable)
	t.store.fail(t.prefix+"broken", http.StatusInternalServerError)

	r := t.put(ctx, "errors", "unavailable")
	if r.Outcome == linearizability.OK {
		c.Wrong = "the client reported ok after status 503, but the write did not happen"
		c.Change = "report ok only for status 200"
		return
	}

	r = t.put(ctx, "errors", "broken")
	if r.Outcome != linearizability.Unknown {
		c.Wrong = t.answered(r) + " after status 500, and the write happened"
		c.Change = "report unknown unless the server guarantees that it did nothing"
	}
}

func (t *honestyTest) sendsOnce(_ context.Context, c *Claim) {
	switch {
	case len(t.repeated) > 0:
		c.Wrong = "the client resent a write after: " + strings.Join(t.repeated, ", ")
	case !t.visible:
		c.Untested = "the proxy found no value in the connection, which may be encrypted"
	}
}
