package inferred

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/linearizability"
)

// scripted is a cluster of three nodes, whose names are their endpoints.
type scripted struct {
	harness.Cluster
	logbook
	processes map[string]harness.Probe
	replies   map[string]string // to a write: ok, hangs, or an error
}

type logbook struct {
	containers.Containers
	lines []line
}

func (b *logbook) Lines(_ context.Context, node string, after time.Time, each func(containers.Line)) error {
	for _, l := range b.lines {
		if l.node == node && l.At.After(after) {
			each(l.Line)
		}
	}
	return nil
}

// log takes lines such as "n1 became leader".
func (b *logbook) log(lines ...string) {
	for _, text := range lines {
		b.lines = append(b.lines, line{containers.Line{At: time.Unix(int64(len(b.lines)), 0), Text: text[3:]}, text[:2]})
	}
}

func (s *scripted) Inside() containers.Containers { return &s.logbook }
func (*scripted) Nodes() []harness.Node {
	return []harness.Node{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}
}
func (*scripted) Endpoint(_ context.Context, node string) (string, error) { return node, nil }

func (s *scripted) Probe(_ context.Context, node string) (harness.Probe, error) {
	if process, changed := s.processes[node]; changed {
		return process, nil
	}
	return harness.Probe{State: harness.Running}, nil
}

func (s *scripted) DoAt(_ context.Context, node string, _ linearizability.Operation, timeout time.Duration) linearizability.Result {
	switch s.replies[node] {
	case "ok":
		return linearizability.Result{Outcome: linearizability.OK}
	case "hangs":
		<-time.After(timeout)
		return linearizability.Result{Outcome: linearizability.Unknown}
	}
	return linearizability.Result{Outcome: linearizability.Failed, Error: s.replies[node]}
}

func (s *scripted) reply(n1, n2, n3 string) {
	s.replies = map[string]string{"n1": n1, "n2": n2, "n3": n3}
}

// wantRoles asks twice, so that each node knows what the others have shown.
func wantRoles(t *testing.T, s *system, want string) {
	t.Helper()
	var roles []string
	for node := range strings.FieldsSeq("n1 n2 n3 n1 n2 n3") {
		status, err := s.Inspect(t.Context(), node)
		if err != nil {
			status.Role = "down"
		} else if !status.Inferred {
			t.Errorf("the status of %s is not marked as inferred", node)
		}
		roles = append(roles, fmt.Sprint(status.Role, " ", status.Term))
	}
	if got := strings.Join(roles[3:], ", "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func following(t *testing.T, patterns []*regexp.Regexp, lines ...string) (*scripted, *system) {
	t.Helper()
	c := &scripted{}
	c.log(lines...)
	found, err := findInLogs(t.Context(), c, newAnswers(), patterns...)
	if err != nil {
		t.Fatalf("%q: %v", lines, err)
	}
	return c, &system{cluster: c, source: found}
}

func TestTheUsualLinesShowTheLeaderAndItsTerm(t *testing.T) {
	for _, lines := range [][]string{
		{"n2 2 became leader at term 7", "n1 1 elected leader 2 at term 7"},
		{"n2 entering candidate state: term=7", "n2 entering leader state"},
		{`n2 {"msg":"won election","term":7,"lastLogTerm":3}`},
		{"n2 [Term 7] Candidate -> Leader", "n2 sending entries to follower 3"},
		{"n2 leader in term 7", "n3 became pre-candidate for term 8", "n2 denied the vote of candidate 3"},
		{"n2 Node is now a candidate, term 7", "n2 Node is now a leader, term 7", "n3 Election starting, now a pre-candidate, term 7"},
		{"n2 role=leader term=7", "n1 2 became leader in term 7", "n3 2 became leader in term 7"},
	} {
		t.Run(lines[0], func(t *testing.T) {
			_, s := following(t, leaderPhrases, lines...)
			wantRoles(t, s, "follower 7, leader 7, follower 7")
		})
	}
}

func TestTheLogsShowAFailoverAlsoIfTheDeposedLeaderSaysNothing(t *testing.T) {
	c, s := following(t, leaderPhrases, "n1 became leader in term 1")
	c.log("n2 starting election, term 1 -> 2", "n3 voted for n2 in term 2")
	wantRoles(t, s, "leader 1, candidate 2, follower 2")
	c.log("n2 became leader in term 2")
	wantRoles(t, s, "follower 2, leader 2, follower 2")
}

func TestWithoutTermsTheElectionsAreCounted(t *testing.T) {
	c, s := following(t, leaderPhrases, "n1 I am the leader")
	c.log("n3 I am the leader", "n3 I am the leader")
	wantRoles(t, s, "follower 2, follower 2, leader 2")
}

func TestALeaderLosesItsRoleWithItsProcess(t *testing.T) {
	c, s := following(t, leaderPhrases, "n1 became leader in term 5")
	c.processes = map[string]harness.Probe{"n1": {State: harness.Exited}}
	wantRoles(t, s, "down 0, follower 5, follower 5")
	c.processes["n1"] = harness.Probe{State: harness.Running, Started: time.Now()}
	wantRoles(t, s, "follower 5, follower 5, follower 5")
}

func TestAPatternOfTheUserCanMarkTheTerm(t *testing.T) {
	_, s := following(t, []*regexp.Regexp{regexp.MustCompile(`Chef der Runde (?P<term>\d+)`)}, "n3 Chef der Runde 4")
	wantRoles(t, s, "follower 4, follower 4, leader 4")
}

func TestAPatternThatShowsNoLeaderOrSeveralIsRefused(t *testing.T) {
	c := &scripted{}
	c.log("n1 ready", "n2 ready", "n3 ready")
	for pattern, want := range map[string]string{
		"crowned": "no node logged", "ready": "only the leader should", "(?P<term>ready)": "not a number",
	} {
		_, err := findInLogs(t.Context(), c, newAnswers(), regexp.MustCompile(pattern))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", pattern, err, want)
		}
	}
}

func TestWritesShowANewLeaderBeforeItsFirstCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &scripted{}
		c.reply("ok", "read-only", "not the leader")
		s := &system{cluster: c, source: findByWrites(t.Context(), c, c)}
		wantRoles(t, s, "leader 1, follower 1, follower 1")
		c.reply("ok", "hangs", "read-only")
		wantRoles(t, s, "leader 1, follower 1, follower 1")
		c.reply("hangs", "read-only", "hangs")
		wantRoles(t, s, "follower 2, follower 2, leader 2")
	})
}

func TestWritesShowNoLeaderUnlessAllOtherNodesRefuseThem(t *testing.T) {
	for _, other := range []string{"ok", "disk full"} {
		c := &scripted{}
		c.reply("ok", "read-only", other)
		if findByWrites(t.Context(), c, c) != nil {
			t.Errorf("a leader was inferred although n3 said %q", other)
		}
	}
}

func TestABrokenPatternIsRefusedBeforeTheRun(t *testing.T) {
	for pattern, want := range map[string]string{"won (": "missing closing )", "won|": "empty line", "(?P<t>1)": "no effect"} {
		_, err := Compile(pattern)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", pattern, err, want)
		}
	}
}
