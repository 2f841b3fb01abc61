package application

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/wire/steps"
)

func TestThePageOfFixesHasASectionForEachFixAndNoOther(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("../../..", FixesPage))
	if err != nil {
		t.Fatal(err)
	}
	page := strings.ToLower(string(text))

	for _, rule := range fixRules {
		if !strings.Contains(page, "\n## "+strings.ReplaceAll(rule.Name, "-", " ")+"\n") {
			t.Errorf("the page lacks the section of %s", rule.Link())
		}
	}
	names := map[string]bool{}
	for _, rule := range fixRules {
		names[rule.Name] = true
	}
	if sections := strings.Count(page, "\n## "); sections != len(names) {
		t.Errorf("the page has %d sections for %d fixes", sections, len(names))
	}
}

func TestAFailurePointsToTheFixThatFitsItsCheckAndItsFault(t *testing.T) {
	at := func(kind fault.Kind, service string) fault.Fault {
		return fault.Fault{Kind: kind, Target: fault.Target(service)}
	}
	step := func(f steps.Fault, sender, message string) fault.Fault {
		return FaultOf(steps.NewStrike(steps.Step{Kind: steps.Kind{Sender: sender, Receiver: "db", Message: message}, Nth: 1}, f))
	}

	for _, c := range []struct {
		failed Trouble // of api; without a symptom, the invariant in `always` fails
		after  fault.Fault
		want   string
	}{
		{Trouble{Symptom: LosesWork}, at(fault.Crash, "db"), "outbox"},
		{Trouble{Symptom: LosesWork}, step(steps.Reset, "worker", "BRPOP jobs"), "late-acknowledgement"},
		{Trouble{Symptom: DoublesWork}, step(steps.Close, "api", "INSERT"), "idempotency-key"},
		{Trouble{}, step(steps.Twice, "api", "INSERT"), "atomic-claim"},
		{Trouble{}, at(fault.Crash, "db"), ""},
		{Trouble{Symptom: Refuses}, at(fault.NewAddress, "db"), "dns-resolver"},
		{Trouble{Symptom: LoadFails}, step(steps.Mute, "api", "SELECT"), "timeout"},
		{Trouble{Symptom: LoadFails}, step(steps.KillSender, "api", "SET lock"), "lock-expiry"},
		{Trouble{Symptom: LoadFails}, step(steps.Reset, "api", "SET clock"), "reconnect"},
		{Trouble{Symptom: Stalls}, at(fault.Crash, "db"), "health-check"},
		{Trouble{Symptom: Down}, at(fault.Crash, "db"), "restart-policy"},
		{Trouble{Symptom: Restarts}, at(fault.Crash, "api"), "leftover-state"},
		{Trouble{Symptom: Refuses, Lateness: Lateness{BackAfter: time.Minute}}, at(fault.NewAddress, "db"), "slow-recovery"},
	} {
		c.failed.Service = "api"
		r := &Record{
			Containers: []Container{{Name: "api", Service: "api"}, {Name: "db", Service: "db"}, {Name: "worker", Service: "worker", Asks: []string{"BRPOP"}}},
			Recoveries: []Recovery{{Fault: 1, Troubles: []Trouble{c.failed}}},
			Trials:     []steps.Trial{{Number: 1, Struck: 1}},
		}
		check := c.failed.Check()
		if c.failed.Symptom == "" {
			check = "charged once"
			r.Invariants = []Invariant{{Rule: Rule{Name: check}, Output: "17"}}
		}

		faults := []fault.Record{{Number: 1, Fault: c.after, Nodes: c.after.Target.Names(), Evidence: fault.Evidence{Outcome: fault.Verified}}}
		faults[0].To = time.Second
		faults[0].HealedAt = time.Second
		if got := r.FixFor(check, r.Blamed(faults)[check]).Name; got != c.want {
			t.Errorf("%q (%s) after %s points to %q, want %q", check, c.failed.Symptom, c.after, got, c.want)
		}
	}
}
