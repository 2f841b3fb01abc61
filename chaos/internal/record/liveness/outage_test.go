package liveness

import (
	"testing"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// historyOf has an operation of 10 ms for each letter, at even times: a write or a read, which fails if the letter is small.
func historyOf(letters string, spacing time.Duration) (ops []linearizability.Operation) {
	for n, letter := range letters {
		op := linearizability.Operation{Kind: linearizability.Put, Call: time.Duration(n) * spacing}
		op.Return = op.Call + 10*time.Millisecond
		op.Outcome = linearizability.OK
		if letter == 'r' || letter == 'R' {
			op.Kind = linearizability.Get
		}
		if letter == 'r' || letter == 'w' {
			op.Outcome = linearizability.Failed
		}
		if letter != '.' {
			ops = append(ops, op)
		}
	}
	return ops
}

func TestAnOutageLastsWhileClientsTryAndNoWriteSucceeds(t *testing.T) {
	for letters, millis := range map[string]time.Duration{
		"WwwwW":                  310,
		"WwRRRRRRRRRRRRRwW":      1510, // reads do not end it
		"WrrrW":                  310,  // no client gets as far as a write
		"WRRRW":                  10,
		"WWWr........WWW":        10, // no client tried
		"WWWw..............wWWW": 110,
		"wwwWW":                  10, // the cluster was starting
		"Wwww":                   210,
	} {
		got, _ := OutagesOf(historyOf(letters, 100*time.Millisecond), nil).Longest()
		if got != millis*time.Millisecond {
			t.Errorf("%s: got %v, want %d ms", letters, got, millis)
		}
	}
}

func TestASlowLoadDoesNotDivideAnOutage(t *testing.T) {
	got, _ := OutagesOf(historyOf("Www.wwW", 2*time.Second), nil).Longest()
	if got < 8*time.Second {
		t.Errorf("got %v, but writes failed for 8 s", got)
	}
}

func TestATimeWithoutAReportedLeaderIsNoOutageIfWritesSucceed(t *testing.T) {
	got, _ := OutagesOf(historyOf("WWWWWWWWWW", 100*time.Millisecond), []control.Interval{{To: time.Second}}).Longest()
	if got > 100*time.Millisecond {
		t.Errorf("got %v, but a write succeeded every 100 ms", got)
	}
}
