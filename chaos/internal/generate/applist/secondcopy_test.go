package applist

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/backend/containers"
)

func TestASecondCopyIsPromisedOnlyByTheFileOrByName(t *testing.T) {
	known := &application.Record{Load: shop.Load, Baseline: &application.Baseline{}}
	var request steps.Request
	for _, hop := range [][3]string{{steps.Load, "proxy", "POST /"}, {"proxy", "api", "POST /"}, {"api", "cache", "SET"}} {
		kind := steps.Kind{Sender: hop[0], Receiver: hop[1], Message: hop[2]}
		request.Steps = append(request.Steps, steps.Listed{Step: steps.Step{Kind: kind, Nth: 1}, Durable: true})
		known.Containers = append(known.Containers, application.Container{Name: kind.Receiver, Service: kind.Receiver})
	}
	known.Links = []application.Link{{Client: "proxy", Server: "api"}, {Client: "api", Server: "cache"}}
	known.Baseline.Steps.Requests = []steps.Request{request}

	for _, c := range []struct {
		api containers.Scaling
		Subject
		want string
	}{
		{containers.Single, Subject{}, ""},
		{containers.Unsaid, Subject{}, "second-copy api promised=no"},
		{containers.Unsaid, Subject{Only: []string{"second-copy"}}, "second-copy api promised=no"},
		{containers.Unsaid, Subject{Only: []string{"second-copy api"}}, "second-copy api"},
		{containers.Scales, Subject{}, "second-copy api"},
		{containers.Scales, Subject{NotPromised: scope.Exceptions{"second-copy"}}, ""},
		{containers.Scales, Subject{NotPromised: scope.Exceptions{"stop"}}, ""},
	} {
		c.Application = known
		c.Possible = func(fault.Fault) error { return nil }
		c.Scalings = map[string]containers.Scaling{"proxy": containers.Unsaid, "api": c.api, "cache": containers.Unsaid}
		list, err := New(c.Subject)
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		for _, e := range list.Entries {
			if e.Fault == secondCopy {
				got = append(got, e.Events[0].Fault.String())
			}
			if isUnpromised(e) && (e.Phase == ledger.RedundantPhase) != (len(c.Only) == 0) {
				t.Errorf("with only %q, what can give only a suspicion is in the part %d", c.Only, e.Phase)
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("with the scaling %d, only %q and not %q, the list has %q, want %q", c.api, c.Only, c.NotPromised, got, c.want)
		}
	}
}
