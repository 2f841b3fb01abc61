package judge

import (
	"errors"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/history/advice"
)

func TestARefusalShowsItsLineAndLeadsToTheVerdict(t *testing.T) {
	stale := inTurn("put a", "put b", "get a")
	events := strings.Join(threeOperations(eventsWith(`"time":#`), "1"), "")
	for _, c := range []struct {
		text        string
		line        int
		asks, rules string
	}{
		{inTurn("put a", `put b "status":"stored, twice"`, "get a"), 2, `status:"stored, twice"=MEANING`, `status:"stored, twice"=ok`},
		{inTurn("put a", `put b "Output":{"Epoch":3}`, "get a"), 2, "Output.Epoch=MEANING", "Output.Epoch=ignore"},
		{inTurn("put a", "put b", `get a "cached":true`), 3, "cached=MEANING", "cached=ignore"},
		{inTurn("put a", `put b "timeout":500`, "get a"), 2, "timeout=MEANING", "timeout=ignore"},
		{inTurn("put a", "put b", "lookup a"), 3, "op:lookup=MEANING", "op:lookup=get"},
		{inTurn("put a", "put b", "7 a"), 3, "op:7=MEANING", "op:7=get"},
		{inTurn("put a", "put b", `get _ "seen":"a"`), 3, "seen=MEANING", "seen=output"},
		{inTurn("put a", `cas b "was":"a","swapped":true`, "get a"), 2, "FIELD=expected", "was=expected"},
		{strings.NewReplacer("call", "t0", "return", "t1").Replace(stale), 1, "FIELD=MEANING", "t0=call,t1=return"},
		{strings.ReplaceAll(stale, "return", "response"), 1, "FIELD=return", "response=return"},
		{strings.ReplaceAll(stale, "value", "payload"), 1, "FIELD=value", "payload=value"},
		{strings.ReplaceAll(stale, "key", "path"), 1, "path=MEANING", "path=key"},
		{strings.ReplaceAll(stale, "op", "verb"), 1, "FIELD=op", "verb=op"},
		{strings.ReplaceAll(events, "invoke", "begin"), 1, "type:begin=MEANING", "type:begin=invoke"},
		{strings.ReplaceAll(events, "type", "event"), 1, "FIELD=MEANING", "event=status"},
		{strings.ReplaceAll(events, `"f"`, `"verb"`), 1, "FIELD=op", "verb=op"},
		{strings.Join(threeOperations(eventsWith(`"meta":{"ts":#}`), "1"), ""), 5, "meta.ts=MEANING", "meta.ts=time"},
		{events + `{"type":"info","note":"the partition heals"}`, 7, "TEXT=skip", "note=skip"},
		{stale + `{"phase":"heal","call":40}`, 4, "TEXT=skip", "phase=skip"},
		{stale + "--- PASS: TestStore (0.5s)\n", 4, "TEXT=skip", `"--- PASS:"=skip`},
		{"op,value,call,return\nput,a,1,2\nthe partition heals\nput,b,3,4\nget,a,5,6\n", 3, "TEXT=skip", "partition=skip"},
	} {
		verdict, says := answer(t, c.text, Options{})
		line := strings.Split(c.text, "\n")[c.line-1]
		for _, want := range []string{"this line      " + line + "\n", "accepted line", c.asks} {
			if verdict != "REFUSED" || !strings.Contains(says, want) {
				t.Errorf("%s: the answer is %s with %q, want a refusal with %q", c.text, verdict, says, want)
			}
		}
		ask(t, map[string]question{says: {c.text, Options{Map: c.rules}, "FAIL", ""}})
	}
}

func TestARefusalShowsTheRecordIfItIsNotOneLine(t *testing.T) {
	many := inTurn(append(slices.Repeat([]string{"put a"}, 20), `get a "cached":true`, "put b")...)
	ask(t, map[string]question{
		"an array in one line": {"[" + strings.ReplaceAll(many, "\n", ",") + "]", Options{}, "REFUSED", `"op":"get","value":"a","cached":true}` + "\n"},
		"indented":             {strings.ReplaceAll(many, ",", ",\n  "), Options{}, "REFUSED", `"op":"get", "value":"a", "cached":true}` + "\n"},
		"a cas of three":       {history("0|write|[7 1]|ok|[7 1]", "0|cas|[7 1 2]|ok|[7 1 2]", "0|read|[7 nil]|ok|[7 2]"), Options{}, "REFUSED", "line 3: the value of a :cas"},
	})
}

