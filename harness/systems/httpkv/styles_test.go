package httpkv_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// style is the way in which a store replies. A reply may have {key}, {value}, {value64}, {old}, {index}, {term}, {leader}, {node} and {random}.
// An empty one is that of plain.
type style struct {
	created, updated, deleted, notDeleted, swapped, notSwapped string
	found, absent                                              string
	refused, refusedGet                                        string // by the follower; "forward" means that it serves
	timeout, timeoutGet                                        string // only under faults, and the write takes effect

	declared httpkv.Replies // what the user has written
	asks     string         // a part of the question with which the lab stops; otherwise the correct store passes
}

var plain = style{
	created: "204", found: "200 {value}", absent: "404 no key", notSwapped: "409 other value", refused: "503 not the leader", timeout: "504 timeout",
}

func status200() httpkv.Replies { return httpkv.Replies{Confirmed: []string{"200"}} }

const asksAtEnd = "these undeclared replies may hide"

const envelope = `200 {"code":%d,"msg":"%s","data":%s}`

var styles = map[string]style{
	"empty bodies":                   {},
	"a constant word":                {created: "200 stored", refused: "200 not stored", timeout: "200 not yet stored", refusedGet: "503", timeoutGet: "504"},
	"created and updated":            {created: `200 {"result":"created"}`, updated: `200 {"result":"updated"}`},
	"a request id":                   {created: `200 {"request":"{random}"}`},
	"an omitted zero field":          {created: `200 {"header":{}}`, updated: `200 {"header":{},"previous":"{old}"}`},
	"the previous value":             {created: "200 {old}", declared: status200()},
	"deleted false":                  {deleted: `200 {"deleted":true}`, notDeleted: `200 {"deleted":false}`},
	"found in the reply to delete":   {deleted: `200 {"found":true,"ok":true}`, notDeleted: `200 {"found":false,"ok":true}`},
	"404 for a needless delete":      {notDeleted: "404 no key"},
	"the commit index and the term":  {created: `200 {"ok":true,"commit":{index},"term":{term}}`},
	"a leader without a digit":       {created: `200 {"ok":true,"leader":"{leader}"}`},
	"a name that a failover changes": {created: "200 stored by {leader}", asks: asksAtEnd},
	"the same with a bare status":    {created: "200 stored by {leader}", declared: status200()},
	"only an index":                  {created: "200 {index}", refused: "forward", timeout: "200 -1", timeoutGet: "504", asks: "the lab can't derive a pattern"},
	"202":                            {created: "202", asks: "the lab can't derive a pattern"},
	"a redirect":                     {refused: "307"},
	"followers that serve reads":     {refusedGet: "forward"},
	"Base64":                         {found: `200 {"value":"{value64}"}`},
	"a JSON value beside its key":    {found: `200 {"key":"{key}","value":"{value}"}`},
	"an empty value for no key":      {found: `200 {"value":"{value}"}`, absent: `200 {"value":""}`},
	"a code":                         {created: `200 {"code":1}`, refused: `200 {"code":2}`, timeout: `200 {"code":3}`, refusedGet: "503", timeoutGet: "504"},
	"the same words in a refusal": {
		created: `200 {"applied":true,"retry":false}`, refused: `200 {"applied":false,"retry":true}`, refusedGet: "503",
	},
	"an envelope": {
		created: fmt.Sprintf(envelope, 0, "ok", "true"), found: fmt.Sprintf(envelope, 0, "ok", `"{value}"`),
		absent: fmt.Sprintf(envelope, 0, "ok", "null"), refused: fmt.Sprintf(envelope, 1, "ask another node", "null"),
	},
	"an envelope whose refusal matches missing": {
		created: fmt.Sprintf(envelope, 0, "ok", "true"), found: fmt.Sprintf(envelope, 0, "ok", `"{value}"`),
		absent: fmt.Sprintf(envelope, 0, "ok", "null"), refused: fmt.Sprintf(envelope, 1, "ask another node", "null"),
		declared: httpkv.Replies{Missing: []string{`200 "data":null`}, NotExecuted: []string{`200 "code":1`}},
	},
	"found false in a refusal": {
		found: `200 {"value":"{value}","found":true}`, absent: `200 {"value":"","found":false}`,
		refusedGet: `200 {"value":"","found":false,"error":"not the leader"}`, refused: `200 {"ok":false}`,
	},
	"the same with a wide missing": {
		found: `200 {"value":"{value}","found":true}`, absent: `200 {"value":"","found":false}`,
		refusedGet: `200 {"value":"","found":false,"error":"not the leader"}`,
		declared:   httpkv.Replies{Missing: []string{`200 "found":false`}},
	},
	"a status in words":             {created: `200 {"status":"ok"}`, found: `200 {"value":"{value}"}`, refused: `200 {"status":"not_leader"}`},
	"a refusal in place of a value": {created: "200 OK", refused: "200 ask n1"},
	"the same only under faults":    {created: "200 OK", refused: "forward", timeout: "200 timeout"},
	"an error beside an empty value": {
		found: `200 {"value":"{value}"}`, timeoutGet: `200 {"value":"","error":"timeout"}`, asks: asksAtEnd,
	},
	"a timeout that differs only in its code": {
		found: `200 {"code":200,"value":"{value}"}`, timeoutGet: `200 {"code":504,"value":""}`, asks: asksAtEnd,
	},
	"the node that answers": {
		created: `200 {"header":{"member":"{node}","revision":{index}}}`, absent: `200 {"header":{"member":"{node}","revision":{index}}}`,
		found: `200 {"header":{"member":"{node}","revision":{index}},"value":"{value}"}`, refused: "forward",
	},
	"a server error for no key": {absent: "500 key not found", timeout: "500 timeout"},
	"an error that only its message tells from a timeout": {
		found: `200 {"status":"ok","value":"{value}"}`, absent: `200 {"status":"error","message":"no such key"}`,
		timeoutGet: `200 {"status":"error","message":"timeout"}`, asks: asksAtEnd,
	},
	"an empty 200 as a refusal":  {created: "200 OK", refused: "200", refusedGet: "503", asks: "a put that had no effect"},
	"a refusal like a mismatch":  {created: `200 {"ok":true}`, notSwapped: `200 {"ok":false}`, refused: `200 {"ok":false}`, refusedGet: "503", asks: "a cas that had no effect"},
	"ok false for a refused cas": {swapped: `200 {"found":true,"ok":true}`, notSwapped: `200 {"found":true,"ok":false}`},
	"the same with a wide confirmed": {
		swapped: `200 {"found":true,"ok":true}`, notSwapped: `200 {"found":true,"ok":false}`,
		declared: httpkv.Replies{Confirmed: []string{`200 "found":true`}, Mismatch: []string{`200 "ok":false`}},
	},
}

