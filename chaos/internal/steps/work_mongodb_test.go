package steps

import "testing"

func TestTakingAJobFromMongoDBIsNoEffect(t *testing.T) {
	for message, want := range map[string]Purpose{"tailing getMore jobs": Queues, "findOneAndDelete jobs": Removes, "update jobs": Effect} {
		write := Kind{Sender: "worker", Receiver: "db", Message: message}
		request := Request{Stored: []Stored{{Kind: Kind{Sender: "api", Receiver: "db", Message: "insert jobs"}}, {Kind: write}}}
		if got := request.PurposeOf(write); got != want {
			t.Errorf("%s has the purpose %v, want %v", message, got, want)
		}
	}
}
