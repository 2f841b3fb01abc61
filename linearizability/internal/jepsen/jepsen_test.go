package jepsen

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/history/advice"
	"raftlab/internal/testenv"
)

func TestValuesOfEDNAndJSONAreReadWithoutLoss(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{`{:type :invoke :f :x :value "a\n\"\u00e9\ud83d\ude00\\"}`, "a\n\"é😀\\"},
		{`{"type":"invoke","f":"x","value":"a\n\"\u00e9\ud83d\ude00\\\/"}`, "a\n\"é😀\\/"},
		{`{:type :invoke, :f :x, :value #{3 1 #_4 2}}`, "#{1 2 3}"},
		{`{:type :invoke, :f :x, :value {:b 1 :a [nil true \a 5N -1.5e3]}}`, `{:a [nil true \a 5 -1500] :b 1}`},
		{`{"type":"invoke","f":"x","value":{"b":1,"a":[null,true,"c d",5]}}`, `{"a" [nil true "c d" 5] "b" 1}`},
		{`#jepsen.history.Op{:type :invoke, :f :x, :value #inst "2020"}`, "2020"},
		{"0\t:invoke\t:x\t[:a \"b c\"]", `[:a "b c"]`},
	} {
		h, err := expandedText(c.text)
		if err != nil || len(h.Events) != 1 || Text(h.Events[0].Value()) != c.want {
			t.Errorf("Read(%s) returned %+v and the error %v, want the value %s", c.text, h.Events, err, c.want)
		}
	}
}

func TestAHistoryMayBeAFieldOfAnObject(t *testing.T) {
	for _, text := range []string{
		`{"name": "a", "history": [{"type": "invoke", "f": "read", "process": 0},` + "\n" + `{"type": "ok", "f": "read", "process": 0, "value": 5}], "valid": [true]}`,
		"{:history [{:type :invoke :f :read :process 0}\n #_ 7 {:type :ok :f :read :process 0 :value 5}] :valid? {}}",
	} {
		h, err := expandedText(text)
		if err != nil || len(h.Calls) != 1 || h.Calls[0].Line != 1 || h.Calls[0].Done.Line != 2 || Text(h.Calls[0].Done.Value()) != "5" {
			t.Errorf("Read returned %+v and the error %v, want a read of 5 for\n%s", h.Calls, err, text)
		}
	}
}

func TestATimeWithAFractionIsInSeconds(t *testing.T) {
	h, err := expandedText(`{"type": "invoke", "f": "read", "time": 1797957300.25} {"type": "ok", "f": "read", "time": 1797957301}`)
	if err != nil || len(h.Events) != 2 || h.Events[1].Time-h.Events[0].Time != 750*time.Millisecond {
		t.Errorf("Read returned %+v and the error %v, want events that are 750ms apart", h.Events, err)
	}
}

func TestACallFindsItsCompletionWithoutProcesses(t *testing.T) {
	h, err := expandedText(`{:type :invoke :f :read} {:type :invoke :f :write :value 1} {:type :invoke :f :write :value 2}
		{:type :ok :f :write :value 2} {:type :ok :f :read :value 2} {:type :info :f :write :value 1}`)
	if err != nil || len(h.Calls) != 3 || h.Calls[0].Outcome() != OK || h.Calls[1].Outcome() != Info || h.Calls[2].Outcome() != OK {
		t.Errorf("Read returned %+v and the error %v, want the outcomes ok, info and ok", h.Calls, err)
	}
}

func TestABrokenHistoryIsRefusedWithItsLineAndCause(t *testing.T) {
	testenv.Long(t)
	const call, done = "{:process 0, :type :invoke, :f :read}\n", "{:process 0, :type :ok, :f :read, :value 1}\n"
	for text, want := range map[string]string{
		"":                                 "no operation",
		"hello":                            "no operation",
		"```edn\n" + call + "```\n":        "inside Markdown",
		call + "[1 2}":                     "line 2: 1 is not an operation",
		call + "{:process 1, :type [}":     "line 2: } closes a bracket that needs ]",
		call + "{:process 0, :type :done}": "line 2: the line has no fields call and return, so it is an event, but its type done is not known",
		call + call:                        "line 2: process 0 calls read before its previous call has returned",
		call + strings.Replace(done, ":read", ":write", 1):      "line 2: process 0 called read, but write returns",
		"0\t:invoke\t:read\tnil\n0\t:oops\t:read\t1\n":          "is not an operation such as 0 :invoke :read nil",
		call + "{:type :ok :f :read}":                           "line 2: the operation has no :process, although others have one",
		done:                                                    "line 1: no operation has the type :invoke",
		`{"name": "a",` + "\n" + `"history": [{"type": "ko"}]}`: "line 2: the line has no fields call and return, so it is an event, but its type ko is not known",
		"{:process 0 :type :ok :value}":                         "after the field value without a value",
		"{:type :invoke :value {1 2 3}}":                        "the map {1 2 3} has a key without a value",
		`[{"type": "invoke", "process": NaN}]`:                  `"NaN" is not JSON`,
		`[{"type": "invoke", "index": 1.5}]`:                    "the field index is 1.5, but must be a whole number",
		`[{"type": invoke}]`:                                    `"invoke" is not JSON: text needs double quotes`,
		strings.Repeat("[", 5_000_000):                          "no operation",
		"{:value " + strings.Repeat("[", 5_000_000):             "nested deeper than 100 levels",
		"{:type :invoke :f :read} {:type :invoke :f :read} {:type :ok :f :read :value 1}":                    "no :process that tells which one returns",
		"{:process 0 :type :invoke :f :read :time 9000000000} {:process 0 :type :ok :f :read :time 1000000}": "the time goes back from 9000000000 to 1000000",
		"{:process 0 :type :invoke :f :read :index 0} {:process 1 :type :invoke :f :read :index 0}":          "line 1 has the same :index 0",
		call + done + done: "line 3: the read of process 0 returns without a call",
		done + call:        "line 1: the read of process 0 returns without a call; its line with :invoke is missing, or comes later because the file is in reverse order",
		"[" + call + done + "][" + call + done + "]":                                                                                            "line 3: a second list of operations begins, as in joined files, and no :time or :index shows which came first",
		strings.Repeat(call+done, 5) + strings.ReplaceAll(strings.Repeat(call+done, 5), "ess 0", "ess 1"):                                       "line 11: the operations of process 1 come after all those of process 0, as in joined files",
		strings.ReplaceAll(strings.Repeat(call+done, 5)+strings.ReplaceAll(strings.Repeat(call+done, 5), "ess 0", "ess 1"), "}", ", :time -1}"): "line 11: the operations of process 1",
	} {
		if _, err := expandedText(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Read(%.80q) returned the error %v, want one with %q", text, err, want)
		}
	}
}

