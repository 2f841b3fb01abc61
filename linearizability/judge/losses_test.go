package judge

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"
)

func inUTF16(text string) string {
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
	return string(wide)
}

func TestNoLineOfALogVanishes(t *testing.T) {
	log := strings.Repeat(logged("0", "write", "1")+logged("0", "read", "1"), 10) + logged("0", "write", "2")
	txt := strings.ReplaceAll(log, "INFO jepsen.util - ", "")
	const stale = "1\t:invoke\t:read\tnil\n1\t:ok\t:read\t1\n"
	const named = "main :invoke :read nil\nmain :ok :read 1\n"
	const failed = "1\t:invoke\t:read\tnil\n1\t:fail\t:read\tnil\tERROR: conflict"
	ask(t, map[string]question{
		"UTF-16 after UTF-8":        {txt + inUTF16(stale), Options{}, "REFUSED", "line 43 has a zero byte"},
		"UTF-8 after UTF-16":        {inUTF16("\ufeff"+txt) + stale, Options{}, "REFUSED", "line 43"},
		"the same in a log":         {inUTF16("\ufeff"+log) + stale, Options{}, "UNKNOWN", "line 43 is cut off"},
		"a name and spaces":         {txt + named, Options{}, "FAIL", ""},
		"the same with a prefix":    {log + strings.ReplaceAll(named, "main", "INFO jepsen.util - main"), Options{}, "FAIL", ""},
		"no colons":                 {txt + strings.ReplaceAll(named, ":", ""), Options{}, "REFUSED", "line 43: main invoke read nil is not an operation"},
		"no colons, after an error": {txt + failed + "\n" + strings.ReplaceAll(named, ":", ""), Options{}, "REFUSED", "line 45: "},
		"before the first event":    {"1 read 7\n" + txt, Options{}, "REFUSED", "line 1: "},
		"EDN":                       {txt + history("1|read|nil|ok|1"), Options{}, "REFUSED", "line 43: "},
		"capitals in a log":         {log + "INFO jepsen.util - 1 :INVOKE :read nil\n", Options{}, "REFUSED", "line 43: "},
		"lost line ends":            {txt + failed + strings.Replace(stale, "\n", "\r", 1), Options{}, "REFUSED", "a second event"},
		"a value of two words":      {txt + "0 :invoke :write a b\n", Options{}, "REFUSED", "the value a is followed by b"},
		"a cut type":                {log + "INFO jepsen.util - 1\t:inv", Options{}, "UNKNOWN", "line 43 is cut off"},
		"an error of two lines":     {txt + failed + "\n  Hint: try again\n", Options{}, "PASS", "1 line without an operation, the first in line 45"},
		"messages":                  {"INFO a - b\n\n" + log + "{:type :ok :f :read}\n", Options{}, "PASS", "2 lines without an operation, the first in line 1"},
		"a skipped note":            {txt + "the end\n", Options{Map: "end=skip"}, "PASS", "1 line that --map skips"},
	})
}

func TestNoLineOfAnotherFormatVanishes(t *testing.T) {
	edn := history("0|write|1|ok|1", "1|read|nil|ok|1", "0|write|2|ok|2")
	stale := history("1|read|nil|ok|1")
	const own = `{"type":"history","version":3}` + "\n"
	json := sequential("json", "put|1|1", "get|1|1")
	ask(t, map[string]question{
		"two events in one map":     {edn + strings.Replace(stale, "}\n{", ", ", 1), Options{}, "REFUSED", "occurs twice"},
		"a comment that ends in CR": {edn + "; more\r" + strings.ReplaceAll(stale, "\n", "\r"), Options{}, "FAIL", ""},
		"events in comments":        {edn + "\n; {:type :ok}\n#_{:type :ok}\n", Options{}, "PASS", "2 lines without an operation, the first in line 8"},
		"tagged events after JSON":  {json + strings.ReplaceAll(stale, "{", "#jepsen.history.Op{"), Options{}, "REFUSED", "line 3"},
		"a title and a comment":     {"Test 7\n" + sequential("csv", "put|x|1", "get|x|1") + "# end\n", Options{}, "PASS", "2 lines without an operation"},
		"a record in a comment":     {own + `# {"type":"invoke"}` + "\n", Options{}, "REFUSED", "line 2: the comment may hide a record"},
	})
}

