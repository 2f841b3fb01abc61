package kubernetes

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/harness/cluster"
)

type (
	// Object is a JSON object in a Kubernetes manifest.
	Object = map[string]any
	// List is a JSON array in a Kubernetes manifest.
	List = []any
)

// Job is a Kubernetes Job that this process has created.
type Job struct {
	Name    string
	kubectl kubectl
}

// PodSpec returns the pod specification of a Job, and the only container in it, which the caller may change. The container
// runs the entry point of the image with the given arguments, in the directory /tmp.
func PodSpec(image string, args []string) (pod, container Object) {
	container = Object{
		"name": "raftlab", "image": image, "args": args, "workingDir": "/tmp",
		"volumeMounts":    List{Object{"name": "tmp", "mountPath": "/tmp"}},
		"securityContext": Object{"allowPrivilegeEscalation": false, "capabilities": Object{"drop": List{"ALL"}}},
	}
	return Object{
		"restartPolicy": "Never", "automountServiceAccountToken": false,
		"securityContext": Object{"runAsNonRoot": true, "runAsUser": 65532, "runAsGroup": 65532},
		"containers":      List{container},
		"volumes":         List{Object{"name": "tmp", "emptyDir": Object{}}},
	}, container
}

// CreateJob creates a Job whose name begins with prefix. If the namespace is empty, CreateJob uses the namespace of the
// current context.
func CreateJob(ctx context.Context, namespace, prefix string, spec Object) (Job, error) {
	manifest, err := json.Marshal(Object{"apiVersion": "batch/v1", "kind": "Job", "metadata": Object{"generateName": prefix}, "spec": spec})
	if err != nil {
		return Job{}, err
	}
	j := Job{}
	if j.kubectl, err = connect(ctx, kubectl{namespace: namespace}); err != nil {
		return j, err
	}
	j.Name, err = j.kubectl.run(ctx, manifest, "create", "--filename", "-", "--output", "jsonpath={.metadata.name}")
	if err != nil {
		return j, fmt.Errorf("cannot create a Job; check that `kubectl get pods` reaches your cluster: %w", err)
	}
	return j, nil
}

// Delete deletes the Job. Its running pods get SIGTERM.
func (j Job) Delete() error {
	_, err := j.kubectl.run(context.Background(), nil, "delete", "job", j.Name, "--wait=false", "--ignore-not-found")
	return err
}

// Ended returns the reason why the Job has ended, such as "Complete: ...". While the Job runs or waits, Ended returns an empty string.
func (j Job) Ended(ctx context.Context) (string, error) {
	return j.condition(ctx, "Complete", "Failed")
}

// condition returns the type and the message of the first of these conditions of the Job that holds. Only Complete and Failed mean that the
// Job has ended (the Kubernetes documentation of Jobs, "Terminal Job conditions").
func (j Job) condition(ctx context.Context, names ...string) (string, error) {
	all, err := j.kubectl.run(ctx, nil, "get", "job", j.Name, "--output",
		`jsonpath={range .status.conditions[?(@.status=="True")]}{.type}: {.message}{"\n"}{end}`)
	for line := range strings.Lines(all) {
		if name, _, _ := strings.Cut(line, ":"); slices.Contains(names, name) {
			return strings.TrimSpace(line), err
		}
	}
	return "", err
}

// Pods returns the output of a JSONPath template for the pods of the Job.
func (j Job) Pods(ctx context.Context, template string) (string, error) {
	return j.kubectl.run(ctx, nil, "get", "pods", "--selector", "batch.kubernetes.io/job-name="+j.Name, "--output", "jsonpath="+template)
}

// startFailures are the reasons that Kubernetes reports for a container that will never start.
var startFailures = []string{
	"ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName", "CreateContainerConfigError", "CreateContainerError", "RunContainerError",
}

// Stuck returns an error if Kubernetes cannot create or start a pod of the Job. If kubectl fails, Stuck returns nil.
func (j Job) Stuck(ctx context.Context) error {
	waiting, err := j.Pods(ctx, `{range .items[*].status.containerStatuses[*].state.waiting}{.reason}: {.message}{"\n"}{end}`)
	if err != nil {
		return nil
	}
	for _, failure := range startFailures {
		for line := range strings.Lines(waiting) {
			if strings.HasPrefix(line, failure+":") {
				return fmt.Errorf("the pods do not start; check that the cluster can pull the image: %s", strings.TrimSpace(line))
			}
		}
	}
	refused, err := j.kubectl.run(ctx, nil, "get", "events", "--field-selector", "reason=FailedCreate,involvedObject.name="+j.Name,
		"--output", "jsonpath={.items[0].message}")
	if err != nil || refused == "" {
		return nil // the user may not be allowed to list events
	}
	return fmt.Errorf("the cluster creates no pod: %s", refused)
}

