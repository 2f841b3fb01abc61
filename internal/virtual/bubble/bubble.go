// Package bubble contains what package virtual and those who run it agree on.
package bubble

import "context"

// SeedsFlag is the flag of a test program with the number of seeds. Its short name is -seeds, unless the program has its own such flag.
const SeedsFlag = "raftlab.seeds"

// OutVariable is the environment variable that tells a test where to store its run directories. The program that has started the test
// reads the verdicts from there.
const OutVariable = "RAFTLAB_CHILD_OUT"

// Ending ends the nodes of a cluster, and returns those that remain.
type Ending func() (left []string)

type endings struct{}

// WithEndings returns a context in which a cluster leaves the end of its nodes to the caller. A node can stop the virtual clock while it
// shuts down, so the run must be recorded before.
func WithEndings(ctx context.Context, postponed *[]Ending) context.Context {
	return context.WithValue(ctx, endings{}, postponed)
}

// Postpone reports whether ctx is from WithEndings. If so, the caller of WithEndings calls end.
func Postpone(ctx context.Context, end Ending) bool {
	postponed, ok := ctx.Value(endings{}).(*[]Ending)
	if ok {
		*postponed = append(*postponed, end)
	}
	return ok
}
