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
package hunt
