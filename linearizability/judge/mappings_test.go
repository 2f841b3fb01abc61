package judge

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// inTurn returns records of one client on one key, one after the other. Each has the function, the value, and further fields.
func inTurn(operations ...string) (text string) {
	for i, op := range operations {
		parts := append(strings.SplitN(op, " ", 3), "", "")
		text += fmt.Sprintf(`{"client":0,"key":"x","call":%d,"return":%d,"op":%q,"value":%q,%s}`+"\n",
			10*i+10, 10*i+15, parts[0], strings.Trim(parts[1], "_"), parts[2])
	}
	return text
}

func TestTheResultSaysHowTheFileWasRead(t *testing.T) {
	text := inTurn(`set a "status":"stored","output":17,"meta":{"space":1,"hops":2}`, `get a "status":"ok","latency":3,"meta":{"space":1}`)
	r, err := judgeFiles(t.Context(), filesWith(t, text), Options{Map: "status:stored=ok, meta.space=key"})
	want := &Mapping{
		Form:   "one record for each operation",
		Fields: strings.Fields("client=client key=key call=call return=return op=op value=value status=status output=output meta.space=key"),
		Words:  strings.Fields("op:get=get op:set=put status:ok=ok status:stored=ok"),
		Unused: strings.Fields("put/output meta.hops latency"),
	}
	if err != nil || r.Verdict != "PASS" || !reflect.DeepEqual(r.Mapping, want) {
		t.Errorf("got %s with %+v and the error %v, want PASS with %+v", r.Verdict, r.Mapping, err, want)
	}
}

func TestWhatAReplyProvesIsUsed(t *testing.T) {
	for _, c := range []struct{ text, right, wrong, verdict string }{
		{inTurn("put a", "put b", `cas c "expected":"z","swapped":false,"output":"?"`), "b", "a", "FAIL"},
		{inTurn("put a", "put b", `cas c "expected":"z","swapped":false,"actual":"?"`), "b", "a", "FAIL"},
		{inTurn("put a", "get a", `cas c "expected":"z","status":"?"`), "mismatch", "not_found", "FAIL"},
		{inTurn("put a", "get a", `delete _ "status":"?"`), "ok", "not_found", "FAIL"},
		{inTurn("put a", "get a", `delete _ "found":?`), "true", "false", "FAIL"},
		{inTurn("put a", "get a", "delete", `delete _ "status":"not_found"`, `delete _ "status":"?"`), "not_found", "ok", "FAIL"},
		{inTurn("put a", "get a", `get _ "error":"? not found"`), "leader", "key", "FAIL"},
		{inTurn("put a", "get a", `get _ "error":"?"`), "no leader", "x does not exist", "UNKNOWN"},
		{inTurn("put a", "get a", `get _ "error":"?"`), "dial unix s: no such file", "no such file", "UNKNOWN"},
		{inTurn("put a", "get a", `get _ "status":"unknown","error":"?"`), "no leader", "key not found", "FAIL"},
		{inTurn("put a", "get a", `get _ "error":"?: timeout"`), "no leader", "key not found", "FAIL"},
		{strings.ReplaceAll(inTurn("put a", "get a", `get _ "error":"? not found"`), `"x"`, `"session:1"`), "leader", "session:1", "UNKNOWN"},
		{inTurn(`put a "status":"ok"`, `put b "status":"failed","error":"?"`, `get b "status":"ok"`), "write: broken pipe", "not leader", "FAIL"},
		{inTurn(`put a "status":"ok"`, `put b "status":"failed","error":"?"`, `get b "status":"ok"`), "leadership lost", "disk full", "FAIL"},
		{inTurn(`get _ "found":false`, "put a", `get a "found":true`, "delete", `get _ "found":?`), "false", "true", "UNKNOWN"},
		{inTurn("put a", `get a "found":true`, "delete", `get ? "found":false`), "", "a", "UNKNOWN"},
		{inTurn("put a", `get a "found":true`, `get a "found":?`), "true", "false", "FAIL"},
		{inTurn("put a", "put b", `get ? "found":false`, `delete _ "found":true`), "b", "a", "FAIL"},
		{inTurn(`put a "existed":false`, "get a", `put b "existed":true`, `put c "existed":?`), "true", "false", "UNKNOWN"},
		{inTurn("put a", "get a", `delete _ "count":?`), "1", "0", "UNKNOWN"},
		{inTurn("put a", "get a", `delete _ "rows_affected":?`), "1", "0", "FAIL"},
		{inTurn(`put a "version":0`, `put b "version":0`, `get b "version":?`), "2", "1", "UNKNOWN"},
		{inTurn("put a", "put b", `put c "prev":"?"`, "get c"), "b", "a", "UNKNOWN"},
		{inTurn("append a", "append b", `append c "output":"?"`, "get abc"), "ab", "a", "UNKNOWN"},
		{inTurn(`add 1 "output":1`, `add 1 "output":2`, `add 1 "output":?`, "read 3"), "3", "2", "UNKNOWN"},
		{inTurn(`put a "rev":7`, `put b "rev":?`, `get b "rev":?`), "19", "5", "UNKNOWN"},
		{inTurn(`put a "rev":7`, `get a "rev":12`, `get a "rev":?`), "15", "9", "UNKNOWN"},
		{inTurn(`put a "if_version":0`, `put b "if_version":?`, "get b"), "4", "0", "UNKNOWN"},
		{inTurn(`put a "if_version":0`, `put b "if_version":?`), "4", "0", "UNKNOWN"},
		{inTurn("put a", "put b", `cas c "expected":"z","status":"fail","output":"?"`), "b", "a", "FAIL"},
		{inTurn("put a", `put b "expected":"z","swapped":false`, "get ?"), "a", "b", "FAIL"},
		{inTurn("enq a", "deq ?", "deq <empty>"), "a", "<empty>", "FAIL"},
	} {
		ask(t, map[string]question{
			c.text + c.right: {strings.ReplaceAll(c.text, "?", c.right), Options{}, "PASS", ""},
			c.text + c.wrong: {strings.ReplaceAll(c.text, "?", c.wrong), Options{}, c.verdict, either(c.verdict == "FAIL", "", "FAIL with --map")},
		})
	}
}

