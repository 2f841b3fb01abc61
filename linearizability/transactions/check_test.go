package transactions

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// parse reads a history with one transaction a line: its process, its call and return, and its operations. A transaction ends with !
// if it was aborted, and with ? if its outcome is unknown.
//
//	0 1-4 append x 1, read x [1], write y 5, read y 5, read z nil
func parse(t *testing.T, text string) *History {
	t.Helper()
	h := &History{}
	for i, line := range strings.Split(strings.TrimSpace(text), "\n") {
		line = strings.TrimSpace(line)
		txn := Transaction{ID: int64(i + 1), Outcome: Committed}
		if ended := strings.TrimRight(line, "!?"); ended != line {
			txn.Outcome = map[string]Outcome{"!": Aborted, "?": Unknown}[line[len(ended):]]
			line = ended
		}
		if _, err := fmt.Sscanf(line, "%d %d-%d", &txn.Process, &txn.Call, &txn.Return); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		for text := range strings.SplitSeq(strings.SplitN(line, " ", 3)[2], ", ") {
			words := strings.SplitN(text, " ", 3)
			o := Operation{Key: words[1]}
			value, err := strconv.ParseInt(words[2], 10, 64)
			o.Value = value
			switch {
			case words[0] == "append":
				o.Kind = Append
			case words[0] == "write":
				o.Kind = Write
			case err == nil:
				o.Kind = ReadValue
			case words[2] == "nil":
				o.Kind = ReadEmpty
			default:
				o.Kind = ReadList
				for element := range strings.FieldsSeq(strings.Trim(words[2], "[]")) {
					value, err := strconv.ParseInt(element, 10, 64)
					if err != nil {
						t.Fatalf("%q: %v", line, err)
					}
					o.List = append(o.List, value)
				}
			}
			txn.Operations = append(txn.Operations, o)
		}
		if err := h.Add(txn); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

func TestEachAnomalyBreaksTheWeakestLevelThatForbidsIt(t *testing.T) {
	for _, c := range []struct{ about, history, anomaly, known, breaks, holds string }{
		{"two lists show two writers in opposite orders",
			`1 1-9 append x 1, append y 1
			 2 1-9 append x 2, append y 2
			 3 1-9 read x [1 2], read y [2 1]`, "G0", "write-cycle", "read-uncommitted", "none none none"},
		{"an append is between two appends of another transaction",
			`1 1-9 append x 1, append x 3
			 2 1-9 append x 2
			 3 1-9 read x [1 2 3]`, "G0", "write-cycle", "read-uncommitted", "none none none"},
		{"a list shows an element twice",
			`1 1-9 append x 1, append x 2
			 2 1-9 read x [1 2 1]`, "duplicate-elements", "", "read-uncommitted", "none none none"},
		{"two reads show a list that grew in two ways",
			`1 1-9 append x 1
			 2 1-9 append x 2
			 3 1-9 read x [1]
			 4 1-9 read x [2]`, "incompatible-order", "", "read-uncommitted", "none none none"},
		{"a list shows the second append of a transaction without the first one",
			`1 1-9 append x 1, append x 2
			 2 1-9 read x [2]`, "incompatible-order", "", "read-uncommitted", "none none none"},
		{"a register has a value that no transaction wrote",
			`1 1-9 write x 1
			 2 1-9 read x 5`, "garbage-read", "", "read-uncommitted", "none none none"},
		{"a committed transaction reads an aborted write",
			`1 1-9 write x 1!
			 2 1-9 read x 1`, "G1a", "aborted-read", "read-committed", "read-uncommitted read-uncommitted read-uncommitted"},
		{"a reader sees the first of two writes",
			`1 1-9 write x 1, write x 2
			 2 1-9 read x 1`, "G1b", "intermediate-read", "read-committed", "read-uncommitted read-uncommitted read-uncommitted"},
		{"a transaction reads what it writes later",
			`1 1-9 read x 1, write x 1`, "future-read", "", "read-committed", "read-uncommitted read-uncommitted read-uncommitted"},
		{"two transactions read each other's write",
			`1 1-9 write x 1, read y 2
			 2 1-9 write y 2, read x 1`, "G1c", "circular-information-flow", "read-committed", "read-uncommitted read-uncommitted read-uncommitted"},
		{"a transaction does not see its own append",
			`1 1-9 append x 1, read x nil`, "internal", "", "consistent-view", "read-committed read-committed read-committed"},
		{"an empty register has a value at the second read",
			`1 1-9 write x 1
			 2 1-9 read x nil, read x 1`, "G-single", "non-repeatable-read", "consistent-view", "read-committed read-committed read-committed"},
		{"a reader sees one of two writes",
			`1 1-9 append x 1, append y 1
			 2 1-9 read x [1], read y nil`, "G-single", "read-skew", "consistent-view", "read-committed read-committed read-committed"},
		{"two transactions increment the same value",
			`1 1-9 read x nil, write x 1
			 2 1-9 read x nil, write x 2`, "G-single", "lost-update", "consistent-view", "read-committed read-committed read-committed"},
		{"two readers see two writes in opposite orders",
			`1 1-9 write x 1
			 2 1-9 write y 1
			 3 1-9 read x 1, read y nil
			 4 1-9 read x nil, read y 1`, "G-nonadjacent", "long-fork", "snapshot-isolation", "consistent-view consistent-view consistent-view"},
		{"two doctors leave because the other one is on call",
			`1 1-9 read alice nil, read bob nil, write alice 1
			 2 1-9 read alice nil, read bob nil, write bob 1`, "G2-item", "write-skew", "serializable", "snapshot-isolation snapshot-isolation snapshot-isolation"},
		{"a client reads a new value and then the old one",
			`1 1-9 append x 1
			 2 1-3 read x [1]
			 2 5-9 read x nil`, "G-single-process", "monotonic-reads", "strong-session-consistent-view", "serializable read-committed read-committed"},
		{"a client does not see its own append",
			`1 1-3 append x 1
			 1 5-9 read x nil`, "G-single-process", "read-your-writes", "strong-session-consistent-view", "serializable read-committed read-committed"},
		{"an acknowledged append is missing, although a later one is there",
			`1 1-2 append x 1
			 2 3-4 append x 2
			 3 5-9 read x [2]`, "G0-realtime", "lost-write", "strong-read-uncommitted", "serializable serializable none"},
		{"a transaction is visible in one list and lost in another one",
			`1 1-2 append x 1, append y 1
			 2 3-4 append x 2, append y 2
			 3 5-9 read x [1 2], read y [2]`, "G0", "lost-write", "read-uncommitted", "none none none"},
		{"a list shows two appends against their order in time",
			`1 1-2 append x 1
			 2 3-4 append x 2
			 3 5-9 read x [2 1]`, "G0-realtime", "write-cycle", "strong-read-uncommitted", "serializable serializable none"},
		{"a read misses an append that ended before",
			`1 1-3 append x 1
			 2 5-9 read x nil`, "G-single-realtime", "stale-read", "strong-consistent-view", "serializable serializable read-committed"},
		{"a long fork needs the order of a client between its reads",
			`1 1-2 append x 1
			 1 3-9 read y nil
			 2 1-2 append y 1
			 2 3-9 read x nil`, "G-nonadjacent-process", "long-fork", "strong-session-snapshot-isolation strong-consistent-view", "serializable consistent-view read-committed"},
	} {
		r, err := Check(t.Context(), parse(t, c.history))
		if err != nil {
			t.Errorf("%s: %v", c.about, err)
			continue
		}
		if breaks := fmt.Sprint(r.Breaks()); breaks != "["+c.breaks+"]" || holds(r) != c.holds {
			t.Errorf("%s: breaks %s and holds %s, not %s and %s", c.about, breaks, holds(r), c.breaks, c.holds)
		}
		if !slices.ContainsFunc(r.Anomalies, func(a Anomaly) bool { return a.Name == c.anomaly && a.Known == c.known }) {
			t.Errorf("%s: the anomalies lack %s (%s): %+v", c.about, c.anomaly, c.known, r.Anomalies)
		}
	}
}

func TestStrongerLevelsKeepTheirOwnAnomalies(t *testing.T) {
	r, err := Check(t.Context(), parse(t, `
		1 1-9 append x 1!
		2 1-9 read x [1]
		3 1-9 append y 1, append z 1
		4 1-9 read y [1], read z nil
		5 1-9 read u nil, append v 1
		6 1-9 read v nil, append u 1`))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, a := range r.Anomalies {
		names = append(names, a.Name)
	}
	if want := []string{"G1a", "G-single", "G2-item"}; !slices.Equal(names, want) {
		t.Errorf("the anomalies are %v, want %v", names, want)
	}
}

// holds returns the strongest isolation level for each order of time.
func holds(r *Report) string {
	var names []string
	for order := range Order(orders) {
		name := "none"
		if isolation, ok := r.Holds(order); ok {
			name = isolation.String()
		}
		names = append(names, name)
	}
	return strings.Join(names, " ")
}

func TestHistoriesThatProveNothingPass(t *testing.T) {
	for about, history := range map[string]string{
		"an append of unknown outcome takes effect late": `
			1 1-2 append x 1?
			2 3-4 read x nil
			3 5-6 read x [1]`,
		"an append of unknown outcome is never read": `
			1 1-2 append x 1?
			2 3-4 append x 2
			3 5-6 read x [2]`,
		"the reads of aborted transactions contradict each other": `
			1 1-9 append x 1, read y [1]!
			2 1-9 append y 1, read x [1]!
			3 1-9 read x nil, read y nil`,
		"the order of two unread appends decides": `
			1 1-9 read x nil, append y 1
			2 1-9 append x 1, append y 2`,
		"a blind write is older than it looks": `
			1 1-9 write x 1
			2 1-9 write x 2
			3 1-2 read x 2
			4 3-4 read x 1`,
		"reads before and after a transaction with two appends": `
			1 1-9 append x 1, append x 2
			2 1-9 read x nil
			3 1-9 read x [1 2]`,
	} {
		r, err := Check(t.Context(), parse(t, history))
		if err != nil || r.Verdict(StrictSerializable) != Pass || len(r.Anomalies) != 0 {
			t.Errorf("%s: %v, %+v", about, err, r)
		}
	}
}

func TestClientsThatBreakTheRulesGetAnErrorInsteadOfAVerdict(t *testing.T) {
	for want, history := range map[string]string{
		"both write 1 to key x": `
			1 1-2 append x 1
			2 3-4 append x 1`,
		"process 1 began T2 before": `
			1 1-5 append x 1
			1 3-9 append x 2`,
	} {
		if _, err := Check(t.Context(), parse(t, history)); !errors.Is(err, ErrHistory) || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, but must contain %q", err, want)
		}
	}
	h := &History{}
	if err := h.Add(Transaction{Operations: []Operation{{Kind: Append, Key: "x", Value: 1}, {Kind: Write, Key: "x", Value: 2}}}); !errors.Is(err, ErrHistory) {
		t.Errorf("a key that is a list and a register gives the error %v", err)
	}
}

func TestExplanationNeedsNoKnowledgeOfTheLiterature(t *testing.T) {
	r, err := Check(t.Context(), parse(t, `
		1 1-9 append x 1, append y 1
		2 1-9 read x nil, read y [1]`))
	if err != nil {
		t.Fatal(err)
	}
	want := "T2 read x before T1 changed it, and y after. So T2 did not see a consistent state of the database. Snapshot isolation is broken, read committed holds."
	if got := r.Anomalies[0].Explanation; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if r, err = Check(t.Context(), parse(t, `
		1 1-3 append x 1
		2 5-9 read x nil`)); err != nil {
		t.Fatal(err)
	}
	want = "T2 read an old state of x: T1 had changed it and ended before T2 began. So T2 did not see the newest state of the database. " +
		"Strict serializability is broken, serializability holds, because it ignores the order in time."
	if got := r.Anomalies[0].Explanation; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestDrawingKeepsTheNamesOfKeysAsText(t *testing.T) {
	h := &History{}
	key := "<script>\x01&"
	for _, txn := range []Transaction{
		{ID: 1, Return: 9, Outcome: Committed, Operations: []Operation{{Kind: Write, Key: key, Value: h.Value("a<b")}, {Kind: Write, Key: "y", Value: 1}}},
		{ID: 2, Process: 1, Return: 9, Outcome: Committed, Operations: []Operation{{Kind: ReadValue, Key: key, Value: h.Value("a<b")}, {Kind: ReadEmpty, Key: "y"}}},
	} {
		if err := h.Add(txn); err != nil {
			t.Fatal(err)
		}
	}
	r, err := Check(t.Context(), h)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if err := r.Draw(&b, r.Anomalies[0]); err != nil {
		t.Fatal(err)
	}
	if svg := b.String(); strings.Contains(svg, "<script") || strings.Contains(svg, "\x01") || !strings.Contains(svg, "&lt;script&gt;\uFFFD&amp;: a&lt;b") {
		t.Errorf("the drawing does not escape the key:\n%s", svg)
	}
}
