package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
)

// emptyPod0 starts a cluster of three pods and stops them. Then it deletes the data of pod 0.
func (p *pods) emptyPod0() {
	p.t.Helper()
	p.scale(3)
	p.awaitVoters(0, 1, 2)
	p.mustWrite(0)
	p.setAPI(true, 0) // the pods stop without waiting for a quorum
	for ordinal := range 3 {
		p.stop(ordinal)
	}
	if err := os.RemoveAll(p.data(0)); err != nil {
		p.t.Fatal(err)
	}
}

// Only the API server tells pod 0 that other pods exist. Pod 0 restarts before the cluster has a majority, so pod 0 has a data
// directory but has not joined yet.
func TestAPodThatJoinListsAloneFindsItsOldCluster(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.join = podName(0)
	p.emptyPod0()
	p.setAPI(true, 3)
	p.start(1)
	p.start(0)
	p.awaitFoundCluster(0)
	p.stop(0)
	p.start(0)
	p.start(2)
	p.awaitVoters(0, 1, 2)
	p.must("GET", 0, "/k", "")
}

func TestASmallStatefulSetStartsACluster(t *testing.T) {
	testenv.Long(t)
	for replicas, voters := range map[int][]int{1: {0}, 2: {0, 1}} {
		t.Run(fmt.Sprint(replicas), func(t *testing.T) {
			p := newPods(t)
			p.join = strings.Join([]string{podName(0), podName(1)}[:replicas], ",")
			p.scale(replicas)
			p.awaitVoters(voters...)
			p.mustWrite(0)
		})
	}
}

// --join lists three pods. Pods 1 and 2 have the data of the cluster, but the StatefulSet has only one replica.
func TestAPodWithoutItsVolumeWaitsForAllPodsInJoin(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.emptyPod0()
	p.scale(1)
	p.awaitRequests(2)
	p.scale(3)
	p.awaitVoters(0, 1, 2)
	p.must("GET", 0, "/k", "")
}

func TestAWaitingPodExplainsThatTheStatefulSetIsTooSmall(t *testing.T) {
	o, err := parseOptions([]string{"--advertise", podName(0), "--data", "x", "--statefulset", "raftd", "--join", podName(0) + "," + podName(1)}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	s := newStatefulSet(&joiner{options: o})
	for size, want := range map[int]string{0: "no answer", 1: "--join lists 2 pods, but the StatefulSet has only 1: ", 2: "no answer"} {
		s.pods = podSet{replicas: size} // 0 means that the API server has not answered
		if got := s.explainWait(errors.New("no answer")); !strings.HasPrefix(got.Error(), want) || !strings.HasSuffix(got.Error(), "no answer") {
			t.Errorf("with %d replicas, explainWait returned %q, want it to begin with %q and to end with the last error", size, got, want)
		}
	}
	s.bootstrap, s.listsItself = true, false
	if got := s.explainWait(founding.ErrNoFounder); !strings.Contains(got.Error(), "only if --join lists its --advertise address, "+podName(0)) {
		t.Errorf("if --join does not list the pod, explainWait returned %q, want the address that is missing", got)
	}
}

// Pod 2 never starts, for example because no machine has space for it. The operator then scales the StatefulSet down.
func TestPodsStartAClusterWithoutAPodThatIsScaledAway(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.join = podName(0) + "," + podName(1)
	p.setAPI(true, 3)
	p.start(0)
	p.start(1)
	p.awaitRequests(2)
	p.setAPI(true, 2)
	p.awaitVoters(0, 1)
}

// A crash during the first start left a log without the first entry of its cluster.
func TestAPodCompletesItsInterruptedFirstStart(t *testing.T) {
	p := newPods(t)
	p.join = podName(0)
	log, err := wal.Create(vfs.OS{}, p.data(0), wal.Identity{ID: 1 << 32, Cluster: 5, Address: podName(0)}, wal.Sizes{})
	if err == nil {
		err = log.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	p.scale(1)
	p.awaitVoters(0)
	p.mustWrite(0)
}

// The StatefulSet is scaled down to one pod while pod 0 has no data. Pods 1 and 2 have not stopped yet.
func TestAPodWithoutItsVolumeFindsItsClusterOnStoppingPods(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.emptyPod0()
	p.start(1)
	p.start(2)
	p.awaitVoters(1, 0, 2)
	p.setAPI(true, 1)
	p.start(0)
	p.must("GET", 0, "/k", "")
}

// An operator runs raftd recover on the only remaining volume, and then scales the StatefulSet from 0 to 3.
func TestAStatefulSetContinuesWithTheOnlyRemainingVolume(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.emptyPod0()
	if err := os.RemoveAll(p.data(1)); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "recover", "--data", p.data(2), "--advertise", podName(2))
	p.scale(3)
	p.awaitVoters(0, 1, 2)
	p.must("GET", 0, "/k", "")
}

// Pod 0 returns on a copy of its volume from before the others joined. Only the API server tells pod 0 that other pods exist.
func TestAPodOnAnOldCopyOfItsVolumeNeverLeadsAlone(t *testing.T) {
	testenv.Long(t)
	p := newPods(t)
	p.join = podName(0)
	p.scale(1)
	p.must("PUT", 0, "/k", "old")
	p.setAPI(true, 0) // the pods stop without waiting for a quorum
	p.stop(0)
	backup := (&member{t: t, data: p.data(0)}).copyData()
	p.scale(3)
	p.awaitVoters(0, 1, 2)
	p.must("PUT", 0, "/k", "new")
	p.setAPI(true, 0)
	for ordinal := range 3 {
		p.stop(ordinal)
	}
	if err := errors.Join(os.RemoveAll(p.data(0)), os.Rename(backup, p.data(0))); err != nil {
		t.Fatal(err)
	}
	p.setAPI(true, 3)
	p.start(0)
	await(t, func() string {
		status, reply := p.ask("PUT", 0, "/lost", "v")
		if status == 200 {
			t.Fatal("pod 0 leads alone, and has acknowledged a write that the other pods will never have")
		}
		if !strings.Contains(reply, "older copy") {
			return fmt.Sprintf("pod 0 answers %d %s, want an explanation that it waits for the others", status, reply)
		}
		return ""
	})
}

// While the API server does not answer, only a pod that was removed from the cluster answers pod 0. The other members may be the majority.
func TestAPodOnAnOldCopyWaitsForTheNumberOfPods(t *testing.T) {
	o, err := parseOptions([]string{"--advertise", podName(0), "--data", "x", "--statefulset", "raftd", "--join", podName(1)}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for complete, want := range map[bool]founding.Verdict{false: founding.Wait, true: founding.Found} {
		s := newStartupServer(nil, o)
		s.search = o.searchFor(false, "c1")
		removed := founding.Report{Address: podName(1), ID: "1", Cluster: "c1", Removed: true}
		if verdict, err := s.decide([]answer{{podName(1), removed, nil}}, complete); verdict != want {
			t.Errorf("with all pods known: %v, the verdict is %v (%v), want %v", complete, verdict, err, want)
		}
	}
}
