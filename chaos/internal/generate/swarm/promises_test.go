package swarm

import "testing"

func TestTheWordNonePromisesEverything(t *testing.T) {
	words, err := ParseExceptions("none")
	if err != nil || len(words) > 0 {
		t.Errorf("got %q, and the error %v", words, err)
	}
}