func TestReadingKeepsLongValuesOnlyAsText(t *testing.T) {
	text := strings.Repeat("{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value ["+strings.Repeat("12345 ", 5000)+"]}\n", 100)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, err := expandedText(text); err != nil {
		t.Fatal(err)
	}
	if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > uint64(len(text)/2) {
		t.Errorf("Read took %d bytes for a text of %d bytes, want at most half of it", after.TotalAlloc-before.TotalAlloc, len(text))
	}
}

// Without times, the operations of one client can all come after those of the other one because they did, or because an unknown outcome
// ended the first process.
func TestAHistoryWithoutTimesIsReadIfItsOrderIsCredible(t *testing.T) {
	ops := func(process string, calls int, end string) string {
		text := strings.Repeat("{:process P, :type :invoke, :f :read}\n{:process P, :type :ok, :f :read, :value 1}\n", calls-1)
		return strings.ReplaceAll(text+"{:process P, :type :invoke, :f :read}\n{:process P, :type :"+end+", :f :read, :value 1}\n", "P", process)
	}
	for _, text := range []string{
		ops("0", 4, "ok") + ops("1", 9, "ok"),
		ops("0", 9, "info") + ops("1", 9, "ok"),
		strings.ReplaceAll(ops("0", 9, "ok"), "}", ", :time 5.0}"),
		ops("0", 9, "ok") + ops("1", 9, "ok") + ops("0", 1, "ok"),
		"[" + ops("0", 4, "ok") + "]\n; the end",
	} {
		if _, err := expandedText(text); err != nil {
			t.Errorf("Read returned the error %v for\n%s", err, text)
		}
	}
}

func TestTheMostExactFileOfAStoreDirectoryIsRead(t *testing.T) {
	store := t.TempDir()
	test := filepath.Join(store, "20250623T130952")
	if err := errors.Join(os.Mkdir(test, 0o755), os.Symlink("20250623T130952", filepath.Join(store, "latest"))); err != nil {
		t.Fatal(err)
	}
	if _, err := expandedFile(store); !errors.Is(err, ErrNoHistory) {
		t.Errorf("for a directory without a history, ReadFile returned %v, want ErrNoHistory", err)
	}
	for _, file := range []struct{ name, text string }{ // the least exact first
		{"jepsen.log", "INFO  jepsen.util - 0\t:invoke\t:read\tnil\n"},
		{"history.txt", "0\t:invoke\t:read\tnil\n"},
		{"history.edn", "{:process 0, :type :invoke, :f :read, :time 5}\n"},
	} {
		if err := os.WriteFile(filepath.Join(test, file.name), []byte(file.text), 0o644); err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{store, test} {
			if h, err := expandedFile(dir); err != nil || len(h.Calls) != 1 || filepath.Base(h.File) != file.name {
				t.Errorf("ReadFile read %q with %d calls and the error %v, want %s", h.File, len(h.Calls), err, file.name)
			}
		}
	}
}

func TestTheTablesOfMeaningsAreThoseOfTheReader(t *testing.T) {
	for _, c := range []struct {
		table advice.Meanings
		known []string
	}{
		{advice.Fields, roleWords[1:]},
		{advice.EventFields, append(slices.Collect(maps.Keys(eventFields)), "ignore")},
		{advice.Outcomes, outcomeWords[:]},
	} {
		listed := slices.Sorted(slices.Values(c.table.Words()))
		if !slices.Equal(listed, slices.Sorted(slices.Values(c.known))) {
			t.Errorf("the table has %v, but the reader knows %v", listed, c.known)
		}
	}
}

func expandedText(text string) (History, error) {
	h, err := Scan(text)
	return h.Expanded(), err
}

func expandedFile(path string) (History, error) {
	h, err := ScanFile(path)
	return h.Expanded(), err
}