// styledStore is a leader n1 and a follower n2 with one map.
type styledStore struct {
	style
	mu          sync.Mutex
	data        map[string]string
	index, term int
	trouble     string // "timeout", or a bug
}

func (s *styledStore) node(isLeader bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		defer s.mu.Unlock()

		key := strings.TrimPrefix(r.URL.Path, "/kv/")
		old := s.data[key]
		line := cmp.Or(s.refused, plain.refused)
		if isLeader || s.refused == "forward" || r.Method == http.MethodGet && s.refusedGet == "forward" {
			line = s.execute(r, key, string(body))
		} else if r.Method == http.MethodGet {
			line = cmp.Or(s.refusedGet, line)
		}

		value := s.data[key]
		if damaged, isDamaged := map[string]string{"empty value": "", "damaged value": "<nil>"}[s.trouble]; isDamaged {
			value = damaged
		}
		s.index++
		replying(strings.NewReplacer("{key}", key, "{value}", value, "{value64}", base64.StdEncoding.EncodeToString([]byte(value)), "{old}", old,
			"{index}", strconv.Itoa(s.index), "{term}", strconv.Itoa(s.term), "{leader}", []string{"alpha", "beta"}[s.term-1],
			"{node}", map[bool]string{true: "alpha", false: "beta"}[isLeader], "{random}", rand.Text()+"7").Replace(line))(w, r)
	}
}

