package server

import (
	"encoding/json/v2"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/internal/lockqueue"
	"raftlab/node/internal/putbatch"
)

const modelTTL = time.Second

// candidate is a caller that follows API.md, but may be suspended for any time. Once it has led, it takes each success as proof that it still does.
type candidate struct {
	key            string // empty while it is not in the queue
	token, version uint64
	hasLed         bool
	trustsUntil    time.Time
}

func (c *candidate) believesToHold() bool { return c.hasLed && time.Now().Before(c.trustsUntil) }

// lockModel sends random requests for one lock to a node.
type lockModel struct {
	t          *testing.T
	server     *Server
	random     *rand.Rand
	name       string
	candidates [3]candidate
	sent       []func() reply // the network can deliver each again, at any time
	history    []string
}

func oneOf[T any](m *lockModel, choices ...T) T { return choices[m.random.IntN(len(choices))] }

func (m *lockModel) send(method, target, body string, headers ...string) reply {
	deliver := func() reply {
		r := callHandler(m.server, method, target, body, headers...)
		m.history = append(m.history, fmt.Sprintln(time.Now().Format("04:05.0"), method, target, body, headers, "->", r.code))
		return r
	}
	m.sent = append(m.sent, deliver)
	return deliver()
}

// put writes a candidate's key by any route, and returns its new version, or 0. `mark` is the header Raft-Lock, or empty.
func (m *lockModel) put(c *candidate, mark string, keepsTTL bool) (version uint64) {
	value := fmt.Sprintf(`{"token":%d,"value":"v%d"}`, c.token, len(m.sent))
	query, expiry := "ttl="+modelTTL.String(), fmt.Sprintf(`"ttl":%q`, modelTTL)
	switch {
	case keepsTTL && mark == "":
		query, expiry = "keep_ttl", `"keep_ttl":true`
	case keepsTTL: // a mark needs a ttl
		query, expiry = query+"&keep_ttl", expiry+`,"keep_ttl":true`
	}

	named := map[string]string{}
	if mark != "" {
		named[lockqueue.HeaderLock] = mark
	}
	if m.random.IntN(2) == 0 {
		named["Idempotency-Key"] = fmt.Sprint(m.name, "-", len(m.sent))
	}
	route := oneOf(m, "long", "short", "batch", "txn")
	if c.token == 0 && route == "txn" {
		named[lockqueue.HeaderLock] = "true"
	} else if c.token == 0 {
		named["If-None-Match"] = "*"
	}
	var headers []string
	for name, text := range named {
		headers = append(headers, name, text)
	}

	var r reply
	switch route {
	case "long":
		r = m.send("PUT", "/v1/kv/"+c.key+"?"+query, value, headers...)
	case "short":
		r = m.send("PUT", "/"+strings.ReplaceAll(c.key, "/", "%2F")+"?"+query, value, headers...)
	case "batch":
		body, _ := json.Marshal(putbatch.Request{Puts: []putbatch.Put{{Key: c.key, Query: query, Headers: named, Value: []byte(value)}}})
		r = m.send("POST", batchPath, string(body))
	case "txn":
		r = m.send("POST", txnPath, fmt.Sprintf(`{"then":[{"put":%q,"value":%q,%s}]}`, c.key, value, expiry), headers...)
	}
	if !slices.Contains([]int{200, 207, 409, 412}, r.code) {
		m.t.Fatalf("%s: status %d: %s", r.what, r.code, r.body)
	}
	if r.code == http.StatusOK {
		version, _ = strconv.ParseUint(r.h.Get("Raft-Index"), 10, 64)
	}
	return version
}

