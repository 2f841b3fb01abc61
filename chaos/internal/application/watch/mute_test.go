package watch

import (
	"context"
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/backend/containers"
)

func TestAClientThatHangsUnderMuteDoesNotGetItsSixMinutesTwice(t *testing.T) {
	p := &project{sends: func(l *tap.Listener, since time.Duration) {
		if onTheSecond(since) && !l.Mutes() {
			redis{l, "worker", 1}.call("RPOP jobs", "$-1\r\n")
		}
	}}
	p.sockets = func(string, time.Duration) []containers.Connection {
		return []containers.Connection{{Peer: addressOf("db"), Port: 6379, ClientPort: 40000, Open: true}}
	}
	poll := steps.Step{Kind: steps.Kind{Sender: "worker", Receiver: "db", Message: "RPOP jobs"}}

	var took time.Duration
	r, _ := p.through(t, application.System{}, func(ctx context.Context, w *Watch) {
		w.StrikeAtStep()
		if _, _, err := w.TryStep(ctx, 1, steps.NewStrike(poll, steps.Mute), nil); err != nil {
			t.Error(err)
		}
		w.Healed()
		took = w.Recover(ctx, 1).Took
	})

	if got := symptoms(r); !slices.Equal(got, []string{"worker: asks for no work"}) || took > time.Minute {
		t.Errorf("after %v, the troubles are %q", took, got)
	}
}