func (s *styledStore) execute(r *http.Request, key, value string) (line string) {
	old, exists := s.data[key]
	created := cmp.Or(s.created, plain.created)
	isCAS := r.URL.Query().Has("expect")
	switch {
	case r.Method == http.MethodGet && s.trouble == "timeout":
		return cmp.Or(s.timeoutGet, s.timeout, plain.timeout)
	case r.Method == http.MethodGet && exists:
		return cmp.Or(s.found, plain.found)
	case r.Method == http.MethodGet:
		return cmp.Or(s.absent, plain.absent)
	case r.Method == http.MethodDelete && exists:
		delete(s.data, key)
		return cmp.Or(s.deleted, created)
	case r.Method == http.MethodDelete:
		return cmp.Or(s.notDeleted, s.deleted, created)
	case isCAS && old != r.URL.Query().Get("expect"):
		return cmp.Or(s.notSwapped, plain.notSwapped)
	}

	if s.trouble != "lost write" {
		s.data[key] = value
	}
	switch {
	case s.trouble == "timeout":
		return cmp.Or(s.timeout, plain.timeout)
	case isCAS:
		return cmp.Or(s.swapped, created)
	case exists:
		return cmp.Or(s.updated, created)
	}
	return created
}

// initialised returns the adapter with the lines that raftlab init would write.
func initialised(ctx context.Context, declared httpkv.Replies, c twoNodes) (*httpkv.System, error) {
	path := ""
	for range 2 {
		store := described()
		store.Replies = new(declared)
		store.Paths.Value = path
		store.Reconnect = false
		_, err := store.Try(ctx, c)
		lacking, isIncomplete := errors.AsType[*httpkv.Incomplete](err)
		if !isIncomplete {
			return store, err
		}

		lists := map[string]*[]string{
			"confirmed": &declared.Confirmed, "missing": &declared.Missing, "mismatch": &declared.Mismatch, "not-executed": &declared.NotExecuted,
			"follower": &declared.Follower,
		}
		for _, line := range lacking.Lines {
			switch line.Field {
			case "value":
				path = line.Values[0]
			case "encoding":
				declared.Base64 = true
			default:
				*lists[line.Field] = line.Values
			}
		}
	}
	return nil, errors.New("one correction was not enough")
}

// unknownLine matches the line that the lab offers for refusals and timeouts, and lineItem one of its items.
var (
	unknownLine = regexp.MustCompile(`(?:write|http:) unknown: ('[^']*'|\[.*?'\]|\w[\w ]*$)`)
	lineItem    = regexp.MustCompile(`'[^']*'|\w[\w ]*`)
)

// offeredItems returns the items of that line in an error.
func offeredItems(text string) (items []string) {
	if line := unknownLine.FindStringSubmatch(text); line != nil {
		for _, item := range lineItem.FindAllString(line[1], -1) {
			items = append(items, strings.Trim(item, "'"))
		}
	}
	return items
}

// verdictOf is firstVerdictOf for a user who answers each question about a refusal or a timeout with the line that the lab prints.
func verdictOf(t *testing.T, st style, bug string) (got string) {
	for range 3 {
		got = firstVerdictOf(t, st, bug)
		isQuoted := func(reply string) bool { return reply != "" && strings.Contains(got, "status "+reply+" ·") }
		if offeredItems(got) == nil || !isQuoted(st.refused) && !isQuoted(st.timeout) || strings.Contains(got, "<nil>") {
			break
		}
		st.declared.Unknown = offeredItems(got)
	}
	return got
}

// firstVerdictOf takes a store through init, a calm phase, a failover with timeouts, and a phase with a bug. It returns PASS, FAIL or the
// error.
func firstVerdictOf(t *testing.T, st style, bug string) string {
	s := &styledStore{style: st, data: map[string]string{}, term: 1}
	c := twoNodes{endpoints: map[string]string{"n1": listen(t, s.node(true)), "n2": listen(t, s.node(false))}}
	store, err := initialised(t.Context(), st.declared, c)
	if err != nil {
		return err.Error()
	}

	var history []linearizability.Operation
	key := "k0"
	do := func(node string, kind linearizability.Kind, expect string) (value string) {
		n := len(history) + 1
		op := linearizability.Operation{ID: int64(n), Process: n, Node: node, Kind: kind, Key: key, Call: time.Duration(2 * n)}
		if kind == linearizability.Put || kind == linearizability.CAS {
			op.Value = fmt.Sprintf("c1-%d", n)
		}
		if kind == linearizability.CAS {
			op.Expect = expect
		}
		op.Result = store.DoAt(t.Context(), c.endpoints[node], op, time.Minute)
		op.Return = op.Call + 1
		history = append(history, op)
		return op.Value
	}
	enter := func(trouble string, term int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.trouble = trouble
		s.term = term
	}

	for _, node := range []string{"n1", "n2"} {
		for _, kind := range []linearizability.Kind{linearizability.CAS, linearizability.Delete, linearizability.Put} {
			do(node, kind, do("n1", linearizability.Put, ""))
			do("n2", linearizability.Get, "")
			do("n1", linearizability.Get, "")
		}
	}
	key = "k1" // no delete of unknown outcome can explain its loss
	for _, trouble := range append(append([]string{"timeout"}, make([]string, 10)...), bug) {
		enter(trouble, 2)
		do("n1", linearizability.Put, "")
		do("n1", linearizability.Get, "")
	}

	verdict := linearizability.Check(t.Context(), history, linearizability.Options{}).Verdict
	if err := store.Err(); err != nil && verdict != linearizability.Fail {
		return err.Error()
	}
	return string(verdict)
}