// offered matches an option as a shell reads it.
const offered = `--map (?:'([^']*)'|([^\s[]*\w))`

func TestAVerdictThatDependsOnAFieldNamesBothOptions(t *testing.T) {
	events := strings.Join(threeOperations(eventsWith(`"time":#,"table":%[1]d`), "1"), "")
	for _, text := range []string{
		inTurn(`put a "bucket":"u"`, `put b "bucket":"w"`, `get a "bucket":"u"`),
		inTurn(`put a "bucket":"u"`, `get a "bucket":"w"`),
		inTurn(`put a "realm":"u"`, `put b "realm":"w"`, `get a "realm":"u"`),
		inTurn(`put a "rc":0`, `put b "rc":9`, `get a "rc":0`),
		inTurn("put a", `put b "fault":"disk"`, "get a"),
		inTurn(`put a "version":0`, `put b "version":1`, `put c "version":1`, `get c "version":2`),
		inTurn(`put a "ok":true`, `cas b "expected":"a","ok":false`, `get a "ok":true`),
		inTurn("put a", "get a", `cas b "expected":"a","status":"refused"`),
		inTurn("put a", "get a", `get _ "error":"HTTP 404"`),
		inTurn("put a", "get a", `get _ "error":{"code":404}`),
		inTurn("put a", "get a", `get _ "error":"bad response of http://localhost:80/x: Not Found"`),
		inTurn("put a", "get a", `get _ "error":"key not present"`),
		inTurn("put a", "get a", `get _ "error_code":5`),
		inTurn("put a", "get a", `get _ "note":"timeout"`),
		inTurn("put a", "get a", `cas b "expected":"a","error":"value does not match"`),
		inTurn("put a", "get a", "put b", `cas c "expected":"a","swapped":false,"output":"a"`),
		inTurn("put 1", "get 1", "put 2", `cas 3 "expected":"9","swapped":false,"output":"1"`),
		inTurn(`put a "version":0`, `put b "version":0`, `get b "version":1`),
		inTurn(`put a "base_version":0`, `put b "base_version":1`, `put c "base_version":1`, "get c"),
		inTurn(`put a "applied":1`, `put b "applied":0`, "get a"),
		inTurn("enq 5", "deq 5", "deq -1"),
		"op,key,value,output,call,return\nget,x,0,0,1,2\nput,x,5,0,3,4\nget,x,0,5,5,6\ndelete,x,0,0,7,8\nget,x,0,0,9,10\n",
		inTurn(`put a "ok":true`, `append b "ok":true`, `get _ "ok":false`, `get ab "ok":true`),
		inTurn("put a", `put b "Metadata":{"Err":"not leader"}`, "get a"),
		inTurn("put a", "get a", `cas b "expected":"y","status":"fail"`, `cas c "expected":"z","status":"fail"`, `cas d "expected":"a","status":"fail"`),
		strings.ReplaceAll(inTurn(`put a "url":"/p"`, `put b "url":"/q"`, `get a "url":"/p"`), `"key":"x",`, ""),
		strings.ReplaceAll(events, `"table":1`, `"table":0`),
	} {
		verdict, says := answer(t, text, Options{})
		options := regexp.MustCompile(`(PASS|FAIL) with `+offered).FindAllStringSubmatch(says, 2)
		if verdict != "UNKNOWN" || len(options) != 2 {
			t.Errorf("%s: the answer is %s with %q, want UNKNOWN with two options", text, verdict, says)
		}
		for _, option := range options {
			rules := option[2] + option[3]
			ask(t, map[string]question{text + rules: {text, Options{Map: rules}, option[1], ""}})
		}
	}
}