func TestARefusalOfSeveralFilesShowsTheLineOfItsFile(t *testing.T) {
	for _, odd := range []string{`get a "cached":true`, "lookup a"} {
		second := strings.ReplaceAll(inTurn("get a", odd), `"client":0`, `"client":1`)
		_, err := judgeFiles(t.Context(), filesWith(t, inTurn("put a", "put b"), second), Options{})
		refusal, found := errors.AsType[*advice.Refusal](err)
		if !found || refusal.Text != strings.Split(second, "\n")[1] {
			t.Errorf("%s: the refusal is %+v, want the last line", odd, refusal)
		}
	}
}

func TestSkipLeavesOutNoOperation(t *testing.T) {
	stale := inTurn("put a", "put b", `get a "note":"late"`)
	ask(t, map[string]question{
		"beside a note":  {stale + `{"note":"heal"}`, Options{Map: "note=skip"}, "FAIL", "1 line that --map skips"},
		"a declared one": {strings.Replace(stale, "get", "lookup", 1) + `{"note":"heal"}`, Options{Map: "note=skip,op:lookup=get"}, "FAIL", ""},
		"without a note": {stale, Options{Map: "note=skip"}, "REFUSED", "may belong to an operation"},
		"with a word":    {stale, Options{Map: "note:late=skip"}, "REFUSED", "skip takes a text"},
	})
}

// Each file has a stale read with the skipped text, and a note. Without the read, it would pass.
func TestSkipKeepsTheOperationsOfEachForm(t *testing.T) {
	const note = `{"remark":"late"}` + "\n"
	const log = "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :write 2\n0 :ok :write 2\n0 :invoke :read nil\n0 :ok :read 2\n"
	const sheet = "op,key,value,call,return,node\n1,x,a,1,2,n1\n1,x,b,3,4,n1\n0,x,b,5,6,n1\n"
	const late = `a "node":"late"`
	numbered := inTurn("1 a", "1 b", "7 b", "7 "+late)
	indented := strings.ReplaceAll(inTurn("put a", "put b", "get b", "get late"), ",", ",\n  ")
	ask(t, map[string]question{
		"a log":                   {log + "1 :invoke :read nil\n1 :ok :read 1\tlate\nlate\n", Options{Map: "late=skip"}, "FAIL", "1 line that"},
		"numbers":                 {numbered + note, Options{Map: "late=skip,op:7=get"}, "FAIL", "1 line that"},
		"numbers in CSV":          {sheet + "0,x,a,7,8,late\nlate\n", Options{Map: "late=skip,op:0=get"}, "FAIL", "1 line that"},
		"an unknown function":     {inTurn("put a", "put b", "get b", "lookup "+late) + note, Options{Map: "late=skip"}, "REFUSED", "op:lookup=MEANING"},
		"a field in its own line": {indented + note, Options{Map: "late=skip"}, "FAIL", "1 line that"},
	})
}

func TestAHistoryWhoseReadsAreAllSetAsideIsUnknown(t *testing.T) {
	const cas = `cas b "expected":"a","swapped":true,"fine":true`
	stale := inTurn(`put a "fine":true`, cas, `get a "fine":false`)
	ask(t, map[string]question{
		"by a rule":     {stale, Options{Map: "fine=ok"}, "UNKNOWN", "the history has 1 read, but each"},
		"with replies":  {inTurn(`put a "prev":""`, `put b "prev":"a"`, `get a "error":"EOF"`), Options{}, "UNKNOWN", "the history has 1 read, but each"},
		"in events":     {history("0|write|1|ok|1", "0|cas|[1 2]|ok|[1 2]", "0|read|nil|info|nil"), Options{}, "UNKNOWN", "the history has 1 read, but each"},
		"without reads": {inTurn("put a", cas), Options{Map: "fine=ignore"}, "PASS", ""},
		"one counts":    {inTurn("put a", cas, `get a "error":"EOF"`, "get b"), Options{Map: "fine=ignore"}, "PASS", ""},
	})
}

// printed returns each option of a refusal that is whole, and so could be pasted.
func printed(says string) (all []Options) {
	hasGap := regexp.MustCompile(`MEANING|FIELD|FUNCTION|TEXT`).MatchString
	for _, option := range regexp.MustCompile(offered+`|--ignore ([\w,-]+)`).FindAllStringSubmatch(says, -1) {
		if !hasGap(option[0]) {
			all = append(all, Options{Map: option[1] + option[2], Ignore: option[3]})
		}
	}
	return all
}

// withFlag returns a form whose replies have a flag that the reader does not know.
func withFlag(name string, flag func(request, response) bool, ofCas func(response) object) form {
	return form{"get put cas", func(in request, out response) object {
		record := flat(in, out, map[string]object{"get": {"value": out.previous, "status": "ok"}, "put": {"status": "ok"}, "cas": ofCas(out)})
		record[name] = flag(in, out)
		return record
	}}
}

