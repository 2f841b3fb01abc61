package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// expectCommand runs a command in this process, and returns all that it has printed.
func expectCommand(t *testing.T, code int, args ...string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	got := run(args, &stdout, &stderr)
	printed := stdout.String() + stderr.String()
	if got != code {
		t.Fatalf("raftd %s has the exit code %d, want %d:\n%s", strings.Join(args, " "), got, code, printed)
	}
	return printed
}

func expectText(t *testing.T, printed string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(printed, part) {
			t.Errorf("the output lacks %q:\n%s", part, printed)
		}
	}
}

func TestStatusShowsTheNodesThatAnswerAndFailsForTheOthers(t *testing.T) {
	t.Parallel()
	m, dead := start(t, "", t.TempDir()), freeAddress(t)

	printed := expectCommand(t, exitFailure, "status", "--nodes", m.address+","+dead)
	expectText(t, printed, m.address+"  leader  yes", dead+": cannot connect (connection refused)")
}

func TestStatusSaysWhyANodeIsUnready(t *testing.T) {
	t.Parallel()
	unready := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			io.WriteString(w, `{"role":"follower"}`)
			return
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		io.WriteString(w, "[-]leader failed: none known\n[+]disk ok\nnot ready\n")
	}))
	defer unready.Close()

	address := unready.Listener.Addr().String()
	expectText(t, expectCommand(t, exitOK, "status", "--nodes", address), address+": not ready: leader failed: none known\n")
}

func TestStatusPrintsTheReplyOfTheRouteAsJSON(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())

	var printed, served struct{ ID, Cluster string }
	json.Unmarshal([]byte(expectCommand(t, exitOK, "status", "--json", "--nodes", m.address)), &printed)
	json.Unmarshal([]byte(m.ask(200, "GET", "/v1/status", "")), &served)
	if printed != served || served.ID == "" {
		t.Errorf("raftd status printed %+v, and GET /v1/status has %+v", printed, served)
	}
}

func TestCommandsForOperatorsRefuseTheAddressesOfTwoClusters(t *testing.T) {
	t.Parallel()
	first, second := start(t, "", t.TempDir()), start(t, "", t.TempDir())

	for _, args := range [][]string{{"status"}, {"members"}, {"members", "remove", first.address}, {"backup", "--out", filepath.Join(t.TempDir(), "b")}} {
		expectText(t, expectCommand(t, exitFailure, append(args, "--nodes", first.address+","+second.address)...), "different clusters")
	}
}

func TestMembersRemovesAMemberThroughAFollowerThatRedirects(t *testing.T) {
	t.Parallel()
	first := start(t, "", t.TempDir(), "--token", "open-sesame")
	joining := []string{"--join", first.address, "--token", "open-sesame", "--not-leader", "redirect"}
	second, third := start(t, "", t.TempDir(), joining...), start(t, "", t.TempDir(), joining...)

	expectText(t, expectCommand(t, exitOK, "members", "remove", third.address, "--nodes", second.address, "--token", "open-sesame"), "voters: 2")
	listed := expectCommand(t, exitOK, "members", "list", "--nodes", first.address+","+second.address, "--token", "open-sesame")
	expectText(t, listed, first.address, second.address, "leader", "voter")
	if strings.Contains(listed, third.address) {
		t.Errorf("the removed member is listed:\n%s", listed)
	}
}

func TestMembersAddSucceedsOnlyForAVoter(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 2)
	at := "--nodes=" + freeAddress(t) + "," + nodes[0].address

	expectText(t, expectCommand(t, exitOK, "members", "add", nodes[1].address, at), "is a voter; voters: 2")
	expectText(t, expectCommand(t, exitFailure, "members", "add", freeAddress(t), at), "no response from")
}

func TestAddingARemovedNodeNamesThatNodeAndNotTheLeader(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 2)
	expectCommand(t, exitOK, "members", "remove", nodes[1].address, "--nodes", nodes[0].address)

	printed := expectCommand(t, exitFailure, "members", "add", nodes[1].address, "--nodes", nodes[0].address)
	expectText(t, printed, "raftd: "+nodes[1].address+" was removed")
}

func TestRemovingAnAddressOfNoMemberIsNoSuccess(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())

	expectText(t, expectCommand(t, exitNoKey, "members", "remove", "n7:8000", "--nodes", m.address), "nothing was removed", m.address)
}

func TestAChangeOfMembersWithoutAReplyHasAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	hangsUp := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer hangsUp.Close()

	expectText(t, expectCommand(t, exitUnknown, "members", "remove", "n2:8000", "--nodes", hangsUp.URL), "may have taken effect")
	expectCommand(t, exitFailure, "members", "remove", "n2:8000", "--nodes", freeAddress(t))
}

func TestHealthSucceedsOnlyIfEachNodeAnswers(t *testing.T) {
	t.Parallel()
	m, dead := start(t, "", t.TempDir()), freeAddress(t)

	expectCommand(t, exitOK, "health", "--nodes", m.address)
	expectText(t, expectCommand(t, exitFailure, "health", "--nodes", m.address+","+dead), dead)
}

func TestEachLevelHasItsOwnHelp(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"get", "put", "delete", "list", "watch", "lock", "status", "members", "members list", "members add", "members remove",
		"health", "backup", "restore", "recover", "wal", "wal dump", "wal verify", "version"} {
		words := strings.Fields(command)
		for _, args := range [][]string{append(words, "--help"), append([]string{"help"}, words...), strings.Fields("help " + command + " --nodes")} {
			printed := expectCommand(t, exitOK, args...)
			startsWithExample := strings.HasPrefix(printed, "Example:\n  $ raftd "+words[0])
			if !startsWithExample || !strings.Contains(printed, "Usage:\n  raftd "+words[0]+" ") || strings.Contains(printed, "raftd serve") {
				t.Errorf("raftd %s printed:\n%s", strings.Join(args, " "), printed)
			}
		}
	}
}

func TestAWrongCommandLineOfAnOperatorGetsItsCause(t *testing.T) {
	t.Parallel()
	for line, cause := range map[string]string{
		"members drop n1:8000":                  "raftd members remove HOST:PORT",
		"members add":                           "usage: raftd members add HOST:PORT",
		"members remove n1":                     "must be host:port",
		"status --nodes n1":                     "must be host:port",
		"health --nodes n1:8000 --url n2:8000":  "give only one of them",
		"backup --nodes ftp://n1:8000 --out no": "must look like http://n1:8000",
	} {
		expectText(t, expectCommand(t, exitUsage, strings.Fields(line)...), cause)
	}
}
