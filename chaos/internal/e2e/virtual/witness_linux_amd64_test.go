package virtual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

const witnessImage = "raftlab/witness:test"

var buildWitness = sync.OnceValue(func() error { return e2e.BuildServiceImage(witnessImage, "./testdata/witness") })

// witnessProject has the store of testdata/witness, and one of its clients. The API also gets a load and an invariant.
func witnessProject(t *testing.T, client, behaviour string) string {
	t.Helper()
	_, err := docker.FindImage(t.Context(), launch.NodeImage)
	testenv.Require(t, err)
	if err := buildWitness(); err != nil {
		t.Fatal(err)
	}

	text := "services:\n"
	for _, name := range []string{"store", client} {
		text += fmt.Sprintf("  %s: {image: %q, command: [%[1]s], environment: {BEHAVIOUR: %[3]q}}\n", name, witnessImage, behaviour)
	}
	if client == "api" {
		text += "x-raftlab:\n  load: {api: [/witness, pay]}\n  always:\n    charged once: {store: [/witness, doubled]}\n"
	}

	dir := t.TempDir()
	e2e.WriteFiles(t, dir, map[string]string{"docker-compose.yml": text})
	return dir
}

// inBothBackends executes a schedule whose faults must have evidence. The verdict does not matter.
func inBothBackends(t *testing.T, client, schedule string, check func(*testing.T, verdict.Result)) {
	for name, flags := range map[string][]string{"containers": nil, "virtual": inVirtualTime} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			flags := slices.Concat(flags, []string{"--converge-within", "20s", "--rate", "2"})
			got, r := e2e.RunProject(t, witnessProject(t, client, ""), schedule, flags...)

			lacksEvidence := func(f fault.Record) bool { return f.Evidence.Outcome != fault.Verified }
			if len(r.Faults) != strings.Count(schedule, " for ") || slices.ContainsFunc(r.Faults, lacksEvidence) {
				t.Fatalf("not each fault has evidence\n%s%s", got.Stdout, got.Stderr)
			}
			check(t, r)
		})
	}
}

const atCharge = "sender=api receiver=store message=POST+/charge/ID"

func TestACallerSeesEachFaultAtAStepAlikeInBothBackends(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	sees := map[steps.Fault]string{ // the error of the load
		steps.Reset:        "api saw a reset",
		steps.Close:        "api saw a close",
		steps.Truncate:     "api saw a part",
		steps.Late:         "",
		steps.Refuse:       "api saw an error reply",
		steps.KillReceiver: "api saw a close",
		steps.KillSender:   "a close",
		steps.PauseSender:  "",
		steps.Twice:        "",
		steps.Mute:         "api saw no acknowledgement",
		steps.Never:        "api saw a reset",
	}

	var schedule strings.Builder
	for i, name := range steps.Faults() {
		within := "within=100ms"
		if name == steps.Mute {
			within = ""
		}
		step := atCharge
		if name == steps.Truncate {
			step = "sender=store receiver=api message=200+to+POST+/charge/ID"
		}
		fmt.Fprintf(&schedule, "at %dms step fault=%s %s %s for 100ms\n", 100*i, name, step, within)
	}

	inBothBackends(t, "api", schedule.String()+"end 2s\n", func(t *testing.T, r verdict.Result) {
		for _, trial := range r.Application.Trials {
			struck := trial.Requests[len(trial.Requests)-1]
			got := strings.TrimPrefix(struck.Problem, "exit code 1: ")
			if want, isKnown := sees[trial.Strike.Fault]; !isKnown || got != want {
				t.Errorf("%s: the load has the error %q, want %q", trial.Strike.Fault, got, want)
			}
		}
	})
}

func TestAWaitingClientSeesEachFaultByTheClockAlikeInBothBackends(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	// Pauses, cuts and the restart behind a cut tell the client nothing. A reset needs a packet, so only a caller can see it.
	const schedule = `at 1s crash store for 1s
at 3s pause store for 1s
at 7s crash store signal=TERM for 1s
at 9s new-address store for 1s
at 11s partition store from=listener for 10s
at 12s crash store for 1s
end 22s
`
	inBothBackends(t, "listener", schedule, func(t *testing.T, r verdict.Result) {
		log, _ := os.ReadFile(filepath.Join(r.Dir, "nodes", "listener", "log"))
		got := regexp.MustCompile(`saw .*`).FindAllString(string(log), -1)
		if want := []string{"saw a close", "saw a close", "saw a close"}; !slices.Equal(got, want) {
			t.Errorf("the client %q, want %q", got, want)
		}
	})
}

// outcomeOf executes one fault at a step in virtual time, and returns "finding", "suspicion", "pass", or else the output.
func outcomeOf(t *testing.T, client, behaviour, strike string) string {
	t.Helper()
	flags := slices.Concat(inVirtualTime, []string{"--converge-within", "10s", "--rate", "2"})
	got, r := e2e.RunProject(t, witnessProject(t, client, behaviour), "at 1s step "+strike+" for 100ms\nend 2s\n", flags...)

	switch {
	case got.Code == verdict.ExitFail:
		return "finding"
	case got.Code == verdict.ExitPass && len(r.Application.Suspicions) == 1:
		return "suspicion"
	case got.Code == verdict.ExitPass && len(r.Application.Suspicions) == 0:
		return "pass"
	}
	return got.Stdout + got.Stderr
}

func TestTwiceBlamesOnlyAnApplicationThatKnowsARequestAgainTooLate(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for behaviour, want := range map[string]string{"reads-first": "pass", "adds reads-first": "finding", "adds": "suspicion"} {
		if got := outcomeOf(t, "api", behaviour, "fault=twice "+atCharge); got != want {
			t.Errorf("seed 1, %s: want %s, got %s", behaviour, want, got)
		}
	}
}

func TestMuteBlamesOnlyAClientWhoseWorkHasStopped(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const atPoll = "sender=poller receiver=store message=POST+/jobs nth=0"
	for _, c := range []struct{ client, behaviour, step, want string }{
		{"poller", "", atPoll, "pass"}, // after two minutes
		{"poller", "poller-waits", atPoll, "finding"},
		{"poller", "login-waits", atPoll, "finding"},
		{"api", "api-waits", atCharge, "suspicion"},
	} {
		if got := outcomeOf(t, c.client, c.behaviour, "fault=mute "+c.step); got != c.want {
			t.Errorf("seed 1, %s %s: want %s, got %s", c.client, c.behaviour, c.want, got)
		}
	}
}
