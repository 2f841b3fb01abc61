package replaycmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/schedule"
)

func TestAReplayShowsWhatItsTryWaitsFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		report, done := showWaits(&said, waitsGap)
		fmt.Fprint(report, "healed #1\nstill waiting for db, at most 30s\n")
		time.Sleep(waitsGap + time.Second) // in the bubble
		done()

		if want := "   10s  still waiting for db, at most 30s\n"; said.String() != want {
			t.Errorf("the replay has printed %q, want %q", said.String(), want)
		}
	})
}

func TestAStoredRunSelectsNoRunningContainersByItself(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]string{"": "pass --project shop", "other": "pass --project shop", "shop": ""} {
		flags := Command(io.Discard).Flags()
		if err := flags.Set("project", given); err != nil {
			t.Fatal(err)
		}

		f := saved.Run{Settings: launch.Settings{Project: "shop"}}
		_, _, err := f.TakeAgain(flags)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("with --project %q, the error is %v, want %q", given, err, want)
		}
	}
}

func TestAnInterruptedShrinkKeepsTheResultOfAnEarlierOne(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "shrunk.txt")
	if err := os.WriteFile(file, []byte("earlier"), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := schedule.ParseSchedule(strings.NewReader("seed 5\nat 200ms partition leader for 3s\nend 4s\n"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	var said strings.Builder
	err = shrink(ctx, &said, saved.Run{Dir: dir, Failure: failure.Failure{{Check: chaos.Check{Name: "linearizable"}}}, Schedule: s, Settings: launch.Settings{Nodes: 3, Clients: 5}}, shrinkOptions{tries: 1, rate: 1, out: dir})
	if text, unread := os.ReadFile(file); exit.Of(err).Code != verdict.ExitInterrupted || string(text) != "earlier" {
		t.Errorf("shrink returned the exit code %d, want %d; shrunk.txt contains %q, want the earlier text; %v", exit.Of(err).Code, verdict.ExitInterrupted, text, unread)
	}
	if strings.Contains(said.String(), "no smaller schedule") {
		t.Errorf("shrink was interrupted before it tried a smaller schedule, but printed\n%s", said.String())
	}
}

func TestAReplayHasTheTimeLimitsOfTheOriginalRun(t *testing.T) {
	first := clitest.Plan(t, "default", "--leader-within", "1m", "--backend", "process", "--binary", "/usr/bin/false")
	about, err := json.Marshal(map[string]any{"options": first.Settings})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{"run.json": string(about), "check.json": "{}", chaos.ExecutedFile: "seed 1\nat 1s crash n1 for 1s\nend 3s\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f, err := saved.Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	replay, err := launch.Resolve(f.Request(filepath.Join(dir, chaos.ExecutedFile), 3, 1, "runs"))
	if err != nil {
		t.Fatalf("the settings of the replay are refused: %v", err)
	}
	if again := replay.Invocation().Command(); !strings.Contains(again, "--leader-within 1m0s") {
		t.Errorf("the command that replays a run with --leader-within 1m is %q, want the same flag", again)
	}
}
