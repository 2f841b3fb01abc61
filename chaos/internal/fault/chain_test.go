package fault

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func chainOf(t *testing.T, plan string) Fault {
	t.Helper()
	f, err := ParseFault("chain all plan=" + plan)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestAPlanHasOnlyTheFaultsThatItInjects(t *testing.T) {
	for plan, want := range map[string]string{
		"kill:b@snapshot-1,serve:all":          "[crash b]",
		"fail:b@vote-1":                        "[disk-error b partition minority]",
		"write+rename":                         "[partition minority crash shared after=rename within=4s]",
		"delay:all+delay=5ms,disk-full:leader": "[delay all delay=5ms disk-full leader]",
		"remove:b removed=replaced":            "[replace b]",
	} {
		if got := fmt.Sprint(chainOf(t, plan).Planned()); got != want {
			t.Errorf("%s: got %s, want %s", plan, got, want)
		}
	}
}

func TestATypeInAStepIsTheWordWithTheSameFault(t *testing.T) {
	got := chainOf(t, "crash:b@vote-2,one-way:b+direction=in,disk-error:b@vote-1,disk-error:b,crash:b+signal=TERM").Plan()

	const want = "kill:b@vote-2,deaf:b,fail:b@vote-1,disk-error:b,crash:b+signal=TERM"
	if got.String() != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAStepWithAWrongFaultIsRefusedWithItsCause(t *testing.T) {
	for plan, want := range map[string]string{
		"cutt:b":             "neither an action nor a fault type",
		"chain:all":          "cannot be in a plan",
		"delay:b+delay=soon": "is not a duration",
		"disk-full:b@vote-1": "can wait for a disk call",
		"crash:shared":       `"shared" is not allowed`,
	} {
		_, err := ParseFault("chain all plan=" + plan)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want %q", plan, err, want)
		}
	}
}

func TestOnlyACutThatThePlanGaveNoTimeNeedsNoMessage(t *testing.T) {
	crash := Record{Fault: Fault{Kind: Crash}, Evidence: Evidence{Outcome: Verified}}
	cut := func(lasts time.Duration, o Outcome) Record {
		return Record{Fault: Fault{Kind: Partition}, To: lasts, Evidence: Evidence{Outcome: o}}
	}

	for name, c := range map[string]struct {
		parts  []Record
		atGate bool
		want   Outcome
	}{
		"it had no time":          {[]Record{crash, cut(1, Unmet)}, true, Verified},
		"it had time":             {[]Record{crash, cut(heartbeatMax, Unmet)}, true, Unmet},
		"it is the only fault":    {[]Record{cut(1, Unmet)}, true, Unmet},
		"its rules may be broken": {[]Record{crash, cut(1, Unmet)}, false, Unmet},
		"it was not in place":     {[]Record{crash, cut(1, Indeterminate)}, true, Indeterminate},
	} {
		var f Findings
		verifyParts(Record{Parts: c.parts}, c.atGate, &f)
		if got := f.evidence(); got.Outcome != c.want {
			t.Errorf("%s: got %+v, want %s", name, got, c.want)
		}
	}
}

func TestThePowerCutsOfAChainHaveItsDiskUnlessTheyNameOne(t *testing.T) {
	f, err := ParseFault("chain all names=posix plan=power:b,power:b@call-1+at=0s,power-cut:b+keep=some,power-cut:b+names=journal")
	if err != nil {
		t.Fatal(err)
	}

	for n, want := range []string{"posix", "posix", "posix", "journal"} {
		if got := f.Planned()[n].Word("names"); got != want {
			t.Errorf("action %d has names=%s, want %s", n+1, got, want)
		}
	}
}