// sequential returns a record in CSV or JSON for each "function|key|value", one after the other in time.
func sequential(format string, operations ...string) string {
	text, row := "", `{"client":0,"op":"%s","key":%s,"value":%s,"call":%d,"return":%d}`
	if format == "csv" {
		text, row = "client,op,key,value,call,return\n", "0,%s,%s,%s,%d,%d"
	}
	for i, op := range operations {
		parts := strings.Split(op, "|")
		text += fmt.Sprintf(row+"\n", parts[0], parts[1], parts[2], 10*i+1, 10*i+2)
	}
	return text
}

func TestTwoKeysOrValuesNeverBecomeOne(t *testing.T) {
	twins := map[string][][2]string{
		"csv": {{"1.1", "1.10"}, {"1", "1.0"}, {"1e3", "1000"}, {"007", "7"}, {"true", "TRUE"}, {"NA", "none"}, {"a", "a "}, {" a", "a"}, {`"""a"""`, "a"},
			{":a", "a"}, {":", "::"}},
		"json": {{"1.1", "1.10"}, {"4", `"4"`}, {"1e3", `"1000"`}, {"1e-7", `"1e-7"`}, {"[1,2,3]", `"[1 2 3]"`}, {`"\ud800"`, `"\udc01"`}, {"true", `"true"`},
			{"9007199254740992", "9007199254740993"}},
		"edn": {{"1.1", "1.10"}, {"1", "1.0M"}, {":a", `":a"`}, {"a", `"a"`}, {":a", `"a"`}, {`\a`, `"\\a"`}, {"#{1}", `"#{1}"`},
			{"#a 1", "#b 1"}, {`#uuid "a"`, `"a"`}, {"#a{:x 1}", "#b{:x 1}"}, {"#:a{:x 1}", "{:x 1}"}, {"#a #b 1", "#a #c 1"}, {"##Inf", "Inf"}},
	}
	twins["txn"] = append(twins["edn"], [2]string{"nil", `"nil"`})

	// file puts two values, and then gets the result from the first key.
	file := func(format string, keys, values [2]string, result string) string {
		switch format {
		case "edn":
			event := func(f, key, given, got string) string { return "0|" + f + "|" + given + ", :key " + key + "|ok|" + got }
			return history(event("write", keys[0], values[0], values[0]), event("write", keys[1], values[1], values[1]), event("read", keys[0], "nil", result))
		case "txn":
			write := func(i int) string { return fmt.Sprintf("0|txn|[[:w %s %s]]|ok|[[:w %[1]s %[2]s]]", keys[i], values[i]) }
			return history(write(0), write(1), fmt.Sprintf("0|txn|[[:r %s nil]]|ok|[[:r %[1]s %s]]", keys[0], result))
		}
		return sequential(format, "put|"+keys[0]+"|"+values[0], "put|"+keys[1]+"|"+values[1], "get|"+keys[0]+"|"+result)
	}
	for format, pairs := range twins {
		for _, pair := range pairs {
			for text, wrong := range map[string]string{
				file(format, pair, [2]string{"21", "22"}, "21"):  "FAIL",
				file(format, pair, [2]string{"21", "22"}, "22"):  "PASS",
				file(format, [2]string{"8", "8"}, pair, pair[0]): "PASS",
				file(format, [2]string{"8", "8"}, pair, pair[1]): "FAIL",
			} {
				if verdict, says := answer(t, text, Options{}); verdict == wrong {
					t.Errorf("the verdict is %s with %q for\n%s", verdict, says, text)
				}
			}
		}
	}
}

