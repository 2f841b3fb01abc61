package logs

import (
	"os"
	"strings"
	"testing"
)

const traceback = "Traceback (most recent call last):\n  File \"store.py\", line 7, in apply\n    raise KeyError\n"

func TestACrashIsKnownByItsReasonFarFromTheEnd(t *testing.T) {
	dump := "*** Check failure stack trace: ***\n/lib/libc.so.6(__assert_fail+0x42)\n" + strings.Repeat("/server(main+0x41)\n", 500)
	for _, report := range []string{
		"F0102 10:00:00.123456 7 journal.cc:88] Check failed: gone\n" + dump,
		"server: log.c:88: append: Assertion `gone' failed.\ncrashed by signal: 6\n" + dump,
		"7:M # === ASSERTION FAILED ===\n7:M # ==> log.c:88 'gone' is not true\n" + dump,
		"thread 'main' panicked at src/log.rs:7:5:\ngone\n" + dump,
		"[FATAL] gone\n" + dump,
		traceback + "KeyError: 'gone'\n",
	} {
		got := ExitOf("n1", "started\n"+report+"Please report this.\n").Line
		if !strings.Contains(got, "gone") {
			t.Errorf("got %q from %.80q", got, report)
		}
	}
}

func TestWhatANodeHasSurvivedIsNotItsReason(t *testing.T) {
	for _, earlier := range []string{"panic: old\nstarted\n", "KeyError: 'k'\nKeyError: 'k'\n", "TimeoutError: n2\n", "health check failed\n"} {
		got := ExitOf("n1", "started\n"+earlier+"the table is full\n").Line
		if got != "the table is full" {
			t.Errorf("got %q after %q", got, earlier)
		}
	}
}

func TestTwoAssertionsOfOneFunctionAreTwoKinds(t *testing.T) {
	const place = "server: /home/build/src/raft/log_store.cc:88: virtual void raft::log_store::compact(ulong): Assertion "
	kind := func(condition string) string { return ExitOf("n1", place+condition+" failed.\nbye\n").Kind() }

	if kind("`first <= last'") == kind("`first == last'") || kind("`first'") == kind("`last'") {
		t.Errorf("another assertion has the kind %q too", kind("`first <= last'"))
	}
}

func TestTheReasonOfAPythonProgramThatAGroupOfExceptionsHasEndedIsItsBug(t *testing.T) {
	printed, err := os.ReadFile("../../../../internal/text/stacks/testdata/python-main-group.txt")
	if err != nil {
		t.Fatal(err)
	}

	got := ExitOf("n1", "started\nleads\n"+string(printed)).Line
	if !strings.HasPrefix(got, "AttributeError: ") {
		t.Errorf("got %q", got)
	}
}
