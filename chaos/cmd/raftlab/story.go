package main

import (
	"fmt"
	"io"

	"raftlab/chaos"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/page/report"
)

// printStory prints the title, the story and the causes of the first symptom of a cluster's run, as its report has them.
func printStory(stdout io.Writer, result chaos.Result, symptoms failure.Failure) {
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

func printOtherSymptom(stdout io.Writer, name, former string) {
	fmt.Fprint(stdout, paragraph(fmt.Sprintf("this is another symptom: %q, not %q", name, former)))
}