func TestAVerdictThatRestsOnTwoSpellingsNamesThem(t *testing.T) {
	keys := sequential("csv", "put|1.1|a", "put|1.10|b", "get|1.1|a")
	const own = `{"type":"history","version":3}` + "\n" + `{"type":"invoke","id":1,"process":0,"client":0,"kind":"put","key":"k","value":"%s","call_ns":1}` + "\n"
	ask(t, map[string]question{
		"numbers":             {keys, Options{}, "UNKNOWN", "1.10 in line 3 and 1.1 in line 2 count as one"},
		"two ids":             {history("0|generate|nil|ok|1.1", "0|generate|nil|ok|1.10"), Options{}, "UNKNOWN", "PASS with --assume exact-numbers"},
		"exact":               {keys, Options{Assume: "exact-numbers"}, "PASS", ""},
		"words for null":      {sequential("csv", "put|NA|a", "put|none|b", "get|NA|a"), Options{}, "PASS", ""},
		"a written null":      {sequential("csv", "put|x|a", "get|x|a", "put|x|none", "get|x|"), Options{}, "REFUSED", `line 5: the cell "" would count as "none" in line 4`},
		"one word for null":   {sequential("csv", "put|x|a", "get|x|a", "put|x|null", "get|x|null"), Options{}, "PASS", ""},
		"a colon":             {sequential("csv", "put|x|a", "get|x|a", "put|x|:", "get|x|"), Options{}, "FAIL", ""},
		"half of a character": {fmt.Sprintf(own, `\ud83d\ude00\\ud800\udc01`), Options{}, "REFUSED", `line 2: \udc01 is half of a character`},
		"an empty part of the key": {"client,op,bucket,key,value,call,return\n0,put,a,,1,1,2\n0,put,,a,2,3,4\n0,get,a,,1,5,6\n",
			Options{Map: "bucket=key"}, "PASS", ""},
	})
}

// event returns a call and its completion in JSON.
func event(f, key, given, got string) string {
	const line = `{"process":0,"type":"%s","f":"%s",%s,"value":%s}` + "\n"
	return fmt.Sprintf(line, "invoke", f, key, given) + fmt.Sprintf(line, "ok", f, key, got)
}

func TestSpellingsThatTheReaderDropsDecideNoVerdict(t *testing.T) {
	padded := func(operations ...string) string {
		return strings.ReplaceAll(sequential("csv", operations...), ",", ", ")
	}
	const begun = `{"type":"history","version":3}` + "\n" + `{"type":"invoke","id":1,"process":0,"client":0,"kind":"get","key":"k",%s"call_ns":1}` + "\n"
	parts := event("write", `"bucket":"a"`, "1", "1") + event("write", `"key":"a"`, "2", "2") + event("write", `"bucket":"a","key":"a"`, "3", "3")
	lostEmpty := sequential("json", `put|1|"a"`, `get|1|"a"`, `put|1|""`, "get|1|null")
	ask(t, map[string]question{
		"two tags":             {history("0|write|#a 1|ok|#a 1", "0|read|nil|ok|#b 1"), Options{}, "UNKNOWN", "#a 1 in line 1 and #b 1 in line 4"},
		"two tags, exactly":    {history("0|write|#a 1|ok|#a 1", "0|read|nil|ok|#b 1"), Options{Assume: "exact-numbers"}, "FAIL", ""},
		"one tag":              {history("0|write|#a 1|ok|#a 1", "0|read|nil|ok|#a 1"), Options{}, "PASS", ""},
		"quoted spaces":        {padded(`put|"a "|1`, `put|a|2`, `get|"a "|1`), Options{}, "PASS", ""},
		"a quoted result":      {padded(`put|x|a`, `get|x|"a "`), Options{}, "FAIL", ""},
		"quoted appends":       {padded(`append|x|"a "`, `append|x|b`, `get|x|"a b"`), Options{}, "PASS", ""},
		"a space in a result":  {sequential("csv", "put|x|a", "get|x|a "), Options{}, "REFUSED", `"a "`},
		"a lost space":         {sequential("csv", "put|x|a ", "get|x|a"), Options{}, "REFUSED", `"a "`},
		"an appended null":     {sequential("csv", "append|x|a", "append|x|nan", "get|x|a"), Options{}, "REFUSED", `line 3: the text "nan"`},
		"parts of a key":       {parts + event("read", `"bucket":"a"`, "null", "1"), Options{Map: "bucket=key"}, "PASS", ""},
		"another part":         {parts + event("read", `"bucket":"a"`, "null", "2"), Options{Map: "bucket=key"}, "FAIL", ""},
		"an event's key twice": {event("write", `"key":"a","key":"b"`, "1", "1"), Options{}, "REFUSED", "key occurs twice"},
		"a field twice":        {fmt.Sprintf(begun, `"key":"l",`), Options{}, "REFUSED", "line 2: the field key occurs twice"},
		"in capitals":          {fmt.Sprintf(begun, `"KEY":"l",`), Options{}, "REFUSED", "line 2: the field KEY occurs twice"},
		"a lost empty value":   {lostEmpty, Options{}, "UNKNOWN", `"" in line 3 and the absent key in line 4`},
		"the same, exactly":    {lostEmpty, Options{Assume: "exact-numbers"}, "FAIL", ""},
		"a kept empty value":   {sequential("json", "get|1|null", `put|1|"a"`, `put|1|""`, `get|1|""`), Options{}, "PASS", ""},
		"empty for absent":     {sequential("json", `get|1|""`, `put|1|"a"`, `put|1|""`, `get|1|""`), Options{}, "PASS", ""},
		"no key and the key x": {history("0|write|1, :key x|ok|1", "0|write|2|ok|2", "0|read|nil, :key x|ok|2"), Options{}, "REFUSED", ""},
	})
}

