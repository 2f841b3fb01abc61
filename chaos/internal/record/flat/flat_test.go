package flat

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
)

func TestAPlanIsAnnouncedWithTheWordsOfTheList(t *testing.T) {
	for plan, want := range map[string]string{"cut:b,remove:b": "partition remove", "start:new,add:new": "start add", "leave:b": "leave"} {
		f := fault.Fault{Kind: fault.Chain, Target: fault.All, Params: map[string]string{"plan": plan, "removed": "replaced"}}
		got := strings.Join(PlannedKinds(f), " ")
		if got != want {
			t.Errorf("%s: got %q, want %q", plan, got, want)
		}
	}
}
