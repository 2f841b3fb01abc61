package docker

import (
	"errors"
	"testing"
)

func TestOnlyATakenPortIsTriedAgain(t *testing.T) {
	taken := errors.New("Error starting userland proxy: listen tcp4 127.0.0.1:32780: bind: address already in use")
	other := errors.New("no such image")

	for name, answers := range map[string][]error{
		"a free port follows":  {taken, taken, nil},
		"the port stays taken": {taken, taken, taken, taken},
		"another error":        {other},
	} {
		calls := 0
		err := retryTakenPorts(func() error {
			calls++
			return answers[min(calls, len(answers))-1]
		})
		if calls != len(answers) || err != answers[len(answers)-1] {
			t.Errorf("%s: got %v after %d starts, want the last of %v", name, err, calls, answers)
		}
	}
}
