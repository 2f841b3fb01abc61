package kubernetes

import (
	"errors"
	"strings"
	"testing"

	"raftlab/harness"
)

// A lab was killed after it had scaled the StatefulSet from 0 to 1 replicas.
func TestRestoreSizeDeletesAPodOnlyIfTheSizeIsThatOfTheLab(t *testing.T) {
	for replicas, deletes := range map[string]bool{"1": true, "5": false} {
		calls := fakeKubectl(t, map[string]string{"pods": withClaim("data-db-0"), "replicas": replicas})
		c, err := attach(t.Context(), Options{Selector: "app=db", RunID: "killed"})
		must(t, err)
		defer c.detach()
		c.notes = map[string]string{size: "0 1"}
		err = c.restoreSize(untilCalled(t, calls, "patch statefulset")) // the fake keeps the pod, so restoreSize would wait for its end
		if scaled := strings.Contains(calls(), "patch statefulset"); err == nil || scaled != deletes {
			t.Errorf("with %s replicas, restoreSize returned %v and called kubectl with\n%swant an error, and a new size only if the lab set the old one", replicas, err, calls())
		}
		if !deletes && (c.notes[size] != "" || !strings.Contains(err.Error(), "but now it has 5; the lab deletes no pod")) {
			t.Errorf("restoreSize returned %v and kept the note %q; want an error that names the sizes, and no note", err, c.notes[size])
		}
	}
}

func TestASizeThatTheUserSetsDuringARunIsTheNewOriginal(t *testing.T) {
	fakeKubectl(t, nil)
	c := &Cluster{notes: map[string]string{size: "3 4"}}
	must(t, c.scale(t.Context(), "db", 6, 7))
	if c.notes[size] != "6 7" {
		t.Errorf("after the user had scaled from 4 to 6 replicas and the lab to 7, the note is %q, want \"6 7\"", c.notes[size])
	}
}

func TestAddRefusesAVolumeThatExistsAlready(t *testing.T) {
	for claim, refused := range map[string]bool{"data-db-1": true, "data-db-1 2026-12-21T17:00:00Z": false, "": false} {
		calls := fakeKubectl(t, map[string]string{"pods": withClaim("data-db-0"), "claim": claim})
		c, err := attach(t.Context(), Options{Selector: "app=db"})
		must(t, err)
		defer c.detach()
		if err := c.requireNoData(t.Context(), "db-1"); errors.Is(err, harness.ErrUnsupported) != refused || !refused && err != nil {
			t.Errorf("with the claim %q, requireNoData returned %v; want ErrUnsupported: %v", claim, err, refused)
		}
		if !strings.Contains(calls(), "get persistentvolumeclaim data-db-1 ") {
			t.Errorf("requireNoData called kubectl with\n%swant a request for the claim data-db-1", calls())
		}
	}
}

func TestStartReplacesAPodThatTheKubeletRestartsLate(t *testing.T) {
	waiting := strings.Replace(withClaim("data-db-0"), `"terminated": {"exitCode": 137}`, `"waiting": {"reason": "CrashLoopBackOff"}`, 1)
	calls := fakeKubectl(t, map[string]string{"pods": waiting})
	c, err := attach(t.Context(), Options{Selector: "app=db"})
	must(t, err)
	defer c.detach()
	if err := c.Start(untilCalled(t, calls, "delete pod db-0"), "db-0"); err == nil || !strings.Contains(calls(), "delete pod db-0") {
		t.Errorf("Start returned %v and called kubectl with\n%swant the deletion of the pod", err, calls())
	}
}