func TestNoCorrectStoreFailsAndNoBrokenStorePassesInAnyStyleOfReplies(t *testing.T) {
	testenv.Long(t)

	var all sync.WaitGroup // some trials wait for an effect that never comes
	for name, st := range styles {
		for _, bug := range []string{"", "lost write", "empty value", "damaged value"} {
			all.Go(func() {
				got := verdictOf(t, st, bug)
				want := cmp.Or(st.asks, map[bool]string{true: "PASS", false: "FAIL"}[bug == ""])
				mayBeRefusal := strings.HasSuffix(bug, " value") && strings.Contains(got, asksAtEnd)
				isProven := bug != "" && got == "FAIL"
				if !strings.Contains(got, want) && !mayBeRefusal && !isProven {
					t.Errorf("%s, with the bug %q: got %s; want %s", name, bug, got, want)
				}
			})
		}
	}
	all.Wait()
}

func TestARunAsksForTheLineThatInitWouldWrite(t *testing.T) {
	s := &styledStore{style: style{created: `200 {"ok":true,"commit":{index}}`}, data: map[string]string{}, term: 1}
	c := twoNodes{endpoints: map[string]string{"n1": listen(t, s.node(true)), "n2": listen(t, s.node(false))}}
	store := described()

	isProven := store.Prove(t.Context(), c, time.Minute, nil)
	if err := store.Err(); isProven || !strings.Contains(fmt.Sprint(err), `confirmed: ['put 200 "ok":true', `) {
		t.Errorf("proven: %t; the error is %v", isProven, err)
	}
}

func TestOneUndeclared2xxToAWriteKeepsARunFromPassing(t *testing.T) {
	for _, kind := range []linearizability.Kind{linearizability.Put, linearizability.CAS, linearizability.Delete} {
		store := described()
		send(t, store, operation(linearizability.Put), replying("204"))
		send(t, store, operation(kind), replying("200 maybe"))

		if err := store.Err(); !strings.Contains(fmt.Sprint(err), "status 200 maybe ·") {
			t.Errorf("after a %s, got the error %v", kind, err)
		}
	}
}

func TestDeclaredRepliesAndErrorsOfWritesRaiseNoQuestionInALongRun(t *testing.T) {
	store := described()
	store.Replies.Unknown = []string{"200 =maybe"}
	for _, line := range []string{"204", "200 maybe", "500 oops", "503 busy"} {
		node := listen(t, replying(line))
		for range 50 {
			store.DoAt(t.Context(), node, operation(linearizability.Put), time.Minute)
		}
	}

	if err := store.Err(); err != nil {
		t.Error(err)
	}
}

func TestAnUndeclaredErrorOfAGetKeepsARunFromPassingOnlyIfItMayMeanAMissingKey(t *testing.T) {
	for _, c := range []struct {
		missing, reply string
		asks           bool
	}{
		{"404 no key", "404 evicted", true},
		{"404", "410 gone", true},
		{"500 no key", "500 not found", true},
		{"404 !no leader", "404 no leader", false},
		{"404", "503 no leader", false},
	} {
		store := described()
		store.Replies.Missing = []string{c.missing}
		send(t, store, operation(linearizability.Get), replying(c.reply))

		if err := store.Err(); strings.Contains(fmt.Sprint(err), asksAtEnd) != c.asks {
			t.Errorf("%+v: got the error %v", c, err)
		}
	}
}