const (
	podInterval = 300 * time.Millisecond
	logAttempts = 10 // number of attempts to read the log of a pod that has ended
	// outageMax limits the time without an answer of the API server. The run in the pod continues during an outage.
	outageMax = 5 * time.Minute

	exitCode = ".status.containerStatuses[0].state.terminated.exitCode"
)

// ErrPodDeleted is returned by Follow if the pod was deleted before it ended.
var ErrPodDeleted = errors.New("the pod was deleted")

// Follow calls `line` for each line that the only pod of the Job prints. When the pod has ended, Follow returns its exit code.
// If ctx ends, Follow deletes the Job, so that the pod heals its faults. Follow then continues until the pod has ended or is deleted,
// because the pod still prints its result.
func (j Job) Follow(ctx context.Context, line func(string)) (int, error) {
	interrupted := ctx
	ctx, followed := context.WithCancel(context.WithoutCancel(ctx))
	defer followed()
	defer context.AfterFunc(interrupted, func() {
		err := j.Delete()
		if err != nil {
			line(fmt.Sprintf("the Job is not yet deleted, trying again: %v", err))
		}
		for ; err != nil && ctx.Err() == nil; err = j.Delete() {
			time.Sleep(podInterval)
		}
	})()

	var answered time.Time // when the API server last answered
	var read position
	suspended := false
	for failures := 0; ; time.Sleep(podInterval) {
		status, err := j.Pods(ctx, `{range .items[*]}{.metadata.name} {.status.phase} {`+exitCode+`}{end}`)
		words := strings.Fields(status)
		if err != nil && time.Since(answered) < outageMax {
			continue
		}
		if err != nil {
			return 0, err
		}

		answered = time.Now()
		if len(words) == 0 && (read.lines > 0 || interrupted.Err() != nil) {
			return 0, ErrPodDeleted
		}

		failedWithoutExit := len(words) == 2 && words[1] == "Failed"
		if len(words) < 2 || words[1] == "Pending" || failedWithoutExit {
			err := errors.Join(j.Stuck(ctx), j.endedEarly(ctx))
			if interrupted.Err() != nil && isNotFound(err) {
				return 0, ErrPodDeleted
			}
			if err != nil {
				return 0, err
			}
			if waiting, _ := j.condition(ctx, "Suspended"); waiting != "" && !suspended {
				suspended = true
				line("the Job is suspended; the run begins when a queue such as Kueue, or a user, resumes the Job")
			}
			continue
		}

		err = j.log(words[0], &read, line)
		if len(words) < 3 {
			continue
		}
		if err == nil { // the pod had ended before the log was read, so the log is complete
			return strconv.Atoi(words[2])
		}
		failures++
		if failures == logAttempts {
			return 0, fmt.Errorf("the log of pod %s cannot be read: %w", words[0], err)
		}
	}
}

// endedEarly returns an error if the Job has ended or is gone, and its pod has no exit code. For example, the kubelet can refuse a pod,
// or a user can delete the pod before it starts.
func (j Job) endedEarly(ctx context.Context) error {
	ended, err := j.Ended(ctx)
	if isNotFound(err) {
		return err
	}
	if err != nil || ended == "" {
		return nil
	}
	exit, err := j.Pods(ctx, "{.items[*]"+exitCode+"}")
	if err != nil || exit != "" { // the pod has started and ended since Follow read its state
		return nil
	}
	reason, _ := j.Pods(ctx, "{.items[*].status.message}") // a deleted pod has no message
	return fmt.Errorf("the pod of the Job did not start, or was lost: %s", cmp.Or(reason, ended))
}

func isNotFound(err error) bool { return err != nil && strings.Contains(err.Error(), "(NotFound)") }

// position is the place in a log up to which it was read. The number of lines would not be enough: kubectl prints only the newest file of a
// log, and the kubelet begins a new file when the log has 10 MiB.
type position struct {
	time  string // timestamp of the last line
	lines int    // number of lines with this timestamp
}

// log reads the log of a pod until the pod ends, and calls `line` for each line after the position `read`.
func (j Job) log(pod string, read *position, line func(string)) error {
	args := []string{"logs", "--follow", "--timestamps", pod}
	if read.lines > 0 {
		args = append(args, "--since-time", read.time) // the API server ignores fractions of a second
	}
	command := j.kubectl.command(args...)
	stdout, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	wait, err := cluster.StartChild(command)
	if err != nil {
		return err
	}

	known := *read
	for text := bufio.NewReader(stdout); ; {
		next, err := text.ReadString('\n')
		if err != nil {
			break
		}
		stamp, said, _ := strings.Cut(strings.TrimSuffix(next, "\n"), " ")
		if _, err := time.Parse(time.RFC3339Nano, stamp); err != nil { // a message of the kubelet
			line(strings.TrimSuffix(next, "\n"))
			continue
		}

		if stamp < known.time { // all timestamps of a log have the same length
			continue
		}
		if stamp == known.time && known.lines > 0 {
			known.lines--
			continue
		}

		if stamp != read.time {
			*read = position{time: stamp}
		}
		read.lines++
		line(said)
	}
	return wait()
}
