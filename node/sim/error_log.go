package sim

import (
	"fmt"
	"slices"
	"time"
)

// errorLog counts the errors that one node meets in the second phase. No fault explains them any more, so an error that keeps coming
// back usually says why the cluster is stuck. The log changes only itself.
type errorLog []repeatedError

// repeatedError is the failures of one task.
type repeatedError struct {
	task  task
	times int
	last  error
	at    time.Duration // of the last one
}

// task is what a node has failed to do. It completes the sentence "n2 has failed 9 times to".
type task string

// servingClients fails at every node of a stuck cluster, so it tells less than any other task.
const servingClients task = "serve a client"

// An error is repeated if it has occurred repeatsMin times, and has not been gone for repeatsEnded.
const (
	repeatsMin   = 3
	repeatsEnded = liveWithin / 3
)

func (l *errorLog) add(t task, err error, now time.Duration) {
	i := slices.IndexFunc(*l, func(e repeatedError) bool { return e.task == t })
	if i < 0 {
		i = len(*l)
		*l = append(*l, repeatedError{})
	}
	(*l)[i] = repeatedError{t, (*l)[i].times + 1, err, now}
}

// outranks reports whether an error tells more about a stall than another one.
func (e repeatedError) outranks(other repeatedError) bool {
	if (e.task == servingClients) != (other.task == servingClients) {
		return other.task == servingClients
	}
	return e.times > other.times
}

// quoteRepeatedError returns a sentence with the most telling repeated error of some nodes, or an empty string.
func quoteRepeatedError(nodes []*node, now time.Duration) (quote string) {
	best := repeatedError{task: servingClients}
	for _, m := range nodes {
		for _, e := range m.errors {
			if e.times >= repeatsMin && now-e.at < repeatsEnded && e.outranks(best) {
				best = e
				quote = fmt.Sprintf("%v has failed %d times to %s since the faults ended: %v", m.id, e.times, e.task, e.last)
			}
		}
	}
	return quote
}