// wrongOnce returns a store in which `wrong` answers the nth request with a method.
func wrongOnce(t *testing.T, method string, n int64, wrong http.HandlerFunc) twoNodes {
	var seen atomic.Int64
	serve := inMemory()
	node := listen(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == method && seen.Add(1) == n {
			wrong(w, r)
		} else {
			serve(w, r)
		}
	})
	return twoNodes{endpoints: map[string]string{"n1": node, "n2": node}}
}

func TestAWriteThatATrialLosesOutsideOfAHistoryKeepsARunFromPassing(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	store := fitting()

	store.Prove(t.Context(), wrongOnce(t, http.MethodPut, 3, replying("200")), time.Minute, nil)
	if err := store.Err(); !strings.Contains(fmt.Sprint(err), "a get contradicted a confirmed write") {
		t.Errorf("got the error %v", err)
	}
}

func TestAWriteThatAnyNodeLosesInTheTrialIsAViolationInTheHistory(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for _, nth := range []int64{1, 2, 3} { // the first put at each node, and one of the later ones
		var history []linearizability.Operation
		record := func(node string, op linearizability.Operation, send func() linearizability.Result) {
			op.ID = int64(len(history) + 1)
			op.Call = time.Duration(2 * op.ID)
			op.Return = op.Call + 1
			op.Result = send()
			history = append(history, op)
		}

		store := fitting()
		isProven := store.Prove(t.Context(), wrongOnce(t, http.MethodPut, nth, replying("200")), time.Minute, record)
		verdict := linearizability.Check(t.Context(), history, linearizability.Options{}).Verdict
		if !isProven || store.Err() != nil || verdict != linearizability.Fail {
			t.Errorf("put %d is lost; proven: %t; the verdict is %s, and the error %v", nth, isProven, verdict, store.Err())
		}
	}
}

func TestAValueThatNobodyWroteIsAReadOnlyIfConfirmedSaysSo(t *testing.T) {
	for _, confirmed := range [][]string{nil, {"200"}} {
		store := described()
		store.Replies.Confirmed = confirmed

		got := send(t, store, operation(linearizability.Get), replying("200 <nil>"))
		if isRead := got.Outcome == linearizability.OK; isRead != (confirmed != nil) || isRead != (store.Err() == nil) {
			t.Errorf("with confirmed: %q, got %+v and the error %v", confirmed, got, store.Err())
		}
	}
}

func TestOneLineSettlesTheRefusalsThatHaveNotComeYet(t *testing.T) {
	for success, refusal := range map[string]string{`200 "ok":true`: `200 {"ok":false,"error":%q}`, "200 =OK": "200 ERR %s"} {
		declaring := func(unknown []string) *httpkv.System {
			store := described()
			store.Replies.Confirmed = []string{success}
			store.Replies.NotExecuted = []string{"200 read-only"}
			store.Replies.Unknown = unknown
			return store
		}
		refuse := func(store *httpkv.System, kind linearizability.Kind, texts ...string) {
			for _, text := range texts {
				send(t, store, operation(kind), replying(fmt.Sprintf(refusal, text)))
			}
		}

		first := declaring(nil)
		refuse(first, linearizability.Put, "no leader", "timeout", "no leader")
		question := fmt.Sprint(first.Err())
		if strings.Count(question, "status 200") != 2 {
			t.Errorf("the question does not list each reply once: %s", question)
		}

		second := declaring(offeredItems(question))
		refuse(second, linearizability.Delete, "disk full", "read-only")
		confirmation := send(t, second, operation(linearizability.Put), replying(strings.Replace(success, "=", "", 1)))
		if err := second.Err(); err != nil || confirmation.Outcome != linearizability.OK {
			t.Errorf("after %s, got %+v and the error %v", question, confirmation, err)
		}
	}
}

func TestAnUndeclaredSuccessOfAGetIsNotDroppedIfConfirmedMatchesTheOtherReads(t *testing.T) {
	store := described()
	store.Paths.Value = "value"
	store.Replies.Confirmed = []string{`200 "ok":true`}

	send(t, store, operation(linearizability.Put), replying(`200 {"ok":true}`))
	send(t, store, operation(linearizability.Get), replying(`200 {"ok":true,"value":"new"}`))
	send(t, store, operation(linearizability.Get), replying(`200 {"value":""}`))
	if err := store.Err(); !strings.Contains(fmt.Sprint(err), `unknown: 'get 200 !"ok":true'`) {
		t.Errorf("got the error %v", err)
	}
}

