package clusterhunt

import (
	"context"
	"fmt"
	"slices"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/promise"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/hunt"
	"raftlab/chaos/internal/search/summary"
)

// POSIX makes the name of a file durable only with an fsync of its directory. Ext4 and XFS also save it with an fsync of the file, and
// many stores rely on that. Some runs of a compose project get the strict disk, and this file decides what their failures mean.

// compareDisks repeats a run that has failed on the strict disk on the usual one, and returns the run that counts. A failure that needs
// the strict disk is a warning, unless the project promises to survive it. After the warning, the hunt draws this disk no more.
func (s *searcher) compareDisks(ctx context.Context, strict *hunt.Outcome) *hunt.Outcome {
	if len(strict.Symptoms) == 0 || !swarm.HasPosixDisk(strict.Run) || !isDrawnStrict(strict) {
		return strict
	}
	usual := s.execute(ctx, hunt.Outcome{Run: swarm.OnDisk(strict.Run, ""), Label: strict.Label, Model: strict.Model})

	s.Lock()
	defer s.Unlock()
	failsAnyway := slices.ContainsFunc(usual.Symptoms, func(other failure.Symptom) bool {
		return failure.Compare(strict.Symptoms[0].Identity(), other) != failure.Different
	})
	if s.Space.PromisesPosixDisks && !failsAnyway {
		s.examined(usual, nil)
		return strict
	}

	if !failsAnyway {
		s.Space.NeedsJournal = true
		strict.Kept = s.Summary.Warn(summary.Warning{Run: strict.Label, Kind: promise.PosixDisks, Dir: strict.Dir, Text: strictWarning(strict, usual)})
	}
	s.Release(strict)
	return usual
}

// isDrawnStrict is false for a fault that the user has named in --faults, which is a promise.
func isDrawnStrict(o *hunt.Outcome) bool { return !swarm.HasPosixDisk(swarm.OnDisk(o.Run, "")) }

func strictWarning(strict, usual *hunt.Outcome) string {
	comparison := "and not on one like ext4 (1 try)"
	switch {
	case usual.Interrupted || usual.Err != nil:
		comparison = "and its repetition on one like ext4 had no verdict"
	case len(usual.Symptoms) > 0:
		comparison = "and in another way on one like ext4"
	}
	return fmt.Sprintf("a run failed on a disk that keeps no name without an fsync of its directory, %s: %s; with --promised %s, this fails",
		comparison, humanize.Shorten(reasonOf(strict, strict.Symptoms), summary.LineMax), promise.PosixDisks)
}
