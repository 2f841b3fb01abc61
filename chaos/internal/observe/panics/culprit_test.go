package panics

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/sets"
)

// printed returns what a real runtime has printed, between other lines of a log.
func printed(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join("../../../../internal/text/stacks/testdata", name+".txt"))
	if err != nil {
		t.Fatal(err)
	}
	return "started\n" + string(text) + "cannot reach n2: connection refused\n"
}

// bugsIn returns the reports that no fault can excuse.
func bugsIn(log string) []Report {
	return sets.Filter(Find(log), func(r Report) bool { return !r.IsStack() && !r.OfPeer })
}

func TestARealCrashHasTheFunctionOfTheStoreAndTheExceptionThatEndedTheThread(t *testing.T) {
	for _, c := range []struct{ name, function, message string }{
		{"c-double-free", "log_release", "double-free"},
		{"c-freed", "log_get", "heap-use-after-free"},
		{"c-null", "log_get", "SEGV"},
		{"c-overflow", "log_append", "heap-buffer-overflow"},

		{"go-again", "main.Log.entry", "index out of range"},
		{"go-assert", "main.Log.truncate", "assertion failed"},
		{"go-closure", "main.Log.order", "index out of range"},
		{"go-dependency", "main.Log.lookUp calling tree.Tree.Get", "nil pointer"},
		{"go-dependency-space", "main.Log.lookUp calling tree.Tree.Get", "nil pointer"},
		{"go-handler", "main.Log.entry", "index out of range"},
		{"go-index", "main.Log.entry", "index out of range"},
		{"go-lines", "main.Log.verify", "the log has a gap"},
		{"go-overflow", "main.Log.descend", "stack overflow"},
		{"go-repeat", "main.Log.pad", "negative Repeat count"},
		{"go-sql", "main.Log.query", "nil pointer"},
		{"go-sql-space", "main.Log.query", "nil pointer"},
		{"go-template", "main.Log.render", "nil pointer"},
		{"go-unlock", "main.Log.release", "unlock of unlocked mutex"},

		{"java-cause", "kv.Node.stepDown", "NullPointerException"},
		{"java-cause-lines", "kv.Node.verify", "the log has a gap"},
		{"java-future", "kv.Node.stepDown", "NullPointerException"},
		{"java-index", "kv.Node.entry", "IndexOutOfBoundsException"},
		{"java-lambda", "kv.Node.lambda$each", "IndexOutOfBoundsException"},
		{"java-library", "kv.Node.parse", "NumberFormatException"},
		{"java-lines", "kv.Node.verify", "the log has a gap"},
		{"java-overflow", "kv.Node.descend", "StackOverflowError"},
		{"java-suppressed", "kv.Node.verify", "the log has a gap"},

		{"python-bug", "bug", "AttributeError"},
		{"python-bug_after_group", "bug", "AttributeError"},
		{"python-bug_after_network", "bug", "AttributeError"},
		{"python-comprehension", "comprehension", "IndexError"},
		{"python-dependency", "dependency calling get", "AttributeError"},
		{"python-future", "bug", "AttributeError"},
		{"python-generator", "generator", "IndexError"},
		{"python-group", "bug", "AttributeError"},
		{"python-group_after_network", "bug", "AttributeError"},
		{"python-library", "library", "TypeError"},
		{"python-lines", "lines", "the log has a gap"},
		{"python-recursion", "recursion", "RecursionError"},
		{"python-wrapped_bug", "bug", "AttributeError"},
		{"python-wrapped_network", "wrapped_network", "cannot replicate"},

		{"rust-assert", "kv::Log::check", "left == right"},
		{"rust-borrow", "kv::Log::borrow", "already mutably borrowed"},
		{"rust-closure", "kv::Log::total", "index out of bounds"},
		{"rust-dependency", "kv::Log::look_up calling tree::get", "index out of bounds"},
		{"rust-full", "kv::Log::before", "with overflow"},
		{"rust-index", "kv::Log::entry", "index out of bounds"},
		{"rust-map", "kv::Log::term", "no entry found"},
		{"rust-overflow", "kv::Log::before", "with overflow"},
		{"rust-own-trait", "<alloc::vec::Vec<u64> as kv::Encode>::encode", "index out of bounds"},
		{"rust-own-type", "<kv::Log as core::ops::index::Index<usize>>::index", "index out of bounds"},
		{"rust-unwrap", "kv::Log::last", "Option::unwrap"},
		{"rust-v0-closure", "kv::Log::total", "index out of bounds"},
		{"rust-v0-index", "kv::Log::entry", "index out of bounds"},
	} {
		got := bugsIn(printed(t, c.name))
		if len(got) != 1 || got[0].Function != c.function || !strings.Contains(got[0].Message, c.message) {
			t.Errorf("%s: got %+v, want %s in %s", c.name, got, c.message, c.function)
		}
	}
}

func TestAThreadThatALostPeerHasEndedIsNoBug(t *testing.T) {
	for _, name := range []string{"java-network", "java-cause-network", "python-network", "python-network_after_bug", "python-group_of_network"} {
		log := printed(t, name)
		if len(Find(log)) == 0 || len(bugsIn(log)) > 0 {
			t.Errorf("%s: got %+v", name, Find(log))
		}
	}
}

func TestEachMemberOfAGroupOfExceptionsIsAReport(t *testing.T) {
	var functions []string
	for _, r := range bugsIn(printed(t, "python-group_in_group")) {
		functions = append(functions, r.Function)
	}
	if !slices.Equal(functions, []string{"comprehension", "library", "bug"}) {
		t.Errorf("got %q", functions)
	}
}

func TestAReportWithoutAStackDoesNotTakeThatOfTheNextOne(t *testing.T) {
	for first, name := range map[string]string{
		"thread 'a' panicked at src/a.rs:1:1:\nexplicit panic\n":     "rust-index",
		"Exception in thread \"a\" java.lang.NullPointerException\n": "java-index",
		"SUMMARY: AddressSanitizer: SEGV\n":                          "c-null",
		"panic: gone\n":                                              "go-index",
	} {
		got := bugsIn(first + printed(t, name) + first)
		if len(got) != 3 || got[0].Function != "" || got[2].Function != "" {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestTheLastWordsOfAProcessHaveTheFunctionOfTheirStack(t *testing.T) {
	const ofNone = "AttributeError: 'NoneType' object has no attribute 'step_down'"

	for _, c := range []struct{ name, words, function string }{
		{"python-main-bug_after_network", ofNone, "bug"},
		{"python-main-group", ofNone, "bug"},
		{"python-main-wrapped_bug", "RuntimeError: cannot reconnect", "bug"},
		{"python-main-library", "TypeError: not a valid non-string…", "library"},
		{"java-cause", "Caused by: java.lang.NullPointerException: Cannot…", "kv.Node.stepDown"},
		{"rust-index", "panicked at main.rs:15", "kv::Log::entry"},
		{"c-overflow", "SUMMARY: AddressSanitizer: heap-buffer-overflow…", "log_append"},
	} {
		if got := FunctionOf(c.words, printed(t, c.name)); got != c.function {
			t.Errorf("%s: got %q, want %q", c.name, got, c.function)
		}
	}
}
