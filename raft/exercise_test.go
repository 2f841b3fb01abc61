package raft_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
)

// exercise describes one exercise of the tour in README.md: a change of the source, and the test that must fail after this change.
type exercise struct {
	step     string
	text     string // the text of the exercise in the tour
	file     string
	old, new string // the exercise replaces `old`, which occurs once in the file, by `new`
	test     string // name of the test that must fail, as for `go test -run`
	output   string // if not empty: the output of the failing test contains this text
}

var exercises = []exercise{
	{"1.", "in `Ready` of raft.go, save `HardState{Term: r.hard.Term}`, without the vote", "raft.go",
		"HardState: r.hard,\n\t\t\tSnapshot", "HardState: HardState{Term: r.hard.Term, Cluster: r.hard.Cluster},\n\t\t\tSnapshot", "TestScripts/election/vote_survives_restart", ""},
	{"2.", "in `handleVote`, `send` the granted vote instead of `sendAfterPersist`", "election.go",
		"r.sendAfterPersist(Message{Type: MsgVoteReply, To: m.From})", "r.send(Message{Type: MsgVoteReply, To: m.From})", "TestScripts/election/no_vote_before_the_disk", ""},
	{"3.", "in `checkSender`, make the case `m.To != r.config.ID` false", "message.go",
		"case m.To != r.config.ID:", "case false:", "TestInvalidMessagesAreDropped", ""},
	{"4.", "in `handleVote`, delete the case `r.hard.Vote != 0`", "election.go",
		"case r.hard.Vote != 0 && r.hard.Vote != m.From:", "case false:", "TestScripts/election/one_vote_a_term", ""},
	{"5.", "in `upToDate`, compare length before term", "log.go",
		"if lastTerm != l.lastTerm() {\n\t\treturn lastTerm > l.lastTerm()\n\t}", "if lastIndex != l.last() {\n\t\treturn lastIndex > l.last()\n\t}",
		"TestScripts/election/longer_log_of_an_older_term_loses", ""},
	{"6.", "in `handlePreVote`, delete the case `hearsLeader`", "election.go",
		"\tcase r.hearsLeader():\n\t\twhy = \"this node hears a leader\"\n", "", "TestScripts/election/who_hears_a_leader_refuses", ""},
	{"7.", "in `appendFromLeader`, delete the `matches` check, so that every append truncates the log", "replication.go",
		"if r.log.matches(e.Index, e.Term) {", "if false {", "TestScripts/replication/late_short_append_cuts_nothing", ""},
	{"8.", "in `Persisted.step`, replace `matches` by `in.Index <= r.log.last()`", "raft.go",
		"r.log.matches(in.Index, in.Term) {\n\t\tr.log.durable", "in.Index <= r.log.last() {\n\t\tr.log.durable", "TestScripts/replication/old_write_does_not_vouch_for_new_entries", ""},
	{"9.", "in `advanceCommit`, write `term == 0` for `term != r.hard.Term`", "commit.go",
		"!ok || term != r.hard.Term", "!ok || term == 0", "TestScripts/commit/figure_8", ""},
	{"10.", "in `ChangeMembership.step`, delete the case `ErrChangePending`", "membership.go",
		"\tcase r.ConfigurationIndex() > r.committed:\n\t\treturn ErrChangePending\n", "", "TestScripts/membership/one_change_at_a_time", ""},
	{"11.", "in `compact`, delete the line with `durable`", "snapshot.go",
		"\ti = min(i, r.log.durable)\n", "", "TestScripts/snapshot/what_is_not_on_disk_stays", ""},
	{"12.", "in `startReads`, delete `committedOwnTerm`", "readindex.go",
		" || !r.committedOwnTerm() {", " {", "TestScripts/readindex/no_read_before_a_commit_of_the_own_term", ""},
	{"13.", "in `handleTimeoutNow`, write `campaign(false)`", "transfer.go",
		"r.campaign(true)", "r.campaign(false)", "TestScripts/transfer/target_takes_over_at_once", ""},
	{"14.", "in `becomeFollower`, write `term >= r.hard.Term`", "raft.go",
		"if term > r.hard.Term {\n\t\tr.hard", "if term >= r.hard.Term {\n\t\tr.hard", "TestScripts/election/cut_off_member_disturbs_nobody", "invariant broken at n"},
}

// name returns the name that README.md uses for the test: the last part of the path.
func (e exercise) name() string { return e.test[strings.LastIndexByte(e.test, '/')+1:] }

// TestTourHasAnExerciseForEachStep checks that each step of the tour in README.md has the text and the test of its exercise.
func TestTourHasAnExerciseForEachStep(t *testing.T) {
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	steps := map[string]string{}
	for _, step := range regexp.MustCompile(`(?m)^(\d+\.) .*(\n +.*)*`).FindAllStringSubmatch(string(readme), -1) {
		steps[step[1]] = step[0]
	}
	if len(steps) != len(exercises) {
		t.Errorf("the tour in README.md has %d steps, but this test has %d exercises", len(steps), len(exercises))
	}
	for _, e := range exercises {
		if !strings.Contains(steps[e.step], e.text+". This breaks `"+e.name()+"`") {
			t.Errorf("step %s in README.md must contain\n%s. This breaks `%s`\nbut it is\n%s", e.step, e.text, e.name(), steps[e.step])
		}
		if source, err := os.ReadFile(e.file); err != nil || strings.Count(string(source), e.old) != 1 {
			t.Errorf("step %s: %q must occur exactly once in %s (%v)", e.step, e.old, e.file, err)
		}
	}
}

// TestExercisesAreNoticed makes each change of the tour on a copy of the source, and expects that the named test then fails.
// Each copy takes seconds to build, so the test tries only two exercises by default. To try all exercises:
//
//	RAFT_EXERCISES=all go test ./raft -run TestExercisesAreNoticed -v
func TestExercisesAreNoticed(t *testing.T) {
	testenv.Long(t)
	for i, e := range exercises {
		if os.Getenv("RAFT_EXERCISES") != "all" && i != 8 && i != 13 {
			continue
		}
		t.Run("step "+strings.TrimSuffix(e.step, "."), func(t *testing.T) { e.try(t) })
	}
}

func (e exercise) try(t *testing.T) {
	source, err := os.ReadFile(e.file)
	if err != nil {
		t.Fatal(err)
	}
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	changed, overlay, program := filepath.Join(dir, e.file), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "raft.test")
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {filepath.Join(here, e.file): changed}})
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{changed: strings.Replace(string(source), e.old, e.new, 1), overlay: string(replace)} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-o", program, "-overlay", overlay, ".").CombinedOutput(); err != nil {
		t.Fatalf("after the change of step %s the package does not build: %v\n%s", e.step, err, out)
	}
	pattern := "^" + strings.ReplaceAll(e.test, "/", "$/^") + "$"
	out, err := exec.CommandContext(ctx, program, "-test.run", pattern).CombinedOutput()
	var failed *exec.ExitError
	switch {
	case err == nil:
		t.Fatalf("the test %s still passes after this change: %s\n%s", e.test, e.text, out)
	case !errors.As(err, &failed) || !strings.Contains(string(out), "--- FAIL: "+e.test), !strings.Contains(string(out), e.output):
		t.Fatalf("the test run failed, but not in the expected test %s: %v\n%s", e.test, err, out)
	}
}
