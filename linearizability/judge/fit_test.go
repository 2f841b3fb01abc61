package judge

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAnOptionThatDoesNotFitTheHistoryIsRefused(t *testing.T) {
	write, txn := history("0|write|1|ok|1", "1|read|nil|ok|1"), history("0|txn|[[:append 1 1]]|ok|[[:append 1 1]]", "1|txn|[[:r 1 nil]]|ok|[[:r 1 [1]]]")
	add, mutex := history("0|add|1|ok|1", "1|read|nil|ok|#{1}"), history("0|acquire|nil|ok|nil", "0|release|nil|ok|nil")
	count, bank := history("0|add|1|ok|1", "1|read|nil|ok|1"), history("0|read|nil|ok|{0 10}")
	for _, c := range []struct{ text, model, initial, says string }{
		{write, "lists", "", "operation write does not fit model lists"},
		{write, "mutex", "", "operation write does not fit model mutex"},
		{write, "bank", "", "operation write does not fit model bank"},
		{mutex, "lock", "", "operation acquire does not fit model lock: locks with leases"},
		{txn, "registers", "", "the history consists of transactions"},
		{txn, "", "0", "empty at the start"},
		{add, "", "3", "cannot have the initial value"},
		{count, "", "ten", `must be a whole number, not "ten"`},
		{bank, "", "{0 10}", "must be a whole number"},
		{write, "cas-register", "0", ""},
		{txn, "list-append", "", ""},
		{mutex, "mutex", "", ""},
		{add, "set-full", "", ""},
		{count, "counter", "0", ""},
		{bank, "credit-bank", "10", ""}, // the history has only reads
	} {
		path := filepath.Join(t.TempDir(), "history.edn")
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		o := Options{Model: c.model}
		if c.initial != "" {
			o.Initial = &c.initial
		}
		_, err := File(t.Context(), path, o)
		if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("model %q, initial value %q: the error is %v, want %q, for\n%s", c.model, c.initial, err, c.says, c.text)
		}
	}
}

func TestTheModelMustHaveEveryFunctionOfTheHistory(t *testing.T) {
	text := []string{"0|put|\"a\"|ok|\"a\"", "0|append|\"b\"|ok|\"b\""}
	count := []string{"0|add|1|ok|1", "0|get|nil|ok|1"}
	list := []string{"0|append|1|ok|1", "0|append|2|ok|2"}
	then := func(first []string, more ...string) string { return history(slices.Concat(first, more)...) }
	ask(t, map[string]question{
		"a cas beside append":    {then(text, `0|cas|["z" "c"]|ok|["z" "c"]`, `0|get|nil|ok|"c"`), Options{}, "REFUSED", "operation cas"},
		"a delete beside append": {then(text, "0|delete|nil|ok|nil", `0|get|nil|ok|""`), Options{}, "PASS", ""},
		"a lost delete":          {then(text, "0|delete|nil|ok|nil", `0|get|nil|ok|"ab"`), Options{}, "FAIL", ""},
		"a counter's delete":     {then(count, "0|delete|nil|ok|nil", "0|get|nil|ok|1"), Options{}, "REFUSED", "operation delete"},
		"one that failed":        {then(count, "0|delete|nil|fail|nil", "0|get|nil|ok|1"), Options{}, "PASS", ""},
		"a named model":          {history("0|add|1|ok|1", "0|delete|nil|ok|nil", "0|read|nil|ok|#{1}"), Options{Model: "sets"}, "REFUSED", "operation delete"},
		"a bank's write":         {history("0|read|nil|ok|{0 10}", "0|enqueue|1|ok|1"), Options{}, "REFUSED", "operation enqueue"},
		"a queue's read":         {history("0|enqueue|1|ok|1", "0|read|nil|ok|[2]"), Options{Model: "queue"}, "REFUSED", "operation read"},
		"a list with get":        {then(list, "0|get|nil|ok|[1 2]"), Options{}, "PASS", ""},
		"a wrong list with get":  {then(list, "0|get|nil|ok|[2 1]"), Options{}, "FAIL", ""},
	})
}