func onlyOK(response) object { return object{"status": "ok"} }

func withSwapped(out response) object { return object{"swapped": out.isDone} }

// refusedForms are forms that the reader refuses, with the rules that open them.
var refusedForms = map[string]form{
	"applied=swapped": withFlag("applied", func(in request, out response) bool {
		return in.f == "cas" && out.isDone || in.f == "put" && !out.isLost
	}, onlyOK),
	"acked=ok":        withFlag("acked", func(_ request, out response) bool { return !out.isLost }, withSwapped),
	"InDoubt=unknown": withFlag("InDoubt", func(_ request, out response) bool { return out.isLost }, withSwapped),
	"won=swapped":     withFlag("won", func(in request, out response) bool { return in.f == "cas" && out.isDone }, onlyOK),
	"cached=ignore":   withFlag("cached", func(in request, _ response) bool { return in.f == "get" && in.key == "x" }, withSwapped),
	"op:store=put": {"get put", func(in request, out response) object {
		record := flat(in, out, map[string]object{"get": {"value": out.previous}})
		maps.Copy(record, object{"op": strings.Replace(in.f, "put", "store", 1), "value": strings.TrimPrefix(record["value"].(string), "v")})
		return record
	}},
	"op:lookup=get": {"get put", func(in request, out response) object {
		record := flat(in, out, map[string]object{"get": {"value": out.previous}})
		record["op"] = strings.Replace(in.f, "get", "lookup", 1)
		return record
	}},
}

func TestNoOptionOfARefusalGivesTheOppositeOfPorcupinesVerdict(t *testing.T) {
	opposite := map[string]string{"PASS": "FAIL", "FAIL": "PASS"}
	for rules, f := range refusedForms {
		t.Run(rules, func(t *testing.T) {
			seeds := either[uint64](testing.Short(), 6, 200)
			tally := map[string]int{}
			for seed := range seeds {
				r := rand.New(rand.NewPCG(seed, 3))
				ops := f.generate(r)
				if seed%3 > 0 {
					f.falsify(r, ops)
				}
				text := f.write(r, ops)
				want := either(f.allows(ops), "PASS", "FAIL")
				tally[want]++

				verdict, says := answer(t, text, Options{})
				if verdict != "REFUSED" {
					t.Fatalf("seed %d: the answer is %s, want a refusal: %s", seed, verdict, says)
				}
				tally["printed options"] += len(printed(says))
				for _, o := range append(printed(says), Options{Map: rules}) {
					verdict, says := answer(t, text, o)
					tally[want+" as "+verdict]++
					if verdict == opposite[want] || verdict == "REFUSED" {
						t.Errorf("seed %d: porcupine says %s, but with %s the answer is %s: %s\n%s", seed, want, o.Map+o.Ignore, verdict, says, text)
					}
				}
			}

			t.Log(tally)
			if tally["PASS as PASS"] == 0 || tally["FAIL as FAIL"] == 0 || rules == "applied=swapped" && tally["printed options"] == 0 {
				t.Errorf("the answers are %v, want some of each kind", tally)
			}
		})
	}
}

func TestARefusalNamesAWholeOptionOnlyIfTheHistoryBearsItOut(t *testing.T) {
	const refusedCas = `cas q "expected":"z","status":"ok","applied":false`
	for text, want := range map[string]string{
		inTurn("incr 1", "get 1", "incr 1", "get 2"):                                         "op:incr=add",
		inTurn("incr 1", "get 1", "incr 1", "get 1"):                                         "",
		inTurn("store 1", "store 2", "get 3"):                                                "",
		inTurn("store 1", "store 1", "get 2"):                                                "",
		inTurn("incr 1", "incr 2", "get 3"):                                                  "",
		inTurn("store 1", "store 0", "get 1"):                                                "",
		inTurn("add 2", "add 3", "reset 0", "get 5"):                                         "",
		inTurn(`put a "applied":true`, refusedCas, "get a"):                                  "applied=swapped",
		inTurn(`put a "applied":true`, refusedCas, "get q"):                                  "",
		inTurn(`put a "applied":true`, refusedCas, `put b "applied":false`, "get b"):         "",
		inTurn("put a", strings.Replace(refusedCas, "applied", "on_the_leader", 1), "get a"): "",
	} {
		verdict, says := answer(t, text, Options{})
		got := ""
		for _, o := range printed(says) {
			got += o.Map + o.Ignore
		}
		if verdict != "REFUSED" || got != want {
			t.Errorf("%s: the answer is %s with the options %q, want a refusal with %q", text, verdict, got, want)
		}
	}
}
