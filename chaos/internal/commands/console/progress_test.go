package console

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
)

func TestAPipeGetsAProgressLineTwiceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		progress := Progress{Console: New(&said), Requests: make([]batch.Request, 1000), Began: time.Now()}
		stop := progress.Show()
		progress.Start(batch.Row{Request: batch.Request{Name: "slow"}})
		for range 500 {
			progress.Finish(batch.Row{})
		}
		time.Sleep(70 * time.Second)
		stop()

		want := "    30s 500 of 1000 runs done; running slow\n    60s 500 of 1000 runs done; running slow\n"
		if said.String() != want {
			t.Errorf("got %q", said.String())
		}
	})
}

func TestATerminalShowsWhatRunsAndWhatHasFailedInOneLine(t *testing.T) {
	var said strings.Builder
	progress := Progress{Console: &Console{out: &said, Live: true, width: 80}, Requests: make([]batch.Request, 8), Began: time.Now()}
	for i := range 3 {
		progress.Start(batch.Row{Request: batch.Request{Name: fmt.Sprint("run", i)}})
	}
	failed := batch.Row{Request: batch.Request{Name: "run1"}}
	failed.Verdict = chaos.Fail
	progress.Finish(failed)

	isCurrent := strings.HasSuffix(said.String(), "1 of 8 runs done, 1 failed; running run0, run2")
	if !isCurrent || strings.Contains(said.String(), "\n") {
		t.Errorf("got %q", said.String())
	}
}

func TestRunsThatWaitForTheSameBuildShareOneNote(t *testing.T) {
	var said strings.Builder
	progress := Progress{Console: New(&said), Requests: make([]batch.Request, 2)}
	progress.Notice("compiling raftd")
	progress.Notice("compiling raftd")

	if said.String() != "note    compiling raftd\n" {
		t.Errorf("got %q", said.String())
	}
}
