// Package hunt has what the hunts of an application (package apphunt) and of a cluster (package clusterhunt) share: their options, the
// execution of runs, the counts, and the progress. Package summary has the result.
//
//	h.Conduct(ctx, func(ctx context.Context, s *hunt.State) error {
//		first, err := s.RunFirst(ctx, load, nil) // without faults
//		atATime, err := s.Fit(first)             // what fits the system
//		o := s.Run(ctx, hunt.Outcome{Run: schedule})
//		...
//	})
//
// One lock, that of State, guards what the goroutines of a hunt share.
//
// # The parts of a hunt
//
//   - Package ledger has the named entries of an application, or the scenarios of a cluster. It alone gives each its status, and all
//     results read that. Package applist makes the entries.
//   - Package rounds generates short plans that cover pairs of situations, and tries faults at the disk calls of a store. Package swarm
//     draws storms and timed runs, and has the one queue of all runs.
//   - failure.Compare decides whether two runs have failed in the same way, for grouping, shrinking, known.yml and the test of a fix.
//   - Package findings groups the failed runs, package shrinking searches for a smaller run, and package retest decides whether a fix has
//     worked.
//   - Package summary has hunt.json, the verdict, and the one document of the console and both pages.
package hunt
