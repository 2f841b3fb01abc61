package applist

import (
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/schedule"
)

func TestTheBurstFitsTheLoad(t *testing.T) {
	for about, c := range map[string]struct {
		subject Subject
		request steps.Request
		want    string
	}{
		"light":                {want: "burst all requests=500 clients=64"},
		"slow":                 {request: steps.Request{Took: time.Second}, want: "burst all requests=24 clients=24"},
		"slow in virtual time": {Subject{Virtual: true}, steps.Request{Took: time.Second}, "burst all requests=500 clients=64"},
		"many messages":        {Subject{Virtual: true}, steps.Request{Varying: 300}, "burst all requests=24 clients=24"},
		"limited by the user":  {subject: Subject{Load: schedule.Load{Clients: 2, Rate: 1}}, want: "burst all requests=40 clients=2"},
		"one at a time":        {subject: Subject{Load: schedule.Load{Clients: 1}}},
	} {
		l := &List{Known: *shop, subject: c.subject}
		l.Known.Baseline = &application.Baseline{Steps: steps.Catalog{Requests: []steps.Request{c.request}}}

		got := ""
		for _, e := range l.bursts() {
			got += e.Events[0].Fault.String()
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", about, got, c.want)
		}
	}
}
