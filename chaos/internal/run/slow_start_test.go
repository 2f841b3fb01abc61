package run

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

type refusing struct{ harness.System }

func (refusing) Ready(context.Context, string) error { return errors.New("connection refused") }

type slowBackend struct{}

func (slowBackend) Start(ctx context.Context, s harness.System, _ int, _ *harness.RunDir) (harness.Cluster, error) {
	err := s.Ready(ctx, "db1:9")
	<-time.After(time.Minute)
	return nil, err
}

func TestTheMessageAboutASlowStartSaysWhyTheNodesAreNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		p := assembled(t, Test{System: refusing{}, Backend: slowBackend{}, StartTimeout: time.Hour, Say: func(line string) { said = append(said, line) }})
		if _, _, err := p.startup.startSystem(t.Context()); err == nil {
			t.Error("the cluster started, although its node refused connections")
		}
		if want := "still waiting after 5s for the nodes to be ready: db1:9: connection refused"; len(said) != 3 || !strings.HasSuffix(said[0], want) {
			t.Errorf("in one minute, the run printed %q; want %q, and two more lines", said, want)
		}
	})
}

// buildingBackend describes its own wait.
type buildingBackend struct{ slowBackend }

func (b buildingBackend) Start(ctx context.Context, s harness.System, nodes int, run *harness.RunDir) (harness.Cluster, error) {
	s.(*startingSystem).WaitsFor(func(ctx context.Context) string {
		return "db1: " + s.Ready(ctx, "db1:9").Error() + ", and is not healthy"
	})
	return b.slowBackend.Start(ctx, s, nodes, run)
}

func TestTheMessageAboutASlowStartHasTheWordsOfTheBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		p := assembled(t, Test{System: refusing{}, Backend: buildingBackend{}, StartTimeout: time.Hour, Say: func(line string) { said = append(said, line) }})
		if _, _, err := p.startup.startSystem(t.Context()); err == nil || len(said) == 0 || !strings.HasSuffix(said[0], "db1: connection refused, and is not healthy") {
			t.Errorf("the start returned %v and printed %q, want the description of the backend", err, said)
		}
	})
}

// demanding is a store that demands a token. Like raftd, it says that it is ready.
type demanding struct {
	store
	reason string
}

func (s demanding) Do(context.Context, linearizability.Operation) linearizability.Result {
	return linearizability.Result{Outcome: linearizability.Failed, Error: s.reason}
}

func (s demanding) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

// talking is a cluster whose nodes write a log.
type talking struct{ harness.Cluster }

func (talking) Log(_ context.Context, _ string, w io.Writer) error {
	_, err := io.WriteString(w, "started\nwaiting for a licence\n")
	return err
}

func TestAStoreThatServesNoOperationIsRefusedBeforeTheFirstFault(t *testing.T) {
	for reason, want := range map[string]string{"401 Unauthorized: the token is missing\n": "401 Unauthorized: the token is missing (", "": "waiting for a licence"} {
		synctest.Test(t, func(t *testing.T) {
			x := Test{System: demanding{reason: reason}, Cluster: talking{newSlowCluster(0, 0)}, Schedule: crashOfN1(t), Out: t.TempDir(), StartTimeout: time.Hour}
			began := time.Now()
			result, err := x.Run(t.Context())
			if err == nil || result.Verdict != verdict.Environment || !strings.Contains(result.Reason, want) || strings.Contains(result.Reason, "did not start") || len(result.Faults) > 0 || time.Since(began) > 15*time.Second {
				t.Errorf("after %v, Run returned the verdict %s, the reason %q, %d faults and the error %v; want ENVIRONMENT with %q, and no fault, within 15s",
					time.Since(began), result.Verdict, result.Reason, len(result.Faults), err, want)
			}
		})
	}
}

// lacking is a client program without the functions of the workload.
type lacking struct{ demanding }

func (lacking) Ended() (int, error) { return 0, nil }

func TestTheAdviceForAClientProgramThatServesNothingNamesItsFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := Test{System: lacking{demanding{reason: "unknown function"}}, Cluster: newSlowCluster(0, 0), Schedule: crashOfN1(t), Out: t.TempDir(), StartTimeout: time.Hour}
		if result, _ := x.Run(t.Context()); !strings.Contains(result.Reason, "--functions get,put") || strings.Contains(result.Reason, "raftd") {
			t.Errorf("the reason is %q, want the flag --functions, and nothing about raftd", result.Reason)
		}
	})
}

// withoutETag is a store without ETags, so every cas fails. Validate reports this only after ten other operations.
type withoutETag struct {
	store
	answers *atomic.Int32
}

func (s withoutETag) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	if op.Kind == linearizability.CAS {
		return linearizability.Result{Outcome: linearizability.Failed}
	}
	s.answers.Add(1)
	return linearizability.Result{Outcome: linearizability.OK}
}

func (s withoutETag) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

func (s withoutETag) Validate() error {
	if s.answers.Load() < 10 {
		return nil
	}
	return errors.New("no reply contains an ETag")
}

func TestTheRunEndsDuringTheWarmUpIfTheAdapterDoesNotFitTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := Test{System: withoutETag{answers: &atomic.Int32{}}, Cluster: newSlowCluster(0, 0), Schedule: crashOfN1(t), Out: t.TempDir()}
		began := time.Now()
		result, err := x.Run(t.Context())
		if !errors.Is(err, control.ErrOption) || !strings.Contains(result.Reason, "no reply contains an ETag") || time.Since(began) > 5*time.Second {
			t.Errorf("after %v, Run returned the error %v and the reason %q; want the error of the adapter within 5s", time.Since(began), err, result.Reason)
		}
	})
}

// provenLate is an adapter whose description has fitted after some answers.
type provenLate struct {
	store
	at time.Time
}

func (s provenLate) Prove(context.Context, harness.Cluster, time.Duration, control.Recording) bool {
	return !time.Now().Before(s.at)
}

func TestNoFaultComesBeforeTheDescriptionOfAStoreHasFitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const unproven = 20 * time.Second
		answer := func() linearizability.Outcome { return linearizability.OK }
		system := provenLate{store{answer: answer}, time.Now().Add(unproven)}
		result, err := Test{System: system, Cluster: newSlowCluster(0, 0), Schedule: crashOfN1(t), Out: t.TempDir(), StartTimeout: time.Hour}.Run(t.Context())
		if err != nil || len(result.Faults) != 1 || result.Faults[0].From < unproven/2 {
			t.Errorf("Run returned the error %v and the faults %+v; want one fault, after %v", err, result.Faults, unproven)
		}
	})
}

// withoutAnswer is a store whose client program has given no answer.
type withoutAnswer struct {
	demanding
	err error
}

func (s withoutAnswer) Err() error { return s.err }

func TestAnInterruptIsNotTheFaultOfAClientThatStillStarts(t *testing.T) {
	for want, err := range map[int]error{verdict.ExitInterrupted: harness.ErrStarting, verdict.ExitEnvironment: errors.New("the client program ended")} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			result, _ := Test{System: withoutAnswer{err: err}, Cluster: newSlowCluster(0, 0), Schedule: crashOfN1(t), Out: t.TempDir(), StartTimeout: time.Hour}.Run(ctx)
			if result.ExitCode != want {
				t.Errorf("after an interrupt, with the client error %v, the exit code is %d (%s), want %d", err, result.ExitCode, result.Reason, want)
			}
		})
	}
}
