package execute

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/page/parcel"
)

// keepFailure saves the binaries of a failed run, so that a fix can be compared with them. For a compose project, it also writes the
// directory `finding`, which the user can attach to a bug report.
func keepFailure(ctx context.Context, stdout io.Writer, p *launch.Plan, result chaos.Result) {
	err := p.KeepPrograms(result.Dir)
	if err != nil {
		fmt.Fprintln(stdout, console.Indent+"could not save the binaries: "+humanize.OneLine(err))
	}
	symptoms := failure.Of(result)
	if p.Folder() == nil || len(symptoms) == 0 {
		return
	}

	finding := summary.Finding{Dir: result.Dir, Reason: result.Reason}
	hunt.Narrate(&finding, symptoms[:1]) // as on the console
	dir := filepath.Join(result.Dir, "finding")
	pack := Packer(ctx, p, p.Out)
	if err := pack(&finding, dir); err != nil {
		fmt.Fprintln(stdout, console.Indent+"could not package the finding: "+humanize.OneLine(err))
		return
	}
	fmt.Fprintln(stdout, "send    "+dir+"    # for a bug report")
}

// Packer returns a function that writes a finding into a directory, with all that another user needs to reproduce it. It reads the files of
// the project only once.
func Packer(ctx context.Context, p *launch.Plan, out string) func(*summary.Finding, string) error {
	sources, unread := p.Sources(ctx, out)
	return func(f *summary.Finding, dir string) error {
		run, err := saved.Read(f.Dir)
		if err != nil || unread != nil {
			return cmp.Or(unread, err)
		}
		run.Texts = p.Asked.Texts
		again, err := run.Plan(out)
		if err != nil {
			return err
		}

		flags := again.Invocation().RunFlags()
		if !run.Schedule.Upgrades() { // raftlab run would refuse it
			delete(flags, "image-old")
		}
		if !again.Virtual() { // its times are those of this machine
			delete(flags, "baseline")
		}
		story := f.Diagnosis.StoryLines()
		if len(story) == 0 {
			story = f.Facts
		}

		sent := parcel.Finding{
			Run: f.Dir, Title: cmp.Or(f.Title, f.Symptom), Reason: f.Reason, Story: story, Logs: f.Diagnosis.LogLines(),
			Schedule: run.Schedule.String(), Flags: flags, Exact: again.Virtual(),
		}
		if told := run.Failure.Only([]string{f.Told}); len(told) > 0 {
			sent.Subject = new(verdict.Violation(told[0]))
		}
		for _, cause := range f.Diagnosis.Causes[:min(1, len(f.Diagnosis.Causes))] {
			sent.Likely = []string{cause.String(), cause.Observation(), cause.Fix}
		}
		if len(f.Entries) > 0 { // the hunt of an application has guided its run, and has compared it with a control
			sent.Schedule = f.Regression()
			sent.Exact = false
		}
		return sources.Write(dir, sent)
	}
}
