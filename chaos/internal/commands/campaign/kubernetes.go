package campaign

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness/cluster/kubernetes"
)

const (
	// terminationLog is a file in each pod. Kubernetes stores its content in the status of the pod, and keeps it even if the machine
	// of the pod is lost.
	terminationLog = "/dev/termination-log"
	jobInterval    = 2 * time.Second // time between two queries for the state of the pods
	emptyJobsMax   = 3               // if so many Jobs in a row return no new result, the campaign ends
)

// onKubernetes runs the parts of the campaign in a Job. If a pod is deleted after its part has finished, the result is lost, but
// Kubernetes does not repeat the part. onKubernetes therefore runs the parts without a result in another Job.
func (c *Campaign) onKubernetes(ctx context.Context, t *totals) error {
	jobs := 0 // number of Jobs since the last new result
	for missing := t.missing(); len(missing) > 0 && ctx.Err() == nil && !t.enough(); jobs++ {
		if jobs == emptyJobsMax {
			return errors.New("the pods finish, but Kubernetes returns no results for their parts")
		}
		if err := c.runJob(ctx, t, missing); err != nil {
			return err
		}
		if left := t.missing(); len(left) < len(missing) {
			missing, jobs = left, 0
		}
	}
	return nil
}

// runJob runs the given parts as an Indexed Job, with one pod for each part. Kubernetes replaces a pod that is interrupted.
func (c *Campaign) runJob(ctx context.Context, t *totals, parts []int) error {
	j, err := kubernetes.CreateJob(ctx, "", "raftlab-campaign-", c.jobSpec(parts))
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Progress, "started job %s\n", j.Name)
	defer func() {
		if err := j.Delete(); err != nil {
			fmt.Fprintf(c.Progress, "job %s was not deleted: %s\n", j.Name, humanize.Error(err))
		}
	}()
	tick := time.NewTicker(jobInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		// Query the Job before the pods: if the Job has ended, all pods already have their results.
		ended, err := j.Ended(ctx)
		if err == nil {
			err = t.readPods(ctx, j, parts)
		}
		if err == nil && len(t.results) == 0 {
			if stuck := j.Stuck(ctx); stuck != nil {
				return stuck
			}
		}
		switch {
		case err != nil && ctx.Err() == nil:
			fmt.Fprintf(c.Progress, "cannot read the state of job %s, trying again: %s\n", j.Name, humanize.Error(err))
		case strings.Contains(ended, "Complete: "), t.enough():
			return nil
		case strings.Contains(ended, "Failed: "):
			return whyFailed(ctx, j, ended)
		}
	}
}

// whyFailed returns the last line of a failed pod, because the Job is deleted with its logs. Without one, it returns the condition of the Job.
func whyFailed(ctx context.Context, j kubernetes.Job, condition string) error {
	said, err := j.Pods(ctx, `{range .items[?(@.status.phase=="Failed")]}{.status.containerStatuses[0].state.terminated.message}{"\n"}{end}`)
	if err != nil || said == "" {
		return errors.New(condition)
	}
	return errors.New("a pod failed: " + strings.TrimPrefix(said[strings.LastIndexByte(said, '\n')+1:], "raftlab: "))
}

// readPods adds the results of all pods that have finished, and notes the pods that have begun. The pod with index i of the Job runs the
// part parts[i]. The status of the Job cannot tell how many pods were lost, because it does not count evicted pods; see jobSpec.
func (t *totals) readPods(ctx context.Context, j kubernetes.Job, parts []int) error {
	const index = `{.metadata.labels.batch\.kubernetes\.io/job-completion-index}`
	out, err := j.Pods(ctx, `{range .items[?(@.status.phase!="Pending")]}`+index+` pod {.metadata.name}{"\n"}{end}`+
		`{range .items[?(@.status.phase=="Succeeded")]}`+index+` {.status.containerStatuses[0].state.terminated.message}{"\n"}{end}`)
	if err != nil {
		return err
	}
	for line := range strings.Lines(out) {
		index, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		i, err := strconv.Atoi(index)
		if err != nil {
			continue
		}
		if pod, found := strings.CutPrefix(text, "pod "); found {
			t.began(parts[i], pod)
		} else {
			t.add(parts[i], text, nil)
		}
	}
	return nil
}

func (c *Campaign) jobSpec(parts []int) kubernetes.Object {
	only := parts
	if len(parts) == c.parts() {
		only = nil
	}
	pod, container := kubernetes.PodSpec(c.Image, c.Arguments(only, "$(JOB_COMPLETION_INDEX)", terminationLog))
	container["terminationMessagePolicy"] = "FallbackToLogsOnError" // the message of a failed pod is the end of its log (core/v1, Container)
	return kubernetes.Object{
		"completionMode": "Indexed", "completions": len(parts), "parallelism": min(c.Parallel, len(parts)),
		// Kubernetes repeats a failed part up to three times. The end of an evicted pod does not count as a failure.
		// A wrong flag would be wrong again.
		"backoffLimitPerIndex": 3,
		"podFailurePolicy": kubernetes.Object{"rules": kubernetes.List{
			kubernetes.Object{"action": "Ignore", "onPodConditions": kubernetes.List{kubernetes.Object{"type": "DisruptionTarget", "status": "True"}}},
			kubernetes.Object{"action": "FailJob", "onExitCodes": kubernetes.Object{"operator": "In", "values": kubernetes.List{verdict.ExitUsage}}},
		}},
		"template": kubernetes.Object{"spec": pod},
	}
}
