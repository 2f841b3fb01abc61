package panics

import (
	"strconv"
	"testing"
)

func TestADeathByASignalIsFoundWhoeverReportsIt(t *testing.T) {
	for line, want := range map[string]string{
		"Segmentation fault":    "SIGSEGV",
		"Aborted (core dumped)": "SIGABRT",
		"Killed":                "SIGKILL",
		"run.sh: line 3:    12 Bus error               (core dumped) ./worker":    "SIGBUS",
		"2027/01/10 [alert] 1#1: worker process 30 exited on signal 11":           "SIGSEGV",
		"[1] [ERROR] Worker (pid:8) was sent SIGKILL! Perhaps out of memory?":     "SIGKILL",
		"[1] [ERROR] Worker (pid:8) was sent code 134!":                           "SIGABRT",
		"WARN exited: worker (terminated by SIGILL (core dumped); not expected)":  "SIGILL",
		"WARN exited: worker (exit status 139; not expected)":                     "SIGSEGV",
		"LOG:  server process (PID 12) was terminated by signal 6: Aborted":       "SIGABRT",
		"Process 'ForkPoolWorker-1' pid:7 exited with 'signal 8 (SIGFPE)'":        "SIGFPE",
		"AH00052: child pid 7 exit signal Bus error (7)":                          "SIGBUS",
		"worker failed: signal: aborted (core dumped)":                            "SIGABRT",
		"CalledProcessError: Command './worker' died with <Signals.SIGPIPE: 13>.": "SIGPIPE",
		"child 7 ended, exitcode=-11":                                             "SIGSEGV",
		"[notice] 1#1: signal 17 (SIGCHLD) received from 30":                      "",
		"[notice] 1#1: worker process 30 exited with code 0":                      "",
		"INFO stopped: worker (terminated by SIGTERM)":                            "",
		"installing a handler for SIGSEGV":                                        "",
		"[Warning] Aborted connection 12 to db: 'shop'":                           "",
		"cannot publish: message bus error":                                       "",
		"ERROR the session has died with error code -4":                           "",
		"write failed: Broken pipe":                                               "",
		"[signal SIGSEGV: segmentation violation code=0x1 addr=0x0 pc=0x4]":       "",
	} {
		var got string
		for _, c := range Crashes("started\n" + line + "\n") {
			got += c.Signal
		}
		if got != want {
			t.Errorf("%q reports the signal %q, want %q", line, got, want)
		}
	}
}

func TestAProgrammingErrorIsFoundInEachLanguage(t *testing.T) {
	for line, want := range map[string]string{
		"AttributeError: 'NoneType' object has no attribute 'strip'":                "AttributeError: 'NoneType' object has no attribute 'strip'",
		"12:00:01 worker.1 | ReferenceError: connection is not defined":             "ReferenceError: connection is not defined",
		`{"level":50,"stack":"TypeError: job is not iterable\n    at work (a.js)"}`: "TypeError: job is not iterable",
		"Task ship[7] raised unexpected: KeyError('id')":                            "KeyError('id')",
		"Caused by: java.lang.NullPointerException":                                 "NullPointerException",
		"Unhandled exception. System.NullReferenceException: not set":               "NullReferenceException: not set",
		"a.rb:1: undefined method 'id' for nil (NoMethodError)":                     "a.rb:1: undefined method 'id' for nil (NoMethodError)",
		`Can't call method "id" on an undefined value at a.pl line 1.`:              `Can't call method "id" on an undefined value at a.pl line 1.`,
		"TypeError: fetch failed":                                                   "",
		"    raise ValueError(message)":                                             "",
		"redis.exceptions.ConnectionError: Connection closed by server.":            "",
	} {
		if got := ProgrammingError(line); got != want {
			t.Errorf("%q has the error %q, want %q", line, got, want)
		}
	}
}

func TestAnExceptionThatPythonHasCaughtIsNoCrash(t *testing.T) {
	const log = "IndexError: pop from empty list\n\nDuring handling of the above exception, another exception occurred:\n\n" +
		"Traceback (most recent call last):\n  File \"a.py\", line 1, in connect\nConnectionRefusedError: [Errno 111] Connection refused\n"
	if got := Crashes(log + `{"exc_info":` + strconv.Quote(log) + "}\n"); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}

func TestTheSourceCodeInAStructuredLogDoesNotHideItsError(t *testing.T) {
	const line = `{"exc_info":"Traceback (most recent call last):\n    raise ValueError(message)\nValueError: negative balance\n"}`
	if got, want := ProgrammingError(line), "ValueError: negative balance"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
