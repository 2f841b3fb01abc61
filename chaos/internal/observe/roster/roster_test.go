package roster

import (
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// event says something about n3.
type event func(r *Roster, at time.Duration)

func status(role string, applied uint64) event {
	return func(r *Roster, at time.Duration) {
		r.NoteStatus("n3", harness.Status{Role: role, Applied: applied}, at)
	}
}

func answer(witness string, votes bool) event {
	return func(r *Roster, at time.Duration) {
		r.NoteAnswer(witness, "n3", votes, control.Interval{From: at, To: at})
	}
}

func command(s Standing) event {
	return func(r *Roster, at time.Duration) { r.NoteCommand("n1", "n3", s, at) }
}

func doubt(r *Roster, at time.Duration) { r.Doubt(at, "n3") }

// after has one event in each minute. n1 leads at index 10, and n2 is a deposed leader.
func after(events ...event) *Roster {
	r := &Roster{}
	r.NoteStatus("n1", harness.Status{Role: "leader", Term: 2, Applied: 10}, 0)
	r.NoteStatus("n2", harness.Status{Role: "leader", Term: 1, Applied: 5}, 0)
	for i, e := range events {
		e(r, time.Duration(i+1)*time.Minute)
	}
	return r
}

func TestTheStatementWithTheNewestLogDecides(t *testing.T) {
	no := answer("n1", false)
	for name, c := range map[string]struct {
		roster *Roster
		want   Standing
	}{
		"the store drops it":             {after(no), Outside},
		"a deposed leader says so":       {after(answer("n2", false)), Voter},
		"the store takes it back":        {after(no, answer("n1", true)), Voter},
		"the store demotes it":           {after(status("learner", 10), no), Learner},
		"the store promotes it":          {after(status("learner", 10), status("follower", 11)), Voter},
		"a learner stops":                {after(status("learner", 10), status("error", 10)), Learner},
		"it has missed its promotion":    {after(command(Voter), status("learner", 9)), Voter},
		"a learner reports a follower":   {after(command(Learner), status("follower", 11), no), Learner},
		"it applies its own removal":     {after(command(Outside), status("learner", 11)), Outside},
		"a removed node gets no entries": {after(command(Outside), no, status("learner", 10)), Outside},
		"it returns as a learner":        {after(command(Outside), no, status("learner", 11)), Learner},
	} {
		got := c.roster.Record().Last("n3").Standing
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestNewsIsAsOldAsTheDoubtThatWasStillOpen(t *testing.T) {
	record := after(doubt, answer("n1", true), doubt, doubt, answer("n1", false)).Record()
	if record.MayBeOutside("n3", 3*time.Minute-1) || !record.MayBeOutside("n3", 3*time.Minute) {
		t.Errorf("want a change from the third minute on, got %#v", record)
	}
}

func TestTheLeaderIsAskedOnlyAboutADoubtAndNotTooOften(t *testing.T) {
	r := after(doubt)
	got := [4]string{
		r.NextQuestion("n2", time.Hour), r.NextQuestion("n3", time.Hour), r.NextQuestion("n3", time.Hour+1), r.NextQuestion("n3", 2*time.Hour),
	}
	if got != [4]string{"", "n1", "", "n1"} {
		t.Errorf("got %q", got)
	}
}
