package linearizability

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	head    = `{"type":"history","version":1,"started":"2026-11-23T12:00:00Z","seed":7}`
	callPut = `{"type":"invoke","id":1,"process":0,"client":0,"node":"n1","kind":"put","key":"k","value":"v","call_ns":10}`
	donePut = `{"type":"return","id":1,"process":0,"return_ns":20,"outcome":"ok"}`
)

func TestReadNamesTheLineOfAnError(t *testing.T) {
	for _, c := range []struct {
		name, want string
		lines      []string
	}{
		{"empty file", "the file is empty", nil},
		{"no header", "line 1: type \"invoke\"", []string{callPut}},
		{"second header", "line 2: type \"history\"", []string{head, head}},
		{"later version", "line 1: the history has format version 4", []string{strings.Replace(head, `"version":1`, `"version":4,"new":1`, 1)}},
		{"unknown type", "line 2: type \"fault\"", []string{head, `{"type":"fault"}`}},
		{"invalid JSON in the middle", "line 2: not a JSON record", []string{head, `{"type":"inv`, donePut}},
		{"invalid JSON on a complete last line", "line 2: not a JSON record", []string{head, `{"type":"inv`}},
		{"two JSON values on one line", "line 3: not a JSON record", []string{head, callPut, donePut + donePut}},
		{"misspelt field", `line 2: not a record of this format: json: unknown field "vaule"`, []string{head, strings.Replace(callPut, "value", "vaule", 1)}},
		{"duplicate id", "line 3: operation 1 is called a second time", []string{head, callPut, callPut}},
		{"return without call", "line 2: operation 1 returns but was never called", []string{head, donePut}},
		{"second return", "line 4: operation 1 returns a second time", []string{head, callPut, donePut, donePut}},
		{"return of another process", "line 3: operation 1 was called by process 0 and returns to process 4", []string{head, callPut, strings.Replace(donePut, `"process":0`, `"process":4`, 1)}},
		{"decreasing time", "line 3: time goes backwards, from 10 to 9 ns", []string{head, callPut, strings.Replace(donePut, "20", "9", 1)}},
		{"no time", "line 2: the time is 0 ns, but must be above 0", []string{head, strings.Replace(callPut, `,"call_ns":10`, "", 1)}},
		{"no outcome", `line 3: operation 1: the outcome is "", but must be`, []string{head, callPut, strings.Replace(donePut, `,"outcome":"ok"`, "", 1)}},
		{"no kind", "line 2: the kind is empty", []string{head, strings.Replace(callPut, `"put"`, `""`, 1)}},
		{"no id", "line 2: id 0 is not positive", []string{head, strings.Replace(callPut, `"id":1`, `"id":0`, 1)}},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := strings.Join(c.lines, "\n")
			if len(c.lines) > 0 {
				text += "\n"
			}
			_, err := Read(strings.NewReader(text))
			if !errors.Is(err, ErrHistory) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("Read returned the error %v\nwant %q", err, c.want)
			}
		})
	}
}

func TestReadRefusesALineThatIsTooLong(t *testing.T) {
	long := strings.Replace(callPut, `"v"`, `"`+strings.Repeat("v", lineBytesMax)+`"`, 1)
	if _, err := Read(strings.NewReader(head + "\n" + long)); !errors.Is(err, ErrHistory) || !strings.Contains(err.Error(), "line 2: longer than") {
		t.Errorf("Read returned %.200v; want an error about the length of line 2", err)
	}
}

func TestReadReturnsAnErrorForAMissingFile(t *testing.T) {
	if _, err := ReadAny(filepath.Join(t.TempDir(), "none")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("ReadAny returned the error %v, want %v", err, os.ErrNotExist)
	}
}

// For any input, Read must return an error or a history. Neither Read nor Check may panic.
func FuzzRead(f *testing.F) {
	files, err := filepath.Glob("testdata/*.jsonl")
	if err != nil {
		f.Fatal(err)
	}
	for _, path := range files {
		b, err := os.ReadFile(path)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Add([]byte(head + "\n" + callPut + "\n" + donePut + "\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := Read(bytes.NewReader(b))
		if err != nil {
			if !errors.Is(err, ErrHistory) {
				t.Fatalf("the error does not wrap ErrHistory: %v", err)
			}
			return
		}
		for _, op := range h.Operations {
			if op.Outcome == "" {
				t.Fatalf("operation %d has no outcome", op.ID)
			}
		}
		if len(h.Operations) < 30 {
			Check(t.Context(), h.Operations, Options{KeyTimeout: 50 * time.Millisecond, MemoryBytes: 32 << 20})
		}
	})
}

func TestARecordedFileMayEndInTheMiddleOfACharacter(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history.jsonl")
	text := head + "\n" + callPut + "\n" + `{"type":"return","id":1,"error":"caf` + "\xc3"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if h, err := ReadAny(path); err != nil || len(h.Operations) != 1 || h.Torn == "" {
		t.Errorf("ReadAny returned %+v and the error %v, want one operation and a cut line", h, err)
	}
}

func TestAnOlderHistoryGetsItsMarksFromItsErrors(t *testing.T) {
	for result, want := range map[string]Marks{
		`"error":"provoked by the client: timeout"`:             {Provoked: true},
		`"error":"the client knows all nodes: timeout"`:         {AnyNode: true},
		`"error":"no complete reply: EOF"`:                      {NoReply: true},
		`"error":"503: {\"error\":\"transferring\"}"`:           {Handover: true},
		`"error":"timeout"`:                                     {},
		`"error":"no complete reply","marks":{"provoked":true}`: {Provoked: true},
	} {
		h, err := Read(strings.NewReader(`{"type":"history","version":3}
{"type":"invoke","id":1,"kind":"get","key":"k","call_ns":1}
{"type":"return","id":1,"return_ns":2,"outcome":"failed",` + result + "}\n"))
		if err != nil || h.Operations[0].Marks != want {
			t.Errorf("%s: got %+v (%v), want %+v", result, h.Operations, err, want)
		}
	}
}
