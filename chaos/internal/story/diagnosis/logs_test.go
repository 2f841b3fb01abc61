package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
)

const traceback = "Traceback (most recent call last):\n  File \"store.py\", line 7, in apply\n    raise KeyError\n"

func TestAnExceptionIsFoundInEachCommonLanguageAndExplainsAnExit(t *testing.T) {
	for _, log := range []string{
		traceback + "KeyError: 'gone'\n",
		traceback + "store.Corrupt: gone\n",
		"Exception in thread \"applier\" java.lang.IllegalStateException: gone\n\tat Store.apply(Store.java:7)\n",
		"Unhandled exception. System.InvalidOperationException: gone\n   at Store.Apply()\n",
		"TypeError: gone\n    at apply (store.js:7:1)\n\nNode.js v22.1.0\n",
		"store.rb:7:in 'apply': gone (KeyError)\n\tfrom store.rb:9\n",
		"thread 'main' panicked at src/log.rs:7:5:\ngone\nnote: run with `RUST_BACKTRACE=1`\n",
		"terminate called after throwing an instance of 'std::out_of_range'\n  what():  gone\n",
	} {
		got := logs.Exceptions(map[string]string{"n1": "started\n" + log})
		if len(got) != 1 || got[0].Count != 1 || !strings.Contains(got[0].Line, "gone") || logs.ExitOf("n1", log).Line != got[0].Line {
			t.Errorf("got %+v and %+v from:\n%s", got, logs.ExitOf("n1", log), log)
		}
	}
}

func TestOrdinaryLinesAreNoExceptions(t *testing.T) {
	got := logs.Exceptions(map[string]string{"n1": "ERROR no leader\nError while dialing n2\nlastError: none\n{\"Error\":null}\n"})
	if len(got) > 0 {
		t.Errorf("got %v", got)
	}
}

func TestAStallNamesAnEndlessExceptionAndNoTimeout(t *testing.T) {
	timeouts := strings.Repeat(traceback+"TimeoutError\n", 3*100)
	for want, log := range map[string]string{
		"":                      timeouts,
		"n1 logs KeyError: 'k'": strings.Repeat(traceback+"KeyError: 'k'\n", 100) + timeouts,
	} {
		d := Explain(Run{Exceptions: logs.Exceptions(map[string]string{"n1": log})}, Violation{Symptom: anomaly.Stalled})
		if story := strings.Join(d.StoryLines(), "\n"); story != want || d.Title != "" {
			t.Errorf("got the title %q and the story %q, want only the story %q", d.Title, story, want)
		}
	}
}

func TestAStallNamesNoHandledExceptionWhoseReplyWasLost(t *testing.T) {
	const handled = traceback + "NotLeaderError: n2\n\nDuring handling of the above exception, another exception occurred:\n\n" + traceback
	for next, want := range map[string]string{
		"BrokenPipeError: [Errno 32] Broken pipe\n": "",
		"KeyError: 'k'\n": "n1 logs NotLeaderError: n2",
	} {
		exceptions := logs.Exceptions(map[string]string{"n1": strings.Repeat(handled+next, 100)})
		d := Explain(Run{Exceptions: exceptions}, Violation{Symptom: anomaly.Stalled})
		if story := strings.Join(d.StoryLines(), "\n"); story != want || d.Title != "" {
			t.Errorf("got the title %q and the story %q, want only the story %q", d.Title, story, want)
		}
	}
}

func TestTheLastMessageOfAGoProgramIsItsPanic(t *testing.T) {
	const log = "started\npanic: gone\n\ngoroutine 1 [running]:\nmain.load()\n\t/app/disk.go:7 +0x1d\nexit status 2\n"
	if got := logs.ExitOf("n1", log).Line; got != "panic: gone" {
		t.Errorf("got %q", got)
	}
}

func TestExitsAreOfOneKindIfOnlyNodesTimesAndNumbersDiffer(t *testing.T) {
	first := logs.ExitOf("east", "2027/01/01 10:00:00 east: torn record at 17\n").Kind()
	same := logs.ExitOf("west", "2027/01/01 10:00:09 west: torn record at 4096\n").Kind()
	other := logs.ExitOf("east", "2027/01/01 10:00:00 east: empty snapshot\n").Kind()
	if first != same || first == other {
		t.Errorf("got %q, %q and %q, want only the first two equal", first, same, other)
	}
}

func TestTheRarestLineOfTheStoryComesFirst(t *testing.T) {
	log := []records.LogLine{{At: 50 * ms, Text: "started"}, {At: 600 * ms, Text: "installing snapshot 691"}}
	for i := range time.Duration(240) {
		log = append(log, records.LogLine{At: (700 + i) * ms, Text: fmt.Sprintf("step %c of request %d", 'a'+rune(i%20), i)})
	}
	run := failover(put("n1", "b", 500), final("a"))
	run.Logs = map[string][]records.LogLine{"n2": log}

	got := explained(t, run).Log
	if len(got) != rareLinesMax || got[0].Text != "n2  installing snapshot 691" {
		t.Errorf("got %v", got)
	}
}
