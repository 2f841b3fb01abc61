// Package shrinking searches for a smaller run that fails in the same way. A hunt, `raftlab shrink` and package chaostest all use it, and
// differ only in how they execute a run and in what they can afford:
//
//	search := shrinking.New(original, result, symptoms)
//	search.Execute = func(ctx context.Context, c schedule.Candidate) (shrinking.Run, error) { ... search.Kept(...) ... }
//	err := search.Shrink(ctx)
//	smallest := search.Smallest
//
// The search has two stages, between which a hunt does other work. Begin has the few tries that gain most: the last storm alone, a cut at
// the violation, no faults at all, and a run without each special fault. Reduce then tries the candidates of a schedule.Shrinker.
//
// These remove faults, actions, time, settings and clients, and at last make the values smaller. A kill takes the place of a power cut if
// the run still fails with it. The search never accepts a stale read in place of a lost write.
//
// # What a failure needs
//
// A title names a fault only once a run has passed without it. After any change of a schedule, the same seed gives a different run, so
// one pass can be luck. Two conclusions therefore need a comparison of several runs in virtual time (needs.go): that a failure needs
// large values, and that it needs a special fault which its known finding does not list. The failed schedule must fail again with four of
// at most ten further seeds, and the milder one must pass in nine runs of nine.
//
// A storm with more than twelve actions counts as not shrunk. Most of its faults have nothing to do with the bug, so they do not show
// which bug it is.
package shrinking
