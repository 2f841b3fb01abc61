package main

import "testing"

func TestAServerThatHasStoppedItsRaftHasNoStatus(t *testing.T) {
	for state, want := range map[string]string{"cluster member": "ok", "failed": "failed"} {
		answer := statusOf("Address: tcp:10.213.9.12:6644\nStatus: " + state + "\nRole: follower\nTerm: 3\n")
		if answer["outcome"] != want {
			t.Errorf("the status %q gives %v, want the outcome %s", state, answer, want)
		}
	}
}
