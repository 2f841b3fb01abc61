package program

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/kvdtest"
	"raftlab/linearizability"
)

func inspect(t *testing.T, answer string) (harness.Status, error) {
	t.Helper()
	s, err := New(Server{"test"}, Options{Command: []string{"/bin/sh", "-c", `read -r line; echo "` + strings.ReplaceAll(answer, `"`, `\"`) + `"; cat`}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	return (&LeaderSystem{System: s}).Inspect(ctx, "127.0.0.1:5432")
}

func TestAProgramReportsTheRoleOfANode(t *testing.T) {
	got, err := inspect(t, `{"id":1,"outcome":"ok","value":{"role":"leader","term":7}}`)
	if err != nil || got.Role != "leader" || got.Term != 7 {
		t.Errorf("Inspect returned %+v, %v; want the leader of term 7", got, err)
	}
}

func TestAProgramSaysWhenTheSystemIsReadyForAnotherFault(t *testing.T) {
	for ready, unready := range map[string]bool{"": false, `,"ready":true`: false, `,"ready":false`: true} {
		if got, err := inspect(t, `{"id":1,"outcome":"ok","value":{"role":"leader","term":7`+ready+`}}`); err != nil || got.Unready != unready {
			t.Errorf("for an answer with %q, Inspect returned %+v, %v; want Unready %v", ready, got, err, unready)
		}
	}
}

func TestAStatusWithoutARoleOrATermIsAnError(t *testing.T) {
	for _, answer := range []string{
		`{"id":1,"outcome":"ok","value":{"role":"leader"}}`, `{"id":1,"outcome":"ok","value":{"term":7}}`, `{"id":1,"outcome":"ok"}`,
		`{"id":1,"outcome":"failed","error":"no answer"}`,
	} {
		if got, err := inspect(t, answer); err == nil {
			t.Errorf("Inspect accepted the answer %s, and returned %+v", answer, got)
		}
	}
}

func TestTheStatesOfNodesThatReportOnlyTheirLeaderAreNotCompared(t *testing.T) {
	s, err := New(Server{"test"}, Options{Command: []string{"true"}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kvdtest.AwaitConverged(t.Context(), nil, &LeaderSystem{System: s}); !errors.Is(err, harness.ErrUnsupported) {
		t.Errorf("AwaitConverged returned %v, want ErrUnsupported", err)
	}
}

// running is a cluster with one node.
type running struct{ harness.Cluster }

func (running) Nodes() []harness.Node                            { return []harness.Node{{Name: "db1"}} }
func (running) Endpoint(context.Context, string) (string, error) { return "127.0.0.1:5432", nil }

func TestTheLabFindsOutWhetherAProgramReportsTheLeader(t *testing.T) {
	const put = `*put*) echo "{\"id\":1,\"outcome\":\"ok\"}";; `
	for name, c := range map[string]struct {
		status string // the part of the program that answers the function status
		found  bool
	}{
		"a program with the function":                                  {`echo "{\"id\":$id,\"outcome\":\"ok\",\"value\":{\"role\":\"leader\",\"term\":7}}"`, true},
		"a program that first reports an error":                        {`if [ $id = 1 ]; then echo "{\"id\":1,\"outcome\":\"failed\"}"; else echo "{\"id\":$id,\"outcome\":\"ok\",\"value\":{\"role\":\"leader\",\"term\":7}}"; fi`, true},
		"a program that reports an error for an unknown function":      {`echo "{\"id\":$id,\"outcome\":\"failed\",\"error\":\"unknown function\"}"`, false},
		"a program that answers ok to each function":                   {`echo "{\"id\":$id,\"outcome\":\"ok\"}"`, false},
		"a program that ends because of an unknown function":           {`exit 1`, false},
		"a program that writes no JSON because of an unknown function": {`echo usage`, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, do := dial(t, `while read -r line; do id=${line#*:}; id=${id%%,*}; case $line in `+put+`*) `+c.status+`;; esac; done`, nil)
			found, err := s.FindLeader(t.Context(), running{})
			if _, reports := found.(harness.LeaderReporter); reports != c.found || c.found != (err == nil) || err != nil && !errors.Is(err, harness.ErrUnsupported) {
				t.Errorf("FindLeader returned %T, %v; want a LeaderReporter: %v", found, err, c.found)
			}
			if r := do(linearizability.Operation{ID: 1, Kind: linearizability.Put, Key: "k"}); r.Outcome != linearizability.OK {
				t.Errorf("after FindLeader, a put returned %+v, want ok", r)
			}
			if times, last := s.Ended(); times != 0 {
				t.Errorf("Ended returned %d and %v, want 0, because only the function status ended the program", times, last)
			}
		})
	}
}

func TestTheSystemCountsHowOftenTheProgramEndsByItself(t *testing.T) {
	s, err := New(Server{"test"}, Options{Command: []string{"/bin/sh", "-c", "read -r line; echo \"KeyError: 'leader'\" >&2; exit 1"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	for range 2 {
		if status, err := (&LeaderSystem{System: s}).Inspect(t.Context(), "127.0.0.1:5432"); err == nil {
			t.Errorf("Inspect returned %+v, although the program ended", status)
		}
	}
	times, last := s.Ended()
	if want := "the client program ended with exit status 1: KeyError: 'leader'"; times != 2 || last == nil || last.Error() != want {
		t.Errorf("Ended returned %d, %v; want 2, %s", times, last, want)
	}
}

// The monitor allows 500 ms for a status, but other operations may take 1 s.
func TestASlowProgramCanReportAStatusAfterTheDeadlineOfTheCaller(t *testing.T) {
	s, err := New(Server{"test"}, Options{Command: []string{"/bin/sh", "-c", `while read -r line; do
id=${line#*:}; sleep 0.1; echo "{\"id\":${id%%,*},\"outcome\":\"ok\",\"value\":{\"role\":\"leader\",\"term\":7}}"; done`}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	system := &LeaderSystem{System: s}
	request := func(timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		_, err := system.Inspect(ctx, "127.0.0.1:5432")
		return err
	}
	if err := request(20 * time.Second); err != nil { // starts the program
		t.Fatal(err)
	}
	results := make(chan error)
	for range 3 { // the requests wait for each other, because they use the same process
		go func() { results <- request(50 * time.Millisecond) }()
	}
	for range 3 {
		if err := <-results; err != nil {
			t.Errorf("the program answers after 100 ms, but Inspect returned %v", err)
		}
	}
}

func TestAProgramReportsTheIndexesAndTheVoteOfRaft(t *testing.T) {
	for fields, want := range map[string]harness.Status{
		`"commit":4,"last_index":"5","vote":"n2"`: {Commit: 4, LastIndex: 5, Vote: new("n2")},
		`"commit":-1,"last_index":-1,"vote":-1`:   {Vote: new("")},
		`"vote":null`:                             {Vote: new("")},
		`"vote":3`:                                {Vote: new("3")},
		`"commit":"de35cb05","vote":true`:         {},
	} {
		want.Role, want.Term = "leader", 7
		got, err := inspect(t, `{"id":1,"outcome":"ok","value":{"role":"leader","term":7,`+fields+`}}`)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", fields, got, err, want)
		}
	}
}
