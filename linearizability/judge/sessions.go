package judge

import (
	"context"
	"fmt"

	"raftlab/linearizability"
)

// The checker repeated returns Undecided, unless a client sent a write more than once and the write succeeded.
func repeated(_ context.Context, history []linearizability.Operation) linearizability.Finding {
	again, answered := 0, 0
	for _, op := range history {
		if op.Attempts > 1 {
			again++
			if op.Outcome == linearizability.OK {
				answered++
			}
		}
	}
	f := linearizability.Finding{Verdict: linearizability.Pass, Examined: fmt.Sprintf("%d writes were sent more than once, and %d of them succeeded", again, answered)}
	if answered == 0 {
		f.Verdict, f.Reason = linearizability.Undecided, "no retried write succeeded, so the run did not test retries"
	}
	return f
}
