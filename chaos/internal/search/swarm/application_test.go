package swarm

import (
	"slices"
	"testing"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
)

// shop has replicas, and a service whose name is a word of schedules.
var shop = &application.Record{
	Containers: []application.Container{
		{Name: "api-1", Service: "api"}, {Name: "api-2", Service: "api"}, {Name: "leader", Service: "leader"}, {Name: "db",
			Service: "db", Movable: true},
	},
	Links: []application.Link{{Client: "api", Server: "db"}, {Client: "leader", Server: "db"}},
	Load:  []application.Command{{Service: "api"}},
}

func spaceOfShop(t *testing.T, subject Subject) *Space {
	t.Helper()
	subject.Application, subject.Possible = shop, func(fault.Fault) error { return nil }
	s, err := New(subject)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func stepsOf(runs ...Run) (names []string) {
	for _, run := range runs {
		for _, step := range shop.Steps(run.Schedule.Events) {
			names = append(names, step.Target+": "+step.Name)
		}
	}
	return names
}

func TestTheListHasEachFaultAtEachServiceAndConnection(t *testing.T) {
	got := stepsOf(spaceOfShop(t, Subject{}).List(1)...)
	want := []string{"db: new-address", "db: long kill", "db: pause often", "db: long pause", "api: long pause", "api: pause, stop"}
	for _, service := range shop.Services() {
		want = append(want, service+": kill", service+": stop", service+": pause", service+": pause, kill")
	}
	for _, l := range shop.Links {
		want = append(want, l.String()+": reset", l.String()+": cut", l.String()+": pause, cut, kill", l.String()+": long cut",
			l.String()+": kill, kill client", l.String()+": pause, kill client")
	}
	if missing := fault.Except(want, got); len(missing) > 0 || got[0] != "db: kill" {
		t.Errorf("the list lacks %q, or does not begin at the database: %q", missing, got)
	}
}

func TestEachRunOfAnApplicationFitsItsContainers(t *testing.T) {
	s := spaceOfShop(t, Subject{})
	runs := s.List(1)
	for seed := range uint64(500) {
		runs = append(runs, s.Draw(seed))
	}
	for _, run := range runs {
		for _, err := range []error{run.Schedule.Validate(), run.Schedule.Fits(namesOf(shop.Containers))} {
			if err != nil {
				t.Fatalf("%v in\n%s", err, run.Schedule)
			}
		}
	}
}

func TestAFailureDoesNotHideTheLaterStepsOfItsRun(t *testing.T) {
	s := spaceOfShop(t, Subject{})
	first := s.List(1)[0]
	rest, left := s.Rest(first, 1)
	if !left || !slices.Equal(stepsOf(rest), stepsOf(first)[1:]) || rest.Schedule.Events[0].When.Time != stepGap {
		t.Errorf("the rest of %q is\n%s", stepsOf(first), rest.Schedule)
	}
	if _, left := s.Rest(first, len(first.Schedule.Events)); left {
		t.Error("a run that has had all its faults has a rest")
	}
}

func TestTheSettingsSelectTheFaultsOfAnApplication(t *testing.T) {
	for want, subject := range map[fault.Kind]Subject{
		fault.Pause: {Only: []string{"pause", "crash"}, NotPromised: Exceptions{"restarts"}},
		fault.Loss:  {Only: []string{"loss"}},
		fault.Crash: {Only: []string{"crash api-2 signal=TERM"}},
	} {
		if got := spaceOfShop(t, subject).Kinds(); !slices.Equal(got, []fault.Kind{want}) {
			t.Errorf("%+v selects %q, want %s", subject, got, want)
		}
	}
}

func TestTheListPausesEachReplica(t *testing.T) {
	var paused []string
	for _, run := range spaceOfShop(t, Subject{}).List(1) {
		for _, e := range run.Schedule.Events {
			if e.Fault.Kind == fault.Pause {
				paused = append(paused, string(e.Fault.Target))
			}
		}
	}
	if missing := fault.Except([]string{"api-1", "api-2"}, paused); len(missing) > 0 {
		t.Errorf("the list never pauses %q alone", missing)
	}
}
