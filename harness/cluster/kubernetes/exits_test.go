package kubernetes

import (
	"encoding/json"
	"testing"
)

func TestEachEndOfAContainerIsRecordedOnce(t *testing.T) {
	w := &watch{pods: map[string]pod{}}
	see := func(status string) {
		var p pod
		err := json.Unmarshal([]byte(`{"metadata":{"name":"db-0"},"status":{"containerStatuses":[{`+status+`}]}}`), &p)
		if err != nil {
			t.Fatal(err)
		}
		w.put(p)
	}

	const beforeTheRun = `"lastState":{"terminated":{"containerID":"a","exitCode":9}}`
	see(beforeTheRun)
	w.deaths.Take()

	see(beforeTheRun + `,"state":{"terminated":{"containerID":"b","exitCode":1}}`)
	see(`"lastState":{"terminated":{"containerID":"b","exitCode":1}}`)
	see(`"lastState":{"terminated":{"containerID":"c","exitCode":2}}`)

	got := w.deaths.Take()
	if len(got) != 2 || got[0].Code != 1 || got[1].Code != 2 {
		t.Errorf("got %+v, want the codes 1 and 2", got)
	}
}
