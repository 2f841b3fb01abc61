package logs

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/record/records"
)

func logOf(lines ...string) (log []records.LogLine) {
	for i, line := range lines {
		log = append(log, records.LogLine{At: time.Duration(i+1) * time.Second, Text: line})
	}
	return log
}

func TestOnePlaceInAProgramGivesTheSameErrorWithEachSeed(t *testing.T) {
	for want, lines := range map[string][2]string{
		"cannot apply entry of":          {"2027/01/05 10:00:01 ERROR cannot apply entry 17 of alpha", "2027/02/06 11:00:00 ERROR cannot apply entry 4 of beta"},
		"no lease for after":             {`ERROR no lease for "apple" after 1.5µs`, `ERROR no lease for 'pear' after 3s`},
		"request is lost":                {"ERROR request 6f1e-abcd-77aa is lost", "ERROR request beefcafe is lost"},
		"cannot open":                    {"ERROR cannot open /data/snap-12/tmp", "ERROR cannot open /data/wal/0007.log"},
		"raft refused state error stale": {"[ERROR] raft: refused: state=Follower error=stale", `[ERROR] raft: refused: state=Leader error="stale"`},
		"cannot save log is closed": {
			`{"level":"error","ts":1.5,"msg":"cannot save","key":"a","error":"log is closed"}`,
			`time=2027-01-05T10:00:00Z level=ERROR msg="cannot save" key=b err="log is closed"`,
		},
	} {
		got := ErrorsOf(map[string][]records.LogLine{"alpha": logOf("started", lines[0]), "beta": logOf(lines[1])}, nil, nil)
		if !slices.Equal(got, []LoggedError{{Words: want, At: time.Second}}) {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}

func TestAnErrorOfAFaultOrWithAnIdentityOfItsOwnIsNotListed(t *testing.T) {
	log := logOf("ERROR n2: connection refused", "ERROR write: no space left on device", "KeyError: 'term'", "FATAL the log is torn", "ERROR bye")
	exits := []Exit{{Line: "FATAL the log is torn"}, {Line: "ERROR bye", Graceful: true}}

	got := ErrorsOf(map[string][]records.LogLine{"n1": log}, exits, []string{"Exception in thread a: KeyError: 'term'"})
	if len(got) != 1 || got[0].Words != "bye" {
		t.Errorf("got %+v", got)
	}
}

func TestErrorsBeyondTheLimitAreNotDroppedInSilence(t *testing.T) {
	var lines []string
	for i := range errorKindsMax + 2 {
		lines = append(lines, fmt.Sprint("ERROR no key ", strings.Repeat("x", i+1)))
	}

	got := ErrorsOf(map[string][]records.LogLine{"n1": logOf(lines...)}, nil, nil)
	if len(got) != errorKindsMax+1 || got[errorKindsMax].Words != furtherErrors {
		t.Errorf("got %d errors, and last %+v", len(got), got[len(got)-1])
	}
}
