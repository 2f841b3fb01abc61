package clusterhunt

import (
	"context"
	"fmt"
	"slices"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/promise"
)

// POSIX makes the name of a file durable only with an fsync of its directory. Ext4 and XFS also save it with an fsync of the file, and
// many stores rely on that. Some runs of a compose project get the strict disk, and this file decides what their failures mean.

// compareDisks repeats a run that has failed on the strict disk on the usual one, and returns the run that counts. A failure that does
// not repeat there may need the strict disk, or be a rare race. So it keeps the hunt from passing until the project says whether it promises
// to survive that disk. The hunt draws this disk no more.
func (s *searcher) compareDisks(ctx context.Context, strict *hunt.Outcome) *hunt.Outcome {
	if len(strict.Symptoms) == 0 || !swarm.HasPosixDisk(strict.Run) || !isDrawnStrict(strict) {
		return strict
	}
	usual := s.execute(ctx, hunt.Outcome{Run: swarm.OnDisk(strict.Run, ""), Label: strict.Label, Model: strict.Model})

	s.Lock()
	defer s.Unlock()
	failsAnyway := slices.ContainsFunc(usual.Symptoms, func(other failure.Symptom) bool {
		return strict.Symptoms[0].Resembles(other) != failure.Different
	})
	if s.Space.PromisesPosixDisks && !failsAnyway {
		s.examined(usual, nil)
		return strict
	}

	if !failsAnyway {
		s.Space.NeedsJournal = true
		strict.Kept = !s.Summary.JoinUndecided(summary.Undecided{
			Outcome: string(verdict.Unknown), Runs: 1, Check: summary.PosixDisk, Reason: strictReason(strict, usual), Dir: strict.Dir, Unexcused: true,
		})
	}
	s.Release(strict)
	return usual
}

// isDrawnStrict is false for a fault that the user has named in --faults, which is a promise.
func isDrawnStrict(o *hunt.Outcome) bool { return !swarm.HasPosixDisk(swarm.OnDisk(o.Run, "")) }

func strictReason(strict, usual *hunt.Outcome) string {
	comparison := "but not on an ext4-like one (1 attempt)"
	switch {
	case usual.Interrupted || usual.Err != nil:
		comparison = "and its rerun on an ext4-like one had no verdict"
	case len(usual.Symptoms) > 0:
		comparison = "and differently on an ext4-like one"
	}
	return fmt.Sprintf("a run failed on a disk that loses directory entries unless the directory is fsynced, %s: %s; with --promised %s, this fails",
		comparison, humanize.Shorten(reasonOf(strict, strict.Symptoms), summary.LineMax), promise.PosixDisks)
}
