package monitoring_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
)

// scripted is a cluster and a store whose nodes report the status that the test sets.
type scripted struct {
	mu       sync.Mutex
	statuses map[string]*harness.Status // nil if the node does not answer
	born     map[string]time.Time
}

func newScripted(nodes ...string) *scripted {
	s := &scripted{statuses: map[string]*harness.Status{}, born: map[string]time.Time{}}
	for _, node := range nodes {
		s.statuses[node], s.born[node] = &harness.Status{Role: "follower", Term: 1}, time.Unix(1, 0)
	}
	return s
}

func (s *scripted) say(node string, status *harness.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.statuses[node] = status
}

func (s *scripted) restart(node string, status harness.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.statuses[node], s.born[node] = &status, s.born[node].Add(time.Second)
}

func (s *scripted) Inspect(_ context.Context, endpoint string) (harness.Status, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if status := s.statuses[endpoint]; status != nil {
		return *status, nil
	}
	return harness.Status{}, errors.New("no answer")
}

func (s *scripted) Probe(_ context.Context, node string) (harness.Probe, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return harness.Probe{State: harness.Running, PID: 1, Started: s.born[node]}, nil
}

func (s *scripted) Nodes() []harness.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	var places []harness.Node
	for _, node := range []string{"n1", "n2", "n3"} {
		if _, ok := s.born[node]; ok {
			places = append(places, harness.Node{Name: node, Address: node})
		}
	}
	return places
}

func (s *scripted) Backend() string { return "script" }
func (s *scripted) Name() string    { return "script" }
func (s *scripted) Endpoint(_ context.Context, node string) (string, error) {
	return node, nil
}
func (s *scripted) Start(context.Context, string) error          { return harness.ErrUnsupported }
func (s *scripted) Log(context.Context, string, io.Writer) error { return harness.ErrUnsupported }
func (s *scripted) Close(context.Context) error                  { return nil }
func (s *scripted) Spec(harness.Node, []harness.Node) harness.Spec {
	return harness.Spec{}
}
func (s *scripted) Ready(context.Context, string) error { return nil }
func (s *scripted) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return nil, harness.ErrUnsupported
}

func watch(t *testing.T, s *scripted) *monitoring.Monitor {
	t.Helper()
	m, err := monitoring.Watch(t.Context(), s, s, monitoring.MonitorConfig{Interval: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait() // so that the first answers never race with the test
	return m
}

// settle lets every node answer three times, in the virtual time of a synctest bubble.
func settle() {
	time.Sleep(3 * time.Millisecond)
	synctest.Wait()
}

func findings(o monitoring.Observed) string {
	var parts []string
	for _, f := range o.Findings {
		parts = append(parts, string(f.Rule)+": "+f.Text)
	}
	return strings.Join(parts, "\n")
}

func TestMonitorFindsTwoLeadersInOneTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2")
		m := watch(t, s)
		s.say("n1", &harness.Status{Role: "leader", Term: 3})
		settle()
		s.say("n1", &harness.Status{Role: "follower", Term: 3}) // a second leader in term 3 is wrong even if the first leader has stepped down
		s.say("n2", &harness.Status{Role: "leader", Term: 3})
		settle()
		if got := findings(m.Stop()); got != "one leader per term: n1 and n2 are both leaders in term 3" {
			t.Fatalf("the monitor reported the findings %q, want two leaders in term 3", got)
		}
	})
}

// clientProgram reports the status that the test sets as a client program does. A node without a status has a program that is
// starting.
type clientProgram struct{ *scripted }

func (clientProgram) ReportsOnlyLeader() {}

func (c clientProgram) Inspect(ctx context.Context, endpoint string) (harness.Status, error) {
	status, err := c.scripted.Inspect(ctx, endpoint)
	if err != nil {
		err = fmt.Errorf("%w: %w", harness.ErrStarting, err)
	}
	return status, err
}

// watchProgram returns a monitor with a clock that advances by 1 ns for each sample. The function `pass` advances the clock further.
func watchProgram(t *testing.T, s *scripted) (m *monitoring.Monitor, pass func(time.Duration)) {
	t.Helper()
	var now atomic.Int64
	m, err := monitoring.Watch(t.Context(), s, clientProgram{s}, monitoring.MonitorConfig{Interval: time.Millisecond,
		Now: func() time.Duration { return time.Duration(now.Add(1)) }})
	if err != nil {
		t.Fatal(err)
	}
	return m, func(d time.Duration) { now.Add(int64(d)) }
}

