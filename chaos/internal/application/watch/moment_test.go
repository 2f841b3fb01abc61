package watch

import (
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

func TestTheCheckOfALogNeedsOnlyItsLinesAndAMoment(t *testing.T) {
	healed := time.Unix(1000, 0)
	var log logBook
	log.freeze(healed.Add(-time.Minute), nil)
	for second := range 40 {
		log.compare(containers.Line{At: healed.Add(time.Duration(second) * time.Second), Text: "ERROR broken pipe"})
	}

	for after, want := range map[time.Duration]application.Symptom{40 * time.Second: application.Complains, time.Minute: ""} {
		m := moment{wait: wait{fault: 1, since: healed, quiet: healed, deadline: healed.Add(timeLimitMin)}, now: healed.Add(after)}
		m.timeline = timeline{timeLimit: timeLimitMin, firstFault: healed, groupBegan: healed, backoffBegan: healed, healed: healed}

		if got := log.check(m, m.now, steady, false); got.trouble.Symptom != want {
			t.Errorf("%v after the heal, the result is %+v, want %q", after, got, want)
		}
	}
}