// lowestToken returns the token of the holder.
func (m *lockModel) lowestToken() (lowest uint64) {
	var page struct {
		Keys []struct {
			ETag, Value string
			Lock        bool
		}
	}
	decode(m.t, callHandler(m.server, "GET", "/v1/kv?values&limit=1000&prefix="+m.name+"/", "").want(m.t, 200), &page)
	for _, k := range page.Keys {
		version, _ := parseETag(k.ETag)
		token := lockqueue.Token([]byte(k.Value), uint64(version), modelTTL)
		if k.Lock && (lowest == 0 || token < lowest) {
			lowest = token
		}
	}
	return lowest
}

// confirm records the result of a request of a candidate. A success proves its place for the given time.
func (c *candidate) confirm(succeeded bool, lasting time.Duration) {
	until := time.Now().Add(lasting)
	switch {
	case !succeeded:
		*c = candidate{}
	case until.After(c.trustsUntil):
		c.trustsUntil = until
	}
}

func (m *lockModel) step() {
	c := &m.candidates[m.random.IntN(len(m.candidates))]
	if c.key == "" {
		c.key = fmt.Sprint(m.name, "/", len(m.sent))
		c.token = m.put(c, oneOf(m, "", "true"), false)
		c.version = c.token
		c.confirm(c.token != 0, modelTTL)
		return
	}

	switch oneOf(m, "look", "look", "look", "put", "put", "put", "renew", "renew", "fence", "wait", "wait", "repeat", "release", "break", "unmark", "clear") {
	case "look":
		c.hasLed = c.hasLed || m.lowestToken() == c.token
	case "put":
		lasting := oneOf(m, modelTTL, modelTTL, time.Nanosecond)
		c.version = m.put(c, oneOf(m, "", "", "true"), lasting != modelTTL)
		c.confirm(c.version != 0, lasting)
	case "renew":
		c.confirm(m.send("POST", renewPrefix+c.key, "", "If-Match", fmt.Sprintf(`"%d"`, c.version)).code == 200, modelTTL)
	case "fence":
		body := fmt.Sprintf(`{"if":[{"key":%q,"version":%d}],"then":[{"add":"runs"}]}`, c.key, c.version)
		c.confirm(m.send("POST", txnPath, body).code == 200, time.Nanosecond)
	case "wait":
		time.Sleep(time.Duration(m.random.IntN(15)) * modelTTL / 10)
	case "repeat":
		oneOf(m, m.sent...)()
	case "release":
		m.send("DELETE", "/v1/kv/"+c.key, "")
		*c = candidate{}
	case "break": // an operator has stopped the candidate, which may wake up again
		m.send(oneOf(m, "DELETE", "PUT"), "/v1/kv/"+c.key, "data", lockqueue.HeaderLock, "false")
		c.trustsUntil = time.Time{}
	case "unmark": // the same request succeeds after an expiry, so it must never keep the place
		if m.put(c, "false", false) != 0 && m.lowestToken() == c.token {
			m.t.Fatalf("a write of plain data has kept the lock:\n%s", strings.Join(m.history, ""))
		}
	case "clear":
		m.send("DELETE", "/v1/kv?prefix="+m.name+"/", "")
	}
}

func TestNoSequenceOfRequestsExpiriesAndRetriesGivesALockTwoHolders(t *testing.T) {
	testenv.Long(t)
	inVirtualTime(t, func(t *testing.T) {
		const seeds = 200
		server := startOne(t, nil).server
		held := 0
		for seed := range uint64(seeds) {
			m := &lockModel{t: t, server: server, random: rand.New(rand.NewPCG(seed, 0)), name: fmt.Sprint("seed", seed)}
			for range 100 {
				m.step()

				holders := slices.DeleteFunc(slices.Clone(m.candidates[:]), func(c candidate) bool { return !c.believesToHold() })
				held += len(holders)
				if len(holders) > 1 {
					t.Fatalf("two callers believe that they hold the lock: %+v\n%s", holders, strings.Join(m.history, ""))
				}
			}
		}

		if held < 5*seeds {
			t.Errorf("the lock was held after only %d steps of %d seeds", held, seeds)
		}
	})
}
