package main

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// renumber changes the number of the first pod, as `ordinals: {start: 1}` in the StatefulSet does. Kubernetes then stops pod 0 and
// starts the next pod.
func (p *pods) renumber() {
	p.t.Helper()
	p.mutex.Lock()
	p.first = 1
	p.mutex.Unlock()
	p.start(p.replicas)
	p.stop(0)
}

func (p *pods) files(ordinal int) int {
	p.t.Helper()
	files, err := os.ReadDir(p.data(ordinal))
	if err != nil {
		p.t.Fatal(err)
	}
	return len(files)
}

func TestARestartedPodKeepsItsDataIfAStatefulSetStartsAtOne(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.scale(3)
	p.awaitVoters(0, 1, 2)
	p.renumber()
	p.awaitVoters(1, 2, 3)
	if left := p.files(0); left != 0 {
		t.Errorf("pod 0 does not belong to the StatefulSet any more, but left %d files", left)
	}
	p.stop(3)
	if p.files(3) == 0 {
		t.Error("pod 3 belongs to the StatefulSet, but deleted its data when it stopped")
	}
	p.awaitVoters(1, 2, 3)
	p.start(3)
	p.mustWrite(3)
}

func TestAMemberLeavesOnlyIfTheRemainingPodsHaveItsData(t *testing.T) {
	o, err := parseOptions([]string{"--advertise", podName(0), "--data", "x", "--statefulset", "raftd"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	s := newStatefulSet(&joiner{options: o})
	elsewhere := strings.Replace(podName(3), "raftd-nodes", "raftd-nodes.other", 1)
	for _, c := range []struct {
		says   string
		pods   podSet
		voters []string
		want   bool
	}{
		{"a majority of the remaining pods answers", podSet{replicas: 3}, []string{podName(0), podName(2)}, true},
		{"one of three remaining pods answers", podSet{replicas: 3}, []string{podName(0), podName(3), podName(4)}, false},
		{"all pods got new numbers, and no new pod has joined", podSet{start: 3, replicas: 3}, []string{podName(1), podName(2)}, false},
		{"two new pods have joined", podSet{start: 3, replicas: 3}, []string{podName(3), podName(4)}, true},
		{"the voters run in another namespace", podSet{start: 3, replicas: 1}, []string{elsewhere}, false},
	} {
		if got := s.canSpare(c.pods, c.voters); got != c.want {
			t.Errorf("%s: canSpare returned %v, want %v", c.says, got, c.want)
		}
	}
}

func TestAWaitingPodNamesThePodsInJoinThatTheStatefulSetDoesNotHave(t *testing.T) {
	o, err := parseOptions([]string{"--advertise", podName(1), "--data", "x", "--statefulset", "raftd", "--join", podName(0) + "," + podName(1)}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	s := newStatefulSet(&joiner{options: o})
	s.pods = podSet{start: 1, replicas: 3}
	want := "--join lists " + podName(0) + ", but the StatefulSet has only the pods raftd-1 to raftd-3: "
	if got := s.explainWait(errors.New("no answer")); !strings.HasPrefix(got.Error(), want) {
		t.Errorf("explainWait returned %q, want it to begin with %q", got, want)
	}
}
