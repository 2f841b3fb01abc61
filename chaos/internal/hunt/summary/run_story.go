package summary

import (
	"fmt"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
)

// StoryOfRun returns the story of the first symptom of a run. It is empty if only the verdict has the reason, as for an application.
func StoryOfRun(dir string, symptoms failure.Failure) report.Story {
	if len(symptoms) == 0 {
		return report.Story{}
	}
	run, err := report.Read(dir)
	if err != nil || run.Application != nil {
		return report.Story{}
	}
	return run.StoryOf(symptoms[0].Check.Name, symptoms[0].Kind)
}

// ReasonBesideStory returns the reason of a verdict. If several keys are not linearizable, it names the one of StoryOfRun.
func ReasonBesideStory(r verdict.Result) string {
	symptoms := failure.Of(r)
	others := len(r.Linearizable.Failing()) - 1
	if others < 1 || len(symptoms) == 0 || symptoms[0].Diagnosed() == "" || strings.HasPrefix(r.Reason, symptoms[0].Reason) {
		return r.Reason
	}
	return fmt.Sprintf("%s (and %s more)", symptoms[0].Reason, humanize.Count(others, "key"))
}
