package known

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
)

func TestAWrittenFindingAcceptsOnlyItsEvidence(t *testing.T) {
	seen := Evidence{Causes: []string{"old-term-commit"}}
	written := Finding{Check: "linearizable", Entries: []string{All}}.Narrowed(seen)
	file, _ := Text([]Finding{written})

	for _, text := range []string{string(file), "findings:\n" + Line(written)} {
		read, err := parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		f := read[0]
		if !f.Fits(seen) || !f.Fits(Evidence{}) || f.Fits(Evidence{WithoutFaults: true}) || f.Fits(Evidence{Causes: []string{"volatile-log"}}) {
			t.Errorf("got %+v from:\n%s", f, text)
		}
	}
}

func TestAFindingOfAnOlderFileFitsAnyEvidence(t *testing.T) {
	for _, version := range []string{"", "version: 2", "version: 3", "version: 4", "version: 5"} {
		read, err := parse([]byte(version + "\nfindings: [{check: linearizable, entries: ['*']}]"))
		if err != nil || !read[0].Fits(Evidence{WithoutFaults: true, Causes: []string{"volatile-log"}}) {
			t.Errorf("%q: got %+v and %v", version, read, err)
		}
	}
}

func TestAFailureBeforeTheFirstFaultIsOneWithoutFaults(t *testing.T) {
	var run verdict.Result
	run.Dir = t.TempDir()
	run.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.Crash}, From: 2 * time.Second}}

	for at, want := range map[time.Duration]bool{time.Second: true, 3 * time.Second: false} {
		if got := EvidenceIn(failure.Symptom{Moment: verdict.Moment{At: at}}, run); got.WithoutFaults != want {
			t.Errorf("at %v: got %+v", at, got)
		}
	}
}

func TestNeedsFaultMustBeTrueOrFalse(t *testing.T) {
	_, err := parse([]byte("findings: [{check: linearizable, entries: ['*'], needs-fault: kill}]"))
	if err == nil || !strings.Contains(err.Error(), "true or false") {
		t.Errorf("got the error %v", err)
	}
}

func TestAMisspeltCauseIsRefusedWithItsLine(t *testing.T) {
	_, err := parse([]byte("findings:\n- check: linearizable\n  entries: ['*']\n  causes: [unconfirmed-raed]"))
	if err == nil || !strings.HasPrefix(err.Error(), "line 4:") || !strings.Contains(err.Error(), "unconfirmed-read") {
		t.Errorf("got the error %v", err)
	}
}

func TestEachCauseThatAReleaseHasWrittenIsRead(t *testing.T) {
	const released = `
  ack-before-apply, ack-before-commit, commit-past-match, eager-truncation, election-restriction, election-storm, falling-commit,
  follower-read, forgotten-attempt, forgotten-session, leader-without-disk, no-check-quorum, old-term-commit, old-vote,
  read-before-commit, refusal-after-append, refusing-leader, retry-without-key, reused-index, second-vote, stale-snapshot,
  stale-term, stuck-apply, stuck-snapshot, unconfirmed-read, unheard-term, unsafe-lease, volatile-log, volatile-vote,
  wrong-match-index`

	_, err := parse([]byte("findings: [{check: linearizable, entries: ['*'], causes: [" + released + "]}]"))
	if err != nil {
		t.Error(err)
	}
}