func TestAHarmlessFieldChangesNoVerdict(t *testing.T) {
	for name, values := range map[string][3]any{
		"replica": {1, 2, 1}, "latency_ms": {3, 4, 3}, "term": {1, 2, 1}, "asked": {"n1", "n2", "n1"}, "uuid": {"p", "q", "r"},
		"version": {3, 3, 3}, "bucket": {"u", "u", "u"}, "number": {0, 1, 2}, "log_index": {1, 2, 2},
		"commit_index": {1, 2, 1}, "raft_term": {1, 2, 1}, "try": {1, 2, 1}, "dur_ms": {3, 4, 3}, "goroutine": {1, 2, 1}, "msg_id": {1, 2, 1},
		"state": {"leader", "follower", "leader"}, "applied": {1, 2, 1}, "note": {"", "the second", ""},
	} {
		for read, want := range map[string]string{"a": "FAIL", "b": "PASS"} {
			with := func(op string, i int) string { return fmt.Sprintf("%s %q:%#v", op, name, values[i]) }
			text := inTurn(with("put a", 0), with("put b", 1), with("get "+read, 2))
			ask(t, map[string]question{text: {text, Options{}, want, "does not cover " + name}})
		}
	}
}

func TestANodeOrARequestIsNotTheKeyOfAFileWithoutOne(t *testing.T) {
	for _, text := range []string{
		inTurn(`put a "target":"n1"`, `put b "target":"n2"`, `get a "target":"n1"`),
		inTurn(`put a "id":1`, `put b "id":2`, `get a "id":3`),
	} {
		ask(t, map[string]question{text: {strings.ReplaceAll(text, `"key":"x",`, ""), Options{}, "FAIL", ""}})
	}
}

func TestAFailedCasHasNoEffectIfOtherFunctionsFailToo(t *testing.T) {
	const cas = `cas b "expected":"a","status":"fail"`
	text := inTurn("put a", `put z "status":"fail"`, cas, cas, cas, "get a")
	ask(t, map[string]question{"not executed": {text, Options{}, "PASS", ""}})
}

func TestTwoWritesThatWinOneVersionNeedNoSearch(t *testing.T) {
	const first = `put a "if_version":0`
	const second = `put b "if_version":0`
	declared := Options{Map: "if_version=expected-version"}
	ask(t, map[string]question{
		"both have won":  {inTurn(first, "get a", second), declared, "FAIL", "put a (line 1) and put b (line 3) have both replaced one version"},
		"after a delete": {inTurn(first, "get a", "delete", second), declared, "PASS", ""},
		"refused":        {inTurn(first, "get a", second+`,"status":"mismatch"`), declared, "PASS", ""},
		"unknown":        {inTurn(first, "get a", second+`,"error":"EOF"`), declared, "PASS", ""},
	})
}

