package launch

import (
	"strings"
	"time"

	"raftlab/harness/cluster/kubernetes"
)

const (
	// AgainVariable is set only in the pod that executes a run. It contains the command with which the user can repeat the run.
	AgainVariable = "RAFTLAB_AGAIN"

	scheduleDir  = "/schedule"      // directory of the schedule file in the pod
	jobAccount   = "raftlab"        // ServiceAccount in role.yaml
	tokenSecret  = "raftd-token"    // Secret with the token of raftd, as in node/deploy/kubernetes/raftd.yaml
	healTimeout  = 10 * time.Minute // time between an interrupt and SIGKILL; if the run has not ended by then, its report is lost
	resultsAfter = time.Hour        // Kubernetes deletes the Job and its log after this time, if this process has not deleted them
)

// JobSpec describes a Job that runs the test once.
func (in Invocation) JobSpec() kubernetes.Object {
	inPod := in
	if in.ScheduleFile != "" {
		inPod.ScheduleFile = scheduleDir + "/schedule"
	}

	words := inPod.words()
	pod, container := kubernetes.PodSpec(in.InCluster, words)
	pod["serviceAccountName"] = jobAccount
	pod["automountServiceAccountToken"] = true
	container["command"] = kubernetes.List{"raftlab"} // the entry point of the image may be another program
	pod["terminationGracePeriodSeconds"] = int(healTimeout.Seconds())
	container["env"] = kubernetes.List{
		kubernetes.Object{"name": AgainVariable, "value": literal(in.Command())},
		kubernetes.Object{"name": "RAFTLAB_IMAGE", "value": labImage()},
		kubernetes.Object{"name": "HOME", "value": "/tmp"}, // kubectl stores its cache there
		kubernetes.Object{"name": "RAFTLAB_TOKEN", "valueFrom": kubernetes.Object{
			"secretKeyRef": kubernetes.Object{"name": tokenSecret, "key": "token", "optional": true}}},
	}

	template := kubernetes.Object{"spec": pod}
	if in.ScheduleFile != "" { // pass the schedule as an annotation, which the pod mounts as a file
		template["metadata"] = kubernetes.Object{"annotations": kubernetes.Object{"raftlab/schedule": in.schedule.String()}}
		field := kubernetes.Object{"path": "schedule",
			"fieldRef": kubernetes.Object{"fieldPath": "metadata.annotations['raftlab/schedule']"}}
		pod["volumes"] = append(pod["volumes"].(kubernetes.List),
			kubernetes.Object{"name": "schedule", "downwardAPI": kubernetes.Object{"items": kubernetes.List{field}}})
		container["volumeMounts"] = append(container["volumeMounts"].(kubernetes.List),
			kubernetes.Object{"name": "schedule", "mountPath": scheduleDir})
	}

	for i, word := range words {
		words[i] = literal(word)
	}
	return kubernetes.Object{"backoffLimit": 0, "ttlSecondsAfterFinished": int(resultsAfter.Seconds()), "template": template}
}

// literal escapes $(NAME), which Kubernetes would otherwise replace by the value of a variable.
func literal(text string) string { return strings.ReplaceAll(text, "$(", "$$(") }
