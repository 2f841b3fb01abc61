package chaos

import (
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/inject"
)

type (
	// Result has the Verdict of a run with its Reason, its Seed, its directory Dir, its Checks, the report Linearizable about its history,
	// and its measurements. The run directory has it in run.json and check.json.
	Result = verdict.Result
	// Verdict is the result of a run or of a check, such as Pass.
	Verdict = verdict.Verdict
	// Check has the Name of one check, its Verdict, and the Reason.
	Check = verdict.Check
	// Bounds limit how long clients may wait.
	Bounds = record.Bounds
	// About says how a run was started.
	About = record.About
)

// The verdicts. Only a check can be Nothing: it had nothing to look at.
const (
	Pass        = verdict.Pass
	Fail        = verdict.Fail
	Unknown     = verdict.Unknown
	Environment = verdict.Environment
	Nothing     = verdict.Nothing
)

// ExecutedFile is the file in Result.Dir with the schedule that repeats the run. `raftlab replay` executes it.
const ExecutedFile = inject.ExecutedFile
