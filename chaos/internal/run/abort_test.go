package run

import (
	"context"
	"errors"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness"
	"raftlab/internal/virtual/machine"
)

// endingBackend ends the context of the run while the cluster starts.
type endingBackend struct {
	end func()
}

func (b endingBackend) Start(context.Context, harness.System, int, *harness.RunDir) (harness.Cluster, error) {
	b.end()
	return nil, errors.New("n1 has asked for io_setup")
}

func TestAStartThatTheBackendAbortsIsNoInterrupt(t *testing.T) {
	for cause, want := range map[error]int{machine.ErrAborted: verdict.ExitEnvironment, context.Canceled: verdict.ExitInterrupted} {
		ctx, cancel := context.WithCancelCause(t.Context())
		backend := endingBackend{end: func() { cancel(cause) }}

		result, err := Test{System: store{}, Backend: backend, Schedule: crashOfN1(t), Out: t.TempDir()}.Run(ctx)
		if err == nil || result.ExitCode != want || strings.Contains(err.Error(), "interrupted") != (want == verdict.ExitInterrupted) {
			t.Errorf("%v: got the exit code %d, want %d; the error is %v", cause, result.ExitCode, want, err)
		}
	}
}
