package inferred

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
)

// Each file has the whole logs of a run with PreVote: a follower is cut off, the leader is killed, cut off and paused, and all restart.
// The lines with "leads" are the store's own status, after each election and before each fault.
func TestWholeLogsOfLibrariesShowTheLeadersAndTermsOfTheirStatus(t *testing.T) {
	for _, library := range []string{"hashicorp", "etcd", "dragonboat"} {
		t.Run(library, func(t *testing.T) {
			text, err := os.ReadFile("testdata/" + library + ".txt")
			if err != nil || strings.Count(string(text), " leads ") != 10 {
				t.Fatalf("want a file with ten statuses: %v", err)
			}

			c := &scripted{}
			s := &system{cluster: c}
			for row := range strings.Lines(string(text)) {
				fields := strings.SplitN(strings.TrimSuffix(row, "\n"), " ", 4)
				at, _ := time.ParseDuration(fields[0])
				if fields[2] == "log" {
					c.lines = append(c.lines, line{containers.Line{At: time.Unix(0, 0).Add(at), Text: fields[3]}, fields[1]})
					continue
				}

				if s.source == nil {
					s.source, err = findInLogs(t.Context(), c, newAnswers(), leaderPhrases...)
				}
				if err != nil {
					t.Fatal(err)
				}
				want := strings.NewReplacer(fields[1], leader, "n1", follower, "n2", follower, "n3", follower, "T", fields[3])
				t.Log("at", at)
				wantRoles(t, s, want.Replace("n1 T, n2 T, n3 T"))
			}
		})
	}
}

// acknowledge notes a write that begins some time after the last line.
func acknowledge(c *scripted, s *system, node string, after time.Duration) {
	s.source.(*logs).answers.note(node, c.lines[len(c.lines)-1].At.Add(after))
}

func TestALineAboutAPeerYieldsToAnAcknowledgedWrite(t *testing.T) {
	for _, text := range []string{"member 7, role: follower", "peer 3 state=candidate term=4", "asking n3 to step down"} {
		t.Run(text, func(t *testing.T) {
			c, s := following(t, leaderPhrases, "n1 became leader in term 4")
			c.log("n1 " + text)
			acknowledge(c, s, "n1", time.Millisecond)
			wantRoles(t, s, "leader 4, follower 4, follower 4")
			c.log("n1 " + text)
			wantRoles(t, s, "leader 4, follower 4, follower 4")
			c.log("n1 became follower in term 5")
			wantRoles(t, s, "follower 5, follower 4, follower 4")
		})
	}
}

func TestANewLeaderMayListItsMembers(t *testing.T) {
	c, s := following(t, leaderPhrases, "n1 became leader in term 4")
	c.log("n2 became leader in term 5", "n2 member 7, role: follower")
	c.lines[2].At = c.lines[1].At
	wantRoles(t, s, "follower 5, leader 5, follower 5")
}

func TestAnEarlierOrForwardedWriteRestoresNoLeader(t *testing.T) {
	c, s := following(t, leaderPhrases, "n1 became leader in term 4")
	c.log("n1 stepping down")
	acknowledge(c, s, "n1", -time.Millisecond)
	wantRoles(t, s, "follower 4, follower 4, follower 4")

	c.log("n3 became leader in term 5")
	acknowledge(c, s, "n1", time.Millisecond)
	if status, _ := s.Inspect(t.Context(), "n1"); status.Role != follower {
		t.Errorf("n1 has forwarded a write, and is %s", status.Role)
	}
}

func TestIfFollowersRefuseWritesTheNodeThatTakesThemLeads(t *testing.T) {
	c, s := following(t, leaderPhrases, "n1 became leader in term 4")
	c.reply("ok", "read-only", "read-only")
	s.source.(*logs).writes = findByWrites(t.Context(), c, c)

	acknowledge(c, s, "n2", time.Millisecond) // the client has not said that it turned to n1
	wantRoles(t, s, "leader 4, follower 4, follower 4")
	c.reply("read-only", "ok", "read-only")
	wantRoles(t, s, "follower 5, leader 5, follower 5")
	c.reply("read-only", "read-only", "ok") // the lab no longer waits for a line or a client
	wantRoles(t, s, "follower 6, follower 6, leader 6")
}

func TestAFollowerThatAnnouncesTheLeaderDoesNotLead(t *testing.T) {
	c, s := following(t, leaderPhrases, "n1 became leader in term 4")
	c.log("n2 became leader in term 5", "n1 n2 became leader in term 5", "n3 n2 became leader in term 5")
	wantRoles(t, s, "follower 5, leader 5, follower 5")
}

func TestATermThatNeverBeganFalls(t *testing.T) {
	c, s := following(t, leaderPhrases, "n1 became leader in term 4")
	c.log("n2 became candidate in term 5", "n3 became candidate in term 5", "n2 became follower")
	wantRoles(t, s, "leader 4, follower 4, candidate 5")
	acknowledge(c, s, "n1", campaignMax)
	wantRoles(t, s, "leader 4, follower 4, follower 4")
}

func TestALeaderHasTheTermOfItsCampaignAlsoIfTheStoreHasForgottenItsTerms(t *testing.T) {
	c, s := following(t, leaderPhrases, "n1 starting election term=2", "n1 became leader")
	c.log("n2 starting election term=1", "n2 became leader")
	c.processes = map[string]harness.Probe{"n1": {State: harness.Running, Started: c.lines[2].At}}
	wantRoles(t, s, "follower 1, leader 1, follower 1")
}

func TestEmptyLogsAreNamedWithTheirRemedy(t *testing.T) {
	_, err := findInLogs(t.Context(), &scripted{}, newAnswers(), leaderPhrases...)
	if !strings.Contains(fmt.Sprint(err), "stdbuf -oL") {
		t.Errorf("got %v", err)
	}
}

func TestALineThatAllNodesLogAtTheirStartIsNoElection(t *testing.T) {
	const setting = " sync on becoming leader"
	c, s := following(t, leaderPhrases, "n1"+setting, "n2"+setting, "n1 became leader", "n3"+setting)
	c.log("n2" + setting)
	wantRoles(t, s, "leader 1, follower 1, follower 1")
}

func TestAnUnfamiliarLineWithoutATermOrACampaignIsNoElection(t *testing.T) {
	c, s := following(t, leaderPhrases, "n1 alice became leader")
	c.log("n2 recovering, and cannot become leader yet")
	wantRoles(t, s, "leader 1, follower 1, follower 1")
	c.log("n3 carol became leader")
	wantRoles(t, s, "follower 2, follower 2, leader 2")
}
