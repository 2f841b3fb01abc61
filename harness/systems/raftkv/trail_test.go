package raftkv

import (
	"testing"

	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

func TestTheTrailOfACallHasEachTransientMishap(t *testing.T) {
	for _, m := range transient {
		app := applicationOf(t, new(oneKeyNode))
		c, ctx := app.newCall(t.Context(), true, script{mishaps: []mishap{m}})
		app.client.Put(ctx, "k", raftd.Value{Data: []byte("v")})
		c.end(t.Context())

		trail := c.complete(linearizability.Result{Outcome: linearizability.OK}).Trail
		if !trail.IsDisturbed() || trail.Attempts[0].Fault != m.String() {
			t.Errorf("after %+v, got the trail %+v", m, trail)
		}
	}
}

func TestTheTrailHasTheIndexOfALostReply(t *testing.T) {
	app := applicationOf(t, new(oneKeyNode))
	c, ctx := app.newCall(t.Context(), true, script{mishaps: []mishap{{reply: lost}}})
	app.client.Put(ctx, "k", raftd.Value{Data: []byte("v")})
	c.end(t.Context())

	executed := c.complete(linearizability.Result{Outcome: linearizability.OK}).Trail.Executed()
	if len(executed) != 1 || executed[0].Number != 1 || executed[0].Index != 7 || executed[0].Once == "" {
		t.Errorf("got %+v, want the first attempt, with its idempotency key and the index 7", executed)
	}
}

func TestAViolationNamesWhoIsToBlame(t *testing.T) {
	app := applicationOf(t, new(oneKeyNode))
	for isOfClient, report := range map[bool]func(string){true: app.report, false: app.reportNode} {
		c, _ := app.newCall(t.Context(), true, script{})
		report("quokka")
		c.end(t.Context())

		if result := c.complete(linearizability.Result{}); !result.Bug || result.Trail.IsToBlame != isOfClient {
			t.Errorf("got %+v with the trail %+v, want the client to be blamed: %t", result, result.Trail, isOfClient)
		}
	}
}