func TestANewLeaderMayReportTheOldTermForAShortTimeThroughAClientProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2")
		m, pass := watchProgram(t, s)
		s.say("n1", &harness.Status{Role: "leader", Term: 3})
		settle()
		s.say("n2", &harness.Status{Role: "leader", Term: 3})
		settle()
		pass(time.Second)
		settle()
		s.say("n2", &harness.Status{Role: "leader", Term: 4})
		settle()
		pass(time.Minute)
		settle()
		if got := findings(m.Observed()); got != "" {
			t.Errorf("the monitor reported %q, although n2 reported the old term for only 1 s", got)
		}
		s.say("n2", &harness.Status{Role: "leader", Term: 3})
		settle()
		pass(5 * time.Second)
		settle()
		const fell = string(monitoring.TermMonotonic) + ": n2 went from term 4 to 3 without a restart\n"
		if got := findings(m.Stop()); got != fell+"one leader per term: n1 and n2 are both leaders in term 3" {
			t.Errorf("the monitor reported the findings %q, want a term that fell, and two leaders that both reported term 3 for 5 s", got)
		}
	})
}

func TestTheStartOfAClientProgramIsNotATimeWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2")
		s.say("n1", nil)
		s.say("n2", nil)
		m, pass := watchProgram(t, s)
		settle()
		pass(14 * time.Second)
		settle()
		s.say("n2", &harness.Status{Role: "follower", Term: 1})
		settle()
		pass(14 * time.Second)
		settle()
		s.say("n1", &harness.Status{Role: "leader", Term: 1})
		settle()
		if got := m.Observed().Without; got > time.Second {
			t.Errorf("the monitor reported %v without a leader while the client programs started", got)
		}
		s.say("n1", &harness.Status{Role: "follower", Term: 1})
		settle()
		pass(14 * time.Second)
		if got := m.Stop().Without; got < 14*time.Second {
			t.Errorf("the monitor reported %v without a leader, but no node led for 14 s", got)
		}
	})
}

func TestMonitorFindsADecreasingCommitIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1")
		m := watch(t, s)
		s.say("n1", &harness.Status{Role: "follower", Term: 1, Commit: 10})
		settle()
		s.say("n1", nil) // after a missing answer, the monitor must still compare the commit indexes, because the process is the same
		settle()
		s.say("n1", &harness.Status{Role: "follower", Term: 1, Commit: 7})
		settle()
		if got := findings(m.Stop()); got != string(monitoring.CommitMonotonic)+": n1 went from commit index 10 to 7 without a restart" {
			t.Fatalf("the monitor reported the findings %q, want a commit index that went from 10 to 7", got)
		}
	})
}

func TestMonitorFindsDifferentStatesAtTheSameIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2")
		m := watch(t, s)
		s.say("n1", &harness.Status{Role: "follower", Applied: 5, Hash: "aa"})
		settle()
		s.say("n1", &harness.Status{Role: "follower", Applied: 9, Hash: "cc"})
		s.say("n2", &harness.Status{Role: "follower", Applied: 5, Hash: "bb"}) // n2 reports index 5 only after n1 has reported index 9
		settle()
		if got := findings(m.Stop()); got != string(monitoring.EqualStateHash)+": replicas diverged at applied index 5: n1 has hash aa, but n2 has hash bb" {
			t.Fatalf("the monitor reported the findings %q, want different hashes of n1 and n2 at index 5", got)
		}
	})
}

func TestStateHashesWithoutAnAppliedIndexAreNotCompared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2")
		m := watch(t, s)
		s.say("n1", &harness.Status{Role: "leader", Hash: "aa"})
		s.say("n2", &harness.Status{Role: "follower", Hash: "bb"})
		settle()
		if o := m.Stop(); len(o.Findings) > 0 || o.Applied != 0 || o.Hashes != 2 {
			t.Fatalf("the monitor reported %+v; want two hashes, no applied index and no findings", o)
		}
	})
}

func TestACorrectClusterHasNoFindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2", "n3")
		m := watch(t, s)
		s.say("n1", &harness.Status{Role: "leader", Term: 1, Commit: 10, Applied: 10, Hash: "aa"})
		s.say("n2", &harness.Status{Role: "follower", Term: 1, Commit: 9, Applied: 10, Hash: "aa"})
		settle()
		s.say("n2", &harness.Status{Role: "leader", Term: 2, Commit: 10, Applied: 10, Hash: "aa"}) // n1 still reports itself as leader of term 1
		settle()
		s.restart("n1", harness.Status{Role: "follower", Term: 2, Commit: 3, Applied: 3, Hash: "a"}) // a new process
		settle()
		s.say("n2", nil)
		settle()
		s.say("n3", &harness.Status{Role: "leader", Term: 3, Commit: 11, Applied: 11, Hash: "bb"})
		settle()
		o := m.Stop()
		if got := findings(o); got != "" {
			t.Fatalf("the monitor reported the findings %q, want none", got)
		}
		if len(o.Elections) != 3 || o.Elections[2].Node != "n3" || o.Elections[2].Term != 3 || o.Failed == 0 || o.Compared == 0 {
			t.Fatalf("the monitor reported %+v; want 3 elections, the last of n3 in term 3, and some failed requests and compared hashes", o)
		}
		if o.Applied < 3 || o.Hashed != 3 || o.Hashes != 3 || o.Commit != 11 {
			t.Fatalf("the monitor reported %+v; want at least 3 applied indexes, 3 of them with hashes, 3 different hashes and commit index 11", o)
		}
		// The monitor must report two intervals without a leader: before the first election, and while n2 did not answer.
		if len(o.Leaderless) != 2 || o.Leaderless[1].To == 0 || o.Without <= 0 {
			t.Fatalf("the monitor reported the leaderless intervals %+v, want two that have ended", o.Leaderless)
		}
	})
}

// If a node leads when the monitor stops, the monitor must report only the leaderless interval before the first election. Stop
// may abort the last request to the leader, but this must not add a leaderless interval.
func TestALeaderStillLeadsWhenTheMonitorStops(t *testing.T) {
	testenv.Long(t)
	for range 300 {
		s := newScripted("n1", "n2", "n3")
		s.say("n1", &harness.Status{Role: "leader", Term: 1})
		m, err := monitoring.Watch(t.Context(), s, s, monitoring.MonitorConfig{Interval: 10 * time.Microsecond})
		if err != nil {
			t.Fatal(err)
		}
		await(t, "a leader", func() bool { return m.Led() == "n1" })
		if o := m.Stop(); len(o.Leaderless) != 1 {
			t.Fatalf("the monitor reported the leaderless intervals %+v, want one", o.Leaderless)
		}
	}
}

// An isolated node may increase its term forever. The monitor must still count the leader as leader until a majority has
// reached the higher term.
func TestATermCountsOnlyAfterAMajorityHasReachedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2", "n3")
		m := watch(t, s)
		s.say("n2", &harness.Status{Role: "follower", Term: 1})
		s.say("n3", &harness.Status{Role: "follower", Term: 1})
		s.say("n1", &harness.Status{Role: "leader", Term: 1})
		settle()
		s.say("n3", &harness.Status{Role: "candidate", Term: 7})
		settle()
		if o := m.Observed(); len(o.Terms) == 0 || o.Terms[len(o.Terms)-1].Term != 1 || o.Leaderless[len(o.Leaderless)-1].To == 0 {
			t.Errorf("only one of three nodes has reached term 7, so n1 still leads in term 1; but the monitor reports the terms %+v and the leaderless intervals %+v",
				o.Terms, o.Leaderless)
		}
		s.say("n2", &harness.Status{Role: "follower", Term: 7})
		settle()
		if o := m.Stop(); o.Terms[len(o.Terms)-1].Term != 7 || o.Terms[len(o.Terms)-1].At < o.Terms[len(o.Terms)-2].At {
			t.Errorf("two of three nodes have reached term 7, but the monitor reports the terms %+v, want term 7 as the last", o.Terms)
		} else if gap := o.Leaderless[len(o.Leaderless)-1]; gap.From < o.Terms[len(o.Terms)-1].At {
			t.Errorf("n1 led until a majority reached term 7, but the monitor reports no leader in %+v; terms: %+v",
				o.Leaderless, o.Terms)
		}
	})
}

func TestATermThatANodeHasLostCountsForNoMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2", "n3")
		m := watch(t, s)
		for _, terms := range [][]uint64{{1, 1, 1}, {1, 7, 1}, {1, 1, 1}, {1, 1, 7}} {
			for i, node := range []string{"n1", "n2", "n3"} {
				s.say(node, &harness.Status{Role: "follower", Term: terms[i]})
			}
			settle()
		}

		if terms := m.Observed().Terms; terms[len(terms)-1].Term != 1 {
			t.Errorf("no two nodes were in term 7 at once, but the monitor reports the terms %+v", terms)
		}
	})
}

func TestAwaitConvergedNamesTheNodesThatDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2")
		s.say("n1", &harness.Status{Applied: 5, Commit: 5, Hash: "aa"})
		s.say("n2", &harness.Status{Applied: 5, Commit: 5, Hash: "bb"})
		_, err := kvdtest.AwaitConverged(withDeadline(t, 120*time.Millisecond), s, s)
		if !errors.Is(err, polling.ErrNotInTime) || !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "hash bb") {
			t.Fatalf("with different hashes, AwaitConverged returned %v, want ErrNotInTime with hash bb", err)
		}
		s.say("n2", nil)
		if _, err := kvdtest.AwaitConverged(withDeadline(t, 120*time.Millisecond), s, s); err == nil || !strings.Contains(err.Error(), "n2: no answer") {
			t.Fatalf("without an answer of n2, AwaitConverged returned %v, want an error that contains `n2: no answer`", err)
		}
		s.say("n2", &harness.Status{Applied: 5, Commit: 5, Hash: "aa"})
		if statuses, err := kvdtest.AwaitConverged(withDeadline(t, 5*time.Second), s, s); err != nil || len(statuses) != 2 {
			t.Fatalf("with equal hashes, AwaitConverged returned %v and the error %v, want two statuses", statuses, err)
		}
	})
}

// An isolated old leader still reports itself as leader. AwaitLeader must not return an isolated old leader.
func TestAwaitLeaderIgnoresALeaderWithoutAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2", "n3")
		s.say("n1", &harness.Status{Role: "leader", Term: 1})
		s.say("n2", &harness.Status{Role: "leader", Term: 2})
		s.say("n3", &harness.Status{Role: "follower", Term: 1, Leader: "n1"})
		if node, _, err := polling.AwaitLeader(withDeadline(t, 120*time.Millisecond), s, s); err == nil {
			t.Fatalf("AwaitLeader returned %s, which no majority follows; want an error", node)
		}
		s.say("n3", &harness.Status{Role: "follower", Term: 2, Leader: "n2"})
		if node, status, err := polling.AwaitLeader(withDeadline(t, 5*time.Second), s, s); err != nil || node != "n2" || status.Term != 2 {
			t.Fatalf("AwaitLeader returned %s, %+v and the error %v, want n2 in term 2", node, status, err)
		}
	})
}

// mute is a store without the method Inspect, so its nodes do not report their state.
type mute struct{ harness.System }

func TestWaitingForALeaderNeedsAnInspector(t *testing.T) {
	s := newScripted("n1", "n2")
	began := time.Now()
	if _, err := kvdtest.AwaitConverged(withDeadline(t, 15*time.Second), s, mute{s}); !errors.Is(err, harness.ErrUnsupported) || errors.Is(err, polling.ErrNotInTime) {
		t.Errorf("AwaitConverged returned %v, want ErrUnsupported", err)
	}
	if _, _, err := polling.AwaitLeader(withDeadline(t, 15*time.Second), s, mute{s}); !errors.Is(err, harness.ErrUnsupported) {
		t.Errorf("AwaitLeader returned %v, want ErrUnsupported", err)
	}
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("without an Inspector, AwaitConverged and AwaitLeader took %v, want immediate errors", took)
	}
}

// The error of a failed wait must begin with the cause, and must end with the condition that was awaited.
func TestTheErrorOfAFailedWaitBeginsWithItsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted("n1", "n2")
		s.say("n2", nil)
		_, err := kvdtest.AwaitConverged(withDeadline(t, 120*time.Millisecond), s, s)
		if err == nil || !strings.HasPrefix(err.Error(), "n1: ") || !strings.HasSuffix(err.Error(), "n2: no answer (the lab was waiting for this condition: all nodes have converged)") {
			t.Errorf("after a deadline, the error is %v; want an error that begins with n1 and says that n2 did not answer", err)
		}
		cause := errors.New("n1 ended with code 7")
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(cause)
		_, err = kvdtest.AwaitConverged(ctx, s, s)
		if !errors.Is(err, cause) || !errors.Is(err, polling.ErrNotInTime) || err.Error() != "n1 ended with code 7 (the lab was waiting for this condition: all nodes have converged)" {
			t.Errorf("after a cancellation, the error is %v; want its cause: n1 ended with code 7", err)
		}
	})
}

func withDeadline(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timeout while waiting for: %s", what)
		}
	}
}
