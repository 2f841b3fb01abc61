package steps

import "testing"

func TestTakingAJobFromMongoDBIsNoEffect(t *testing.T) {
	for message, want := range map[string]Purpose{"tailing getMore jobs": Queues, "findOneAndDelete jobs": Removes, "update jobs": Effect} {
		write := storedOf("worker", message, 1)
		request := Request{Stored: []Stored{storedOf("api", "insert jobs", 1), write}}
		if got := request.PurposeOf(write); got != want {
			t.Errorf("%s has the purpose %v, want %v", message, got, want)
		}
	}
}
