package panics

import "testing"

func TestAMessageOfTheLanguageHasTheInnermostFunctionOfTheProgram(t *testing.T) {
	const goStack = "\n\ngoroutine 7 [running]:\nmain.recovered.func1()\n\tapi.go:9 +0x1\npanic({0x1, 0x2})\n\truntime/panic.go:7 +0x1\n" +
		"slices.Clone[...](...)\n\tslices/slices.go:3\nexample.com/db/raft.(*Node).send.func2(0x0)\n\traft/node.go:12 +0x1\nstarted\n"

	for _, c := range []struct{ log, want string }{
		{"panic: runtime error: invalid memory address or nil pointer dereference\n[signal SIGSEGV]" + goStack, "raft.Node.send"},
		{"http: panic serving 10.0.0.1:7: assignment to entry in nil map" + goStack, "raft.Node.send"},
		{"panic: the log has a gap" + goStack, ""},
		{"panic: runtime error: index out of range [3]\nstarted\n", ""},
		{"Exception in thread \"apply\" java.lang.NullPointerException\n\tat java.base/java.util.Objects.requireNonNull(Objects.java:2)\n" +
			"\tat db.Node.lambda$apply$0(Node.java:7)\n", "db.Node.lambda$apply"},
		{"Exception in thread Thread-1:\nTraceback (most recent call last):\n  File \"db.py\", line 3, in run\n    apply()\n" +
			"  File \"db.py\", line 9, in apply\n    log[3]\nIndexError: list index out of range\n", "apply"},
		{"thread 'main' panicked at src/log.rs:7:5:\ncalled `Option::unwrap()` on a `None` value\nstack backtrace:\n" +
			"   0: core::option::unwrap_failed\n   1: db::Log::last\n             at ./src/log.rs:7:5\n", "db::Log::last"},
	} {
		if got := Find(c.log)[0].Function; got != c.want {
			t.Errorf("got %q, want %q, for:\n%s", got, c.want, c.log)
		}
	}
}

func TestTheLastWordsOfPythonHaveTheFunctionAboveThem(t *testing.T) {
	const log = "Traceback (most recent call last):\n  File \"db.py\", line 9, in apply\n    json.loads(x)\n" +
		"  File \"/usr/lib/python3.11/json/__init__.py\", line 3, in loads\n    raise\nTypeError: no text\n"
	if got := FunctionOf("TypeError: no text", log); got != "apply" {
		t.Errorf("got %q", got)
	}
}
