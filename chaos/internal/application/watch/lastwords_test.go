package watch

import (
	"strings"
	"testing"

	"raftlab/internal/backend/containers"
)

// These functions return what Python 3.11, Node 20, Java and Rust print for an uncaught error.

func ofPython(message string) string {
	return "Traceback (most recent call last):\n  File \"/app/a.py\", line 2, in work\n    return job.get(\"id\")\n           ^^^^^^^\n" + message + "\n"
}

func ofNode(message string) string {
	return "/app/a.js:1\nasync function work(job) { return job.id }\n    ^\n\n" + message + "\n    at work (/app/a.js:1:39)\n\nNode.js v20.20.2\n"
}

func ofJava(message string) string {
	return "Exception in thread \"main\" " + message + "\n\tat A.main(A.java:1)\n"
}

func ofRust(message string) string {
	return "\nthread 'main' (7) panicked at a.rs:1:58:\n" + message + "\nnote: run with `RUST_BACKTRACE=1` environment variable to display a backtrace\n"
}

func TestAnUncaughtProgrammingErrorIsACrash(t *testing.T) {
	for _, c := range []struct {
		code    int
		report  func(string) string
		message string
	}{
		{1, ofPython, "AttributeError: 'NoneType' object has no attribute 'get'"},
		{1, ofNode, "TypeError: Cannot read properties of undefined (reading 'id')"},
		{1, ofJava, "java.lang.NullPointerException"},
		{101, ofRust, "index out of bounds: the len is 0 but the index is 1"},
	} {
		log := "started\n" + c.report(c.message)
		for _, log := range []string{log, strings.ReplaceAll(log, "\n", "\r\n")} {
			if bug := fatalBug(containers.Exit{Code: c.code, Log: log}); !strings.Contains(bug, c.message) {
				t.Errorf("after %q, the bug is %q", log, bug)
			}
		}
	}
}

func TestAnExitThatAServiceMayHaveChosenIsNoCrash(t *testing.T) {
	survived := strings.Repeat(ofPython("KeyError: 'id'"), 1000)

	for name, exit := range map[string]containers.Exit{
		"Python has lost its database":   {Code: 1, Log: survived + ofPython("ConnectionRefusedError: [Errno 111] Connection refused")},
		"Node has lost its peer":         {Code: 1, Log: ofNode("TypeError: fetch failed")},
		"Java has lost its peer":         {Code: 1, Log: ofJava("java.net.ConnectException: Connection refused")},
		"Rust has lost its peer":         {Code: 101, Log: ofRust("called `Result::unwrap()` on an `Err` value: Os { code: 111 }")},
		"an exit after errors it logged": {Code: 1, Log: survived + "no database, exiting\n"},
		"a kill after errors it logged":  {Code: 137, Log: survived},
	} {
		if bug := fatalBug(exit); bug != "" {
			t.Errorf("%s: the bug is %s", name, bug)
		}
	}
}
