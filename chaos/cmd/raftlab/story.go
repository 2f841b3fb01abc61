package main

import (
	"fmt"
	"io"

	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/summary"
	"raftlab/chaos/report"
)

// printStory prints the title, the story and the causes of the first symptom of a cluster's run, as its report has them.
func printStory(stdout io.Writer, dir string, symptoms failure.Failure) {
	if stdout == io.Discard {
		return
	}
	story := storyOf(dir, symptoms)
	if story.Headline == "" {
		return
	}

	for _, line := range summary.StoryLines(story.Headline, story.Diagnosis) {
		fmt.Fprintln(stdout, line)
	}
}

// storyOf is empty if only the verdict has the reason, as for an application.
func storyOf(dir string, symptoms failure.Failure) report.Story {
	if len(symptoms) == 0 {
		return report.Story{}
	}
	run, err := report.Read(dir)
	if err != nil || run.Application != nil {
		return report.Story{}
	}
	return run.StoryOf(symptoms[0].Check.Name, symptoms[0].Kind)
}

func printOtherSymptom(stdout io.Writer, name, former string) {
	fmt.Fprint(stdout, paragraph(fmt.Sprintf("this is another symptom: %q, and not %q", name, former)))
}
