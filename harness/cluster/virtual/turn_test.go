package virtual

import (
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/virtual/overlay"
	"raftlab/internal/virtual/wire"
)

func TestTheOperationsOfAClientShareATurnThatNoReplyWaitsFor(t *testing.T) {
	const apart = inputLag / 2
	for second, want := range map[wire.Op]time.Duration{wire.Input: inputLag, wire.Data: apart} {
		synctest.Test(t, func(t *testing.T) {
			client := &guest{k: &conductor{}, clock: &clock{}, process: &overlay.Process{Page: new(wire.Page)}}
			began := time.Now()
			client.tell(wire.Message{Op: wire.Input})
			time.Sleep(apart)
			client.tell(wire.Message{Op: second})

			due := client.due(time.Now()).Sub(began)
			if from := client.next.Sub(began); from != 0 || due != want {
				t.Errorf("with the message %d, the turn covers %v to %v, want 0s to %v", second, from, due, want)
			}
		})
	}
}
