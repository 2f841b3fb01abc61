package console

import (
	"fmt"
	"io"

	"raftlab/chaos"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/page/report"
)

// PrintStory prints the title, the story and the causes of the first symptom of a cluster's run, as its report has them.
func PrintStory(stdout io.Writer, result chaos.Result, symptoms failure.Failure) {
	if stdout == io.Discard {
		return
	}
	story := summary.StoryOfRun(result, symptoms)
	if story.Headline == "" {
		return
	}

	for _, line := range report.ConsoleLines(story.Headline, story.Diagnosis) {
		fmt.Fprintln(stdout, line)
	}
}

// PrintOtherSymptom says that a replay has failed in another way than its original run.
func PrintOtherSymptom(stdout io.Writer, name, former string) {
	fmt.Fprint(stdout, Paragraph(fmt.Sprintf("this is another symptom: %q, not %q", name, former)))
}

// ClientProblems describes signs of defects in the client program.
func ClientProblems(client string, result chaos.Result) (texts []string) {
	if client == "" {
		return nil
	}
	if result.Verdict == chaos.Fail && report.BlamesFailure(result.Linearizable) {
		texts = append(texts, report.FailureHint)
	}
	return texts
}
