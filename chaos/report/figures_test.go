package report

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftlab/linearizability"
)

func TestATimeInWhichNoClientTriedIsNoOutage(t *testing.T) {
	var ops []linearizability.Operation
	for n, outcome := range []linearizability.Outcome{linearizability.OK, linearizability.OK, linearizability.Failed, linearizability.OK} {
		op := linearizability.Operation{Call: time.Duration(n) * 10 * second}
		op.Return = op.Call + time.Millisecond
		op.Outcome = outcome
		ops = append(ops, op)
	}

	if got := WholeRun(ops).LongestGap; got != time.Millisecond {
		t.Errorf("got %v, want the length of one operation", got)
	}
}

func TestThePageHasTheTimeWithoutAWriteOfTheSummary(t *testing.T) {
	for measured, want := range map[time.Duration]string{0: "–", 2 * second: "2.00 s"} {
		r := passing(t)
		r.WithoutWrite = measured
		contains(t, rendered(t, r), "<dt>no write</dt><dd>"+want+"</dd>")
	}
}

func TestAFaultIsShadedFromTheTimeAtWhichItIsInForce(t *testing.T) {
	r := passing(t)
	r.Faults[0].InForce = r.Faults[0].From + second

	shade := regexp.MustCompile(`data-a="([^"]*)" data-b="[^"]*" class="shade"`).FindStringSubmatch(string(r.Timeline()))
	if shade == nil || shade[1] != fmt.Sprint(millis(r.Faults[0].InForce)) {
		t.Errorf("got %q, want a shade from %v", shade, r.Faults[0].InForce)
	}
}

func TestThePageCallsRaftdByItsName(t *testing.T) {
	r := passing(t)
	r.Options = map[string]any{"system": r.System}

	page := rendered(t, r)
	if strings.Contains(page, "raftkv") || !strings.Contains(page, "nodes of raftd") {
		t.Error("the page must say raftd, and never raftkv")
	}
}
