package application

import (
	"slices"
	"testing"

	"raftlab/chaos/internal/wire/steps"
)

const (
	proxyWorks = "proxy works again"
	apiWorks   = "api works again"
	loadWorks  = "the load of api succeeds"
)

// chain is the record of load → proxy → api → db with some troubles.
func chain(troubles ...Trouble) *Record {
	call := steps.Listed{Step: steps.Step{Kind: steps.Kind{Sender: steps.Load, Receiver: "proxy"}, Nth: 1}}
	return &Record{
		Containers: []Container{{Service: "proxy"}, {Service: "api"}, {Service: "db"}},
		Links:      []Link{{"proxy", "api"}, {"api", "db"}},
		Load:       []Command{{Service: "api"}},
		Baseline:   &Baseline{Steps: steps.Catalog{Requests: []steps.Request{{Steps: []steps.Listed{call}}}}},
		Recoveries: []Recovery{{Troubles: troubles}},
	}
}

func TestAServerThatItsBrokenClientNoLongerCallsIsAConsequence(t *testing.T) {
	r := chain(Trouble{Service: "proxy", Symptom: Refuses}, Trouble{Service: "api", Symptom: Disconnected, LostClients: []string{"proxy"}})
	r.Recoveries[0].Stranded = []string{loadWorks}

	if !slices.Equal(r.FailedChecks(), []string{proxyWorks}) || !slices.Equal(r.Consequences(proxyWorks), []string{loadWorks, apiWorks}) {
		t.Errorf("%q have failed, with the consequences %q", r.FailedChecks(), r.Consequences(proxyWorks))
	}
}

func TestAServerThatIsStillCalledIsTheCauseOfItsClientsFailures(t *testing.T) {
	r := chain(Trouble{Service: "proxy", Symptom: Complains}, Trouble{Service: "api", Symptom: Disconnected}, Trouble{Service: "api", Symptom: LoadFails})

	got := []string{r.Follows(loadWorks), r.Follows(proxyWorks), r.Follows(apiWorks)}
	if !slices.Equal(got, []string{apiWorks, apiWorks, ""}) || len(r.FailedChecks()) != 3 {
		t.Errorf("%q have failed, and follow %q", r.FailedChecks(), got)
	}
}

func TestDamageDoesNotFollowFromTheFailureOfAServerAfterALaterFault(t *testing.T) {
	r := chain(Trouble{Service: "api", Symptom: LosesWork, Scope: HitRequests})
	r.Recoveries = append(r.Recoveries, Recovery{Troubles: []Trouble{{Service: "db", Symptom: Down}}})

	if !slices.Contains(r.FailedChecks(), WorkIsDone) {
		t.Errorf("only %q have failed", r.FailedChecks())
	}
}

func TestTheFailureOfAServerHidesNoCrashOfItsClient(t *testing.T) {
	crash := Trouble{Service: "api", Symptom: Crashes, Crash: "SIGSEGV"}
	r := chain(Trouble{Service: "db", Symptom: Down}, crash)
	if got := r.FailedChecks(); !slices.Contains(got, crash.Check()) {
		t.Errorf("only %q have failed", got)
	}
}

func TestACrashHidesNoFailureOfAClient(t *testing.T) {
	r := chain(Trouble{Service: "api", Symptom: Crashes, Crash: "SIGSEGV"}, Trouble{Service: "proxy", Symptom: Refuses})
	if got := r.FailedChecks(); !slices.Contains(got, proxyWorks) {
		t.Errorf("only %q have failed", got)
	}
}

func TestAServiceThatStaysDownAfterACrashFollowsFromIt(t *testing.T) {
	crash := Trouble{Service: "api", Symptom: Crashes, Crash: "SIGSEGV"}
	r := chain(Trouble{Service: "api", Symptom: Down}, crash)
	if r.Follows(apiWorks) != crash.Check() || r.Follows(crash.Check()) != "" {
		t.Errorf("the failure follows from %q, and the crash from %q", r.Follows(apiWorks), r.Follows(crash.Check()))
	}
}