func TestASecondListOfOperationsInAWrapperIsRefused(t *testing.T) {
	lines := strings.SplitAfter(sequential("json", "put|1|1", "get|1|1", "get|1|2"), "\n")
	wrapper := func(field, value string) string {
		return fmt.Sprintf(`{"history":[%s],"%s":%s}`, lines[0]+lines[1], field, value)
	}
	stale := "[" + lines[2] + "]"
	events := "{:history [" + history("0|write|1|ok|1", "1|read|nil|ok|1") + "] :more [" + history("1|read|nil|ok|2") + "]}"
	ask(t, map[string]question{
		"a known name":  {wrapper("ops", stale), Options{}, "REFUSED", "line 3: the fields history and ops both have a list of operations"},
		"another name":  {wrapper("final", stale), Options{}, "REFUSED", "--map final=ignore"},
		"the same name": {wrapper("history", stale), Options{}, "REFUSED", "both have a list"},
		"a wrapper":     {wrapper("more", `{"ops":`+stale+"}"), Options{}, "REFUSED", "both have a list"},
		"events":        {events, Options{}, "REFUSED", "history and more"},
		"ignored":       {wrapper("ops", stale), Options{Map: "ops=ignore"}, "PASS", "does not cover ops"},
		"faults":        {wrapper("events", `[{"type":"partition","start":1,"end":2}]`), Options{}, "PASS", ""},
	})
}

func TestTwoLayoutsOfAListInCSVAreRefused(t *testing.T) {
	ask(t, map[string]question{
		"keys":     {sequential("csv", `put|"[1,2]"|a`, `put|"[1, 2]"|b`, `get|"[1,2]"|b`), Options{}, "REFUSED", `line 3: the cell "[1, 2]" would count as "[1,2]"`},
		"a result": {sequential("csv", `put|x|"[1,2]"`, `get|x|"[1, 2]"`), Options{}, "PASS", ""},
	})
}

func TestQuotesAroundANumberCountInTheKeyOfAMapOfEDN(t *testing.T) {
	text := history(`0|write|{"1" 2}|ok|{"1" 2}`, "0|read|nil|ok|{1 2}")
	ask(t, map[string]question{
		"by default": {text, Options{}, "UNKNOWN", "with and without quotes"},
		"exactly":    {text, Options{Assume: "exact-numbers"}, "FAIL", ""},
	})
}

func TestARecordWithTwoValuesOfAFieldIsRefused(t *testing.T) {
	ask(t, map[string]question{
		"null last":  {sequential("json", "put|1|1", `get|1|1,"value":null`), Options{}, "REFUSED", "line 2: the field value occurs twice, with 1 and null"},
		"null first": {sequential("json", "put|1|1", `get|1|null,"Value":1`), Options{}, "REFUSED", "line 2: the field Value occurs twice"},
	})
}

func TestAWordForNullThatAppendsCanHaveMadeIsRefused(t *testing.T) {
	ask(t, map[string]question{
		"made":     {sequential("csv", "append|x|n", "append|x|a", "get|x|na"), Options{}, "REFUSED", `line 4: the result "na"`},
		"not made": {sequential("csv", "get|x|null", "append|x|n", "append|x|b", "get|x|nb"), Options{}, "PASS", ""},
	})
}

func TestTwinsAndARespelledResultGiveNoFail(t *testing.T) {
	file := func(result string) string { return sequential("json", "put|1.1|5", "put|1.10|6", "get|1.1|"+result) }
	ask(t, map[string]question{
		"a point":       {file("5.0"), Options{}, "UNKNOWN", "the result 5.0 in line 3"},
		"quotes":        {file(`"5"`), Options{}, "UNKNOWN", `the result "5" in line 3`},
		"exactly":       {file("5.0"), Options{Assume: "exact-numbers"}, "FAIL", ""},
		"never written": {file("7"), Options{}, "FAIL", ""},
	})
}