func TestVersionsInTheRightOrderNeedNoSearch(t *testing.T) {
	text := inTurn(`put a "ver":1`, `put b "error":"EOF"`, `put c "error":"EOF"`, `get c "ver":3`, `put d "ver":4`, `put e "ver":5`)
	counted := Options{Map: "ver=version"}
	ask(t, map[string]question{
		"in order":          {text, counted, "PASS", "1 by raftlab's own checker, which needed no search"},
		"against real time": {strings.NewReplacer(`"ver":4`, `"ver":5`, `"ver":5`, `"ver":4`).Replace(text), counted, "FAIL", ""},
		"a gap too many":    {strings.Replace(text, `"ver":5`, `"ver":6`, 1), counted, "FAIL", ""},
	})
}

func TestTheLogIndexThatAPutReturnsIsNotItsPreviousValue(t *testing.T) {
	text := inTurn(`put 3 "output":2`, `put 4 "output":3`, `put 2 "output":4`, "get 2")
	ask(t, map[string]question{"indexes": {text, Options{}, "PASS", "does not cover put/output"}})
}

func TestAWrongRuleIsRefusedWithItsCause(t *testing.T) {
	for rule, want := range map[string]string{
		"key": "must have the form", "keys=key": "no such field; it has client, key", "call=begin": "must be one of call, return",
		"op:get=fetch": "must be one of get, read, put", "key:x=ok": "have no meaning", "cas/value=ignore": "no such function",
	} {
		ask(t, map[string]question{rule: {inTurn("put a", "get a"), Options{Map: rule}, "REFUSED", want}})
	}
}

func TestACommaThatMaySeparateThousandsIsRefused(t *testing.T) {
	const text = "op;value;call;return\nput;a;1;2\nput;b;900;950\nget;a;1,100;"
	ask(t, map[string]question{
		"ambiguous": {text + "1,200", Options{}, "REFUSED", "can separate thousands"},
		"decimal":   {text + "1,25", Options{}, "PASS", ""},
	})
}

func TestAPointThatMaySeparateThousandsIsRefused(t *testing.T) {
	const text = "op;value;call;return\nput;a;1;2\nput;b;%s\nget;a;%s"
	ask(t, map[string]question{
		"ambiguous":     {fmt.Sprintf(text, "900;950", "1.100;1.200"), Options{}, "REFUSED", "can separate thousands"},
		"decimal":       {fmt.Sprintf(text, "900;950", "1.100;1.25"), Options{}, "PASS", ""},
		"whole seconds": {fmt.Sprintf(text, "3;4", "4.001;4.002"), Options{}, "FAIL", ""},
	})
}

func TestErrMaybeOfMITTakesEffectIfTheVersionMatches(t *testing.T) {
	const text = `{"Input":{"Op":1,"Key":"k","Value":"a","Version":0},"Output":{"Value":"","Version":0,"Err":"OK"},"Call":1,"Return":2}
{"Input":{"Op":1,"Key":"k","Value":%q,"Version":%d},"Output":{"Value":"","Version":0,"Err":"ErrMaybe"},"Call":3,"Return":4}
{"Input":{"Op":0,"Key":"k","Value":"","Version":0},"Output":{"Value":%q,"Version":%d,"Err":"OK"},"Call":5,"Return":6}`
	ask(t, map[string]question{
		"written":       {fmt.Sprintf(text, "b", 1, "b", 2), Options{}, "PASS", ""},
		"empty value":   {fmt.Sprintf(text, "", 1, "", 2), Options{}, "PASS", ""},
		"refused":       {fmt.Sprintf(text, "b", 0, "a", 1), Options{}, "PASS", ""},
		"wrong version": {fmt.Sprintf(text, "b", 0, "b", 2), Options{}, "FAIL", "expected version 0"},
		"lost":          {fmt.Sprintf(text, "b", 1, "a", 1), Options{}, "FAIL", ""},
		"a timeout":     {fmt.Sprintf(text, "b", 1, "a", 1), Options{Map: "Output.Err:ErrMaybe=unknown"}, "PASS", ""},
	})
}