func TestTheTrialAsksAboutTheUndeclaredReplyToAForwardedPut(t *testing.T) {
	leader := inMemory()
	follower := func(w http.ResponseWriter, r *http.Request) {
		leader(w, r)
		if r.Method == http.MethodPut {
			io.WriteString(w, "forwarded")
		}
	}

	_, err := fitting().Try(t.Context(), twoNodes{endpoints: map[string]string{"n1": listen(t, leader), "n2": listen(t, follower)}})
	if !strings.Contains(fmt.Sprint(err), "confirmed: 'put 200 =forwarded'") {
		t.Errorf("got the error %v", err)
	}
}

func TestTheTrialLearnsTheReplyForADeletedKey(t *testing.T) {
	var deleted sync.Map
	serve := inMemory()
	node := listen(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			deleted.Store(r.URL.Path, true)
		}
		if _, isDeleted := deleted.Load(r.URL.Path); isDeleted && r.Method == http.MethodGet {
			replying(`200 {"deleted":true}`)(w, r)
			return
		}
		serve(w, r)
	})

	_, err := fitting().Try(t.Context(), twoNodes{endpoints: map[string]string{"n1": node, "n2": node}})
	if !strings.Contains(fmt.Sprint(err), `missing: [404, '200 {"deleted":true}']`) {
		t.Errorf("got the error %v", err)
	}
}

func TestTheExampleOfAConfirmationQuotesNoReplyThatMayBeARefusal(t *testing.T) {
	store := described()
	store.Replies.Confirmed = []string{`200 "ok":true`}
	send(t, store, operation(linearizability.Put), replying(`200 {"ok":false,"error":"no leader"}`))

	if err := store.Err(); !strings.Contains(fmt.Sprint(err), `confirmed: ['200 "ok":true', put 200 TEXT]`) {
		t.Errorf("got the error %v", err)
	}
}

// A run neither waits for nor reports a node whose final reads have the mark. So a follower that is stuck would pass with it.
func TestInitDeclaresARefusedReadOnlyIfFollowersRefuseReads(t *testing.T) {
	for _, st := range []style{
		{refused: plain.refused}, {refused: plain.refused, refusedGet: "forward"},
		{refused: "200 not the leader"}, {refused: "200 not the leader", refusedGet: "forward"},
	} {
		s := &styledStore{style: st, data: map[string]string{}, term: 1}
		c := twoNodes{endpoints: map[string]string{"n1": listen(t, s.node(true)), "n2": listen(t, s.node(false))}}
		store, err := initialised(t.Context(), httpkv.Replies{}, c)
		if err != nil {
			t.Fatal(err)
		}

		stuck := listen(t, replying(st.refused))
		got := store.DoAt(t.Context(), stuck, linearizability.Operation{Kind: linearizability.Get, Key: "k"}, time.Minute)
		if got.Marks.Follower != (st.refusedGet == "") {
			t.Errorf("followers answer reads with %q, and init declared %q: a refused read has the marks %+v",
				cmp.Or(st.refusedGet, st.refused), store.Replies.Follower, got.Marks)
		}
	}
}

func TestARefusalWithA2xxIsNoAnswerToAMemberRequestThatIsAddedAfterInit(t *testing.T) {
	s := &styledStore{style: style{refused: "200 not the leader", refusedGet: "forward"}, data: map[string]string{}, term: 1}
	c := twoNodes{endpoints: map[string]string{"n1": listen(t, s.node(true)), "n2": listen(t, s.node(false))}}
	store, err := initialised(t.Context(), httpkv.Replies{}, c)
	if err != nil {
		t.Fatal(err)
	}

	store.Tasks = map[harness.Task]string{harness.MemberTask: "POST /member/{name}"}
	admin, _ := harness.Capability[harness.Administrator](store)
	err = admin.Perform(t.Context(), c, harness.MemberTask, "n2", "n1")
	if !strings.Contains(fmt.Sprint(err), "status 200 not the leader") {
		t.Errorf("init declared %q, and the task member returned %v", store.Replies.Follower, err)
	}
}
