package panics

import "testing"

func TestOnlyTheRuntimeReportsAFatalError(t *testing.T) {
	for line, isReport := range map[string]bool{
		"fatal error: runtime: out of memory":             true,
		"web.1 | fatal error: concurrent map writes":      true,
		"non-fatal error: n2 is unreachable, retrying":    false,
		"12:00:01 n2 has reported a fatal error: no disk": false,
	} {
		if got := Find(line + "\n"); (len(got) > 0) != isReport {
			t.Errorf("%q has the reports %+v", line, got)
		}
	}
}

func TestARuntimeErrorIsAReportWithoutTheWordPanic(t *testing.T) {
	const message = "runtime error: index out of range [3] with length 3"
	got := Find("started\n[Recovery] recovered:\n" + message + "\n/src/api.go:7 (0x4a5b)\n")
	if len(got) != 1 || got[0].Message != message {
		t.Errorf("got the reports %+v", got)
	}
}

func TestAnotherReportHidesNoRuntimeError(t *testing.T) {
	const message = "runtime error: index out of range [3] with length 3"
	got := Find("recovered: " + message + "\npanic: lost the quorum\n") // a declared exit excuses the panic
	if len(got) != 2 || got[0].Message != message {
		t.Errorf("got the reports %+v", got)
	}
}

func TestARuntimeErrorInSeveralLinesIsOneReport(t *testing.T) {
	const message = "runtime error: index out of range [3] with length 3"
	for _, log := range []string{
		"recovered: " + message + "\npanic: " + message + " [recovered]\n",
		"recovered: " + message + "\ngoroutine 7 [running]:\n",
	} {
		if got := Find(log); len(got) != 1 {
			t.Errorf("%q has the reports %+v", log, got)
		}
	}
}
