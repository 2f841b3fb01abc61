package summary

import (
	"cmp"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record"
)

// StoryOfRun returns the story of the first symptom of a run. It is empty if only the verdict has the reason, as for an application.
func StoryOfRun(result verdict.Result, symptoms failure.Failure) report.Story {
	if len(symptoms) == 0 || result.Application != nil {
		return report.Story{}
	}

	run, err := report.ReadOpened(cmp.Or(result.Opened, record.Open(result.Dir)))
	if err != nil {
		return report.Story{}
	}
	return run.StoryOf(verdict.Violation(symptoms[0]))
}
