package watch

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

const (
	nilPointerError = "runtime error: invalid memory address or nil pointer dereference"
	nilPointerPanic = "panic: " + nilPointerError + "\n[signal SIGSEGV: segmentation violation code=0x1 addr=0x0 pc=0x4]\n"
)

// stackIn returns what Go prints below a panic in a function.
func stackIn(function string) string {
	return "\ngoroutine 1 [running]:\n" + function + "(0x0)\n\t/src/main.go:7 +0x1d\nmain.main()\n\t/src/main.go:30 +0x25\n"
}

func namesOf(b *crashBook) (names []string) {
	for _, c := range b.all() {
		names = append(names, c.name)
	}
	return names
}

func (b *crashBook) noteLog(log string) {
	for text := range strings.SplitSeq(log, "\n") {
		b.noteLine(containers.Line{Text: text}, nil)
	}
}

func TestEachDistinctExitIsOneCrash(t *testing.T) {
	all := []containers.Exit{
		{Code: 139},
		{Code: 2, Log: nilPointerPanic + stackIn("main.ship")},
		{Code: 2, Log: nilPointerPanic + stackIn("main.pay")},
		{Code: 2, Log: "panic: runtime error: index out of range [5] with length 3\n" + stackIn("main.pay")},
		{Code: 2, Log: "panic: runtime error: index out of range [7] with length 0\n" + stackIn("main.pay")},
		{Code: 1, Log: ofPython("AttributeError: 'NoneType' object has no attribute 'get'")},
	}
	want := []string{
		"SIGSEGV", "invalid memory address (in main.ship)", "invalid memory address (in main.pay)", "index out of range (in main.pay)",
		"AttributeError NoneType object has no attribute get (in work)",
	}

	var b crashBook
	for _, exit := range slices.Repeat(all, 10) {
		if name := b.noteExit(exit, nil); !slices.Contains(want, name) {
			t.Errorf("the exit after %q has the name %q", exit.Log, name)
		}
	}
	if got := namesOf(&b); !slices.Equal(got, want) {
		t.Errorf("the crashes are %q, want %q", got, want)
	}
}

func TestAPanicIsOneCrashInItsLogAndItsExit(t *testing.T) {
	log := nilPointerPanic + stackIn("main.ship")
	var b crashBook
	b.noteLog("level=error msg=\"" + nilPointerError + "\" request=17\n" + log)
	b.noteExit(containers.Exit{Code: 2, Log: log}, nil)

	if got := namesOf(&b); len(got) != 1 {
		t.Errorf("the crashes are %q", got)
	}
}

func TestManyRecoveredPanicsHideNoOtherOne(t *testing.T) {
	serving := func(function string) string {
		return "http: panic serving 10.0.0.1:80: " + nilPointerError + stackIn(function)
	}
	var b crashBook
	b.noteLog(strings.Repeat(serving("main.buy"), 500) + serving("main.refund") + serving("main.buy"))

	if got, want := namesOf(&b), []string{"invalid memory address (in main.buy)", "invalid memory address (in main.refund)"}; !slices.Equal(got, want) {
		t.Errorf("the crashes are %q, want %q", got, want)
	}
}

func TestAnExitAfterARecoveredPanicIsNotThatCrash(t *testing.T) {
	survived := "http: panic serving 10.0.0.1:80: " + nilPointerError + stackIn("main.buy")
	for _, log := range []string{survived, survived + "panic: no database\n" + stackIn("main.connect")} {
		var b crashBook
		if name := b.noteExit(containers.Exit{Code: 2, Log: log}, nil); name != "" {
			t.Errorf("the exit after %q counts as %q", log, name)
		}
	}
}

// crashing returns a project whose worker logs a runtime error during the fault.
func crashing() *project {
	return &project{log: every(time.Hour, struck, never, "job failed: assignment to entry in nil map")}
}

const nilMapCheck = "worker does not crash with assignment to entry in nil map"

func TestASecondCrashOfAServiceFailsACheckOfItsOwn(t *testing.T) {
	p := crashing()
	p.exit = containers.Exit{Node: "worker", Code: 139}

	r := ran(t, p)
	if got := slices.Sorted(slices.Values(r.FailedChecks())); !slices.Equal(got, []string{"worker does not crash with SIGSEGV", nilMapCheck}) {
		t.Errorf("%q have failed", got)
	}
}

func TestACrashIsReportedAlthoughNoRecoveryFollowsIt(t *testing.T) {
	p := crashing()
	p.interrupted = true

	r, _ := p.through(t, application.System{}, func(_ context.Context, w *Watch) {
		w.Strike([]string{"db"}, false)
		time.Sleep(-p.since()) // in the bubble
	})
	if got := r.FailedChecks(); !slices.Equal(got, []string{nilMapCheck}) {
		t.Errorf("%q have failed", got)
	}
}

func TestACrashAndAnotherFailureOfItsServiceHideNeither(t *testing.T) {
	for about, change := range map[string]func(*project){
		"it stays down": func(p *project) {
			p.state = atWorker(func(_ time.Duration, s *containers.State) { s.Running = false })
		},
		"it never connects again": func(p *project) { p.sockets = pollingEvery(time.Second, struck, never) },
	} {
		for _, system := range []application.System{{}, loaded} {
			p := crashing()
			change(p)

			r, err := p.run(t, system)
			if got := r.FailedChecks(); err != nil || !slices.Equal(got, []string{"worker works again", nilMapCheck}) {
				t.Errorf("%s: %q have failed, with the error %v", about, got, err)
			}
		}
	}
}
