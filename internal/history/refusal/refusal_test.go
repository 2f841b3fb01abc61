package refusal

import "testing"

func TestAFieldSpeaksOfAFollowerOnlyIfItIsSet(t *testing.T) {
	for text, want := range map[string]bool{
		`status OK {"ok":false,"not_leader":true}`:                  true,
		`status OK {"ok":false,"not_leader":false}`:                 false,
		`status OK {"redirect":{"leader_id":"n1"}}`:                 true,
		`status OK {"redirect":null,"redirect_to":"","error":"no"}`: false,
	} {
		if ByFollower(text) != want {
			t.Errorf("for %s, got %t", text, !want)
		}
	}
}
