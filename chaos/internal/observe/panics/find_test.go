package panics

import (
	"strings"
	"testing"
)

const traceback = "Traceback (most recent call last):\n  File \"connection.py\", line 7, in apply\n    step()\n"

func TestThePanicsAndAssertionsOfEachLanguageAreFoundWithTheirMessages(t *testing.T) {
	for _, report := range []string{
		"panic: gone\n\ngoroutine 1 [running]:",
		"fatal error: gone",
		"level=ERROR msg=recovered panic=gone",
		"level=warn msg=recovered panic=gone",
		`msg=recovered panic="the entry is gone"`,
		`{"level":"warn","panic":"gone","stacktrace":"main.serve\n\t/src/main.go:7\nmain.main"}`,
		"http: panic serving 10.0.0.1:4711: gone",
		"thread 'tokio-runtime-worker' panicked at src/connection.rs:41:9:\ngone",
		"thread 'connection' (162) panicked at src/log.rs:7:5:\ninternal error: entered unreachable code: gone",
		"thread 'main' panicked at 'assertion failed: gone < timeout', src/log.rs:7:5",
		"Exception in thread \"socket-1\" java.lang.IllegalStateException: gone\n\tat Connection.run(Connection.java:7)",
		"ERROR cannot apply\njava.lang.AssertionError: gone",
		"Exception in thread Thread-1 (connect):\r\n" + traceback + "KeyError: 'gone'",
		traceback + "AssertionError: gone",
		"Fatal Python error: gone",
		"server: log.c:88: append: Assertion `gone' failed.",
		"Assertion failed: gone (log.c: append: 88)",
		"F0102 10:00:00.123456 7 journal.cc:88] Check failed: gone",
		"7:M # ==> log.c:88 'gone' is not true",
		"terminate called after throwing an instance of 'std::out_of_range'\n  what():  gone",
		"SUMMARY: AddressSanitizer: heap-use-after-free log.c:88 in gone",
	} {
		got := Find("started\n" + report + "\nconnection refused\n")
		if len(got) == 0 || !strings.Contains(got[0].Message, "gone") || !Line.MatchString(got[0].First) {
			t.Errorf("got %+v from:\n%s", got, report)
		}
	}
}

func TestWhatACorrectProgramLogsUnderFaultsIsNoReport(t *testing.T) {
	for _, log := range []string{
		"type assertion failed, using the default",
		"health: Check failed: n2 is down",
		"no worker has panicked at all",
		traceback + "NotLeaderError: n2",
		"INFO build: profile=release panic=abort",
		"INFO config: log_level=error panic=abort",
		`{"level":"info","msg":"config","panic":false}`,
		`{"level":"error","msg":"request failed","panic": null}`,
		`level=info on-panic="restart" kernel.panic=10`,
		"SUMMARY: AddressSanitizer: 24 byte(s) leaked in 1 allocation(s).",
	} {
		if got := Find(log); len(got) > 0 {
			t.Errorf("got %+v", got)
		}
	}
}

func TestAReportIsOfAPeerOnlyByWholeWordsAndNamesOfTypes(t *testing.T) {
	for _, log := range []string{
		"Exception in thread Thread-7:\n" + traceback + "ConnectionResetError: [Errno 104] Connection reset by peer",
		"Exception in thread \"peer\" java.lang.RuntimeException: n2\n\tat Peer.run(Peer.java:7)\nCaused by: java.net.ConnectException",
		"thread 'peer' panicked at src/peer.rs:7:5:\ncalled `Result::unwrap()` on an `Err` value: Os { code: 32, kind: BrokenPipe }",
		"thread 'peer' panicked at src/peer.rs:7:5:\ncalled `Result::unwrap()` on an `Err` value: Elapsed(())",
		"Exception in thread \"peer\" java.nio.channels.UnresolvedAddressException",
		"Exception in thread Thread-7:\n" + traceback + "http.client.IncompleteRead: IncompleteRead(0 bytes read)",
		"Exception in thread \"peer\" java.net.SocketTimeoutException",
		"Exception in thread \"peer\" java.io.EOFException",
		"Exception in thread \"peer\" io.grpc.StatusRuntimeException: DEADLINE_EXCEEDED",
	} {
		if got := Find(log); len(got) != 1 || !got[0].OfPeer {
			t.Errorf("got %+v from:\n%s", got, log)
		}
	}

	for _, message := range []string{
		"baseOffset 4096 is beyond the end", "entry 17 was appended to a closed segment", "electionTimeout is negative", "ElectionTimeout is 0",
		"no connector for index 7", "the log is uninterruptible", "unreachable", "assert: no connection",
	} {
		if got := Find(`Exception in thread "socket-1" java.lang.IllegalStateException: ` + message); len(got) != 1 || got[0].OfPeer {
			t.Errorf("got %+v", got)
		}
	}
}

func TestAReportHasThePositionOfItsPhrase(t *testing.T) {
	const log = "\n\nstarted\r\n\n10:00 panic: one\n\n\tpanic: two\n"
	got := Find(log)
	if len(got) != 2 || got[0].Offset != strings.Index(log, "panic: one") || got[1].Offset != strings.Index(log, "panic: two") {
		t.Errorf("got %+v", got)
	}
}

func TestADeclarationMayNotHideEveryPanic(t *testing.T) {
	for text, isValid := range map[string]bool{"panic: off": true, ".*": false, "off|": false, "panic": false, "(": false} {
		if _, err := Harmless(text); (err == nil) != isValid {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestTheWordOfEachPhraseIsPartOfItsPattern(t *testing.T) {
	for _, p := range list {
		if !strings.Contains(strings.ReplaceAll(p.pattern.String(), `\`, ""), p.word) {
			t.Errorf("%s lacks %q", p.pattern, p.word)
		}
	}
}