func TestASecondTestNeitherHidesNorCausesAViolation(t *testing.T) {
	stale := inTurn("put a", "put b", "get a")
	late := fmt.Sprintf(flatRecord+flatRecord, 0, "put", "a", "", 26, 27, 0, "get", "", "a", 28, 29)
	for name, c := range map[string]struct{ first, second, assume, want string }{
		"hidden":                         {stale, late, "", "UNKNOWN"},
		"caused":                         {inTurn("put a", "put b", "get b"), late, "", "UNKNOWN"},
		"declared":                       {stale, late, oneTest, "PASS"},
		"different clients":              {stale, strings.ReplaceAll(late, `"client":0`, `"client":1`), "", "PASS"},
		"reads the other's":              {inTurn("put c", "put b", "get a"), late, "", "UNKNOWN"},
		"one names no client":            {stale, strings.ReplaceAll(late, `"client":0,`, ""), "", "UNKNOWN"},
		"appends":                        {inTurn("append a", "append b", "get a", "append c", "get ac"), late, "", "UNKNOWN"},
		"each reads the other's":         {inTurn("put a", "get a", "get b"), inTurn("get _", "get a", "put b"), "", "PASS"},
		"each reads the other's appends": {inTurn("append a", "get a", "get ab"), inTurn("get _", "append b", "get ab"), "", "PASS"},
		"one only reads":                 {inTurn("get _", "get _", "get a"), late, "", "PASS"},
		"one only writes":                {inTurn("put c", "put b", "get a"), inTurn("put d", "put a"), "", "PASS"},
	} {
		r, err := judgeFiles(t.Context(), filesWith(t, c.first, c.second), Options{Assume: c.assume})
		if string(r.Verdict) != c.want {
			t.Errorf("%s: got %s with %q and the error %v, want %s", name, r.Verdict, r.Reason, err, c.want)
		}
	}

	whole := strings.Join(threeOperations(flatRecord, "2"), "")
	_, err := judgeFiles(t.Context(), filesWith(t, whole, whole), Options{})
	if !errors.Is(err, ErrSeparateTests) {
		t.Errorf("for two files with the same clients, the error is %v, want ErrSeparateTests", err)
	}
}

func TestAMessageBesideAStatusCanBeDeclaredAsTheError(t *testing.T) {
	const put = `put a "status":"ok"`
	const get = `get a "status":"ok"`
	const miss = `get _ "status":"error","message":"key not found"`
	declared := Options{Map: "message=error"}
	ask(t, map[string]question{
		"a status": {inTurn(put, miss), Options{}, "REFUSED", "with --map message=MEANING"},
		"a flag":   {inTurn(`get _ "ok":false,"message":"timeout"`), Options{}, "REFUSED", "with --map message=MEANING"},
		"a code":   {inTurn(put, `get _ "status":"error","code":404`), Options{}, "REFUSED", "with --map code=MEANING"},
		"correct":  {inTurn(miss, put, `get _ "status":"error","message":"no leader"`, get), declared, "PASS", ""},
		"lost":     {inTurn(put, miss), declared, "FAIL", ""},
		"no error": {inTurn(put+`,"message":"saved"`, miss, get), declared, "UNKNOWN", "FAIL with --map message:saved=ok"},
	})
}

func TestACasEventThatIsOKButHasNotSwappedIsRefused(t *testing.T) {
	const text = `{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f :write :value 1 :swapped false}
{:process 0 :type :invoke :f :cas :value [%d 2] :swapped false} {:process 0 :type :ok :f :cas :value [%[1]d 2] :swapped %t}
{:process 0 :type :invoke :f :read :value nil} {:process 0 :type :ok :f :read :value %d :swapped false}`
	ask(t, map[string]question{
		"rightly refused": {fmt.Sprintf(text, 5, false, 1), Options{}, "PASS", ""},
		"swapped":         {fmt.Sprintf(text, 1, true, 2), Options{}, "PASS", ""},
		"wrongly refused": {fmt.Sprintf(text, 1, false, 1), Options{}, "FAIL", ""},
		"written anyway":  {fmt.Sprintf(text, 5, false, 2), Options{}, "FAIL", ""},
	})
}

func TestAGapBelowAMicrosecondIsNotRoundedUp(t *testing.T) {
	ask(t, map[string]question{"stale": {inTurn("put a", "put b", "get a"), Options{}, "FAIL", "5 ns before"}})
}
