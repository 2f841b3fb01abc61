package kubernetes

import "testing"

func TestOnlyAnEventThatCarriesAPodAddsOne(t *testing.T) {
	for eventType, want := range map[string]int{"ADDED": 1, "MODIFIED": 1, "DELETED": 0, "BOOKMARK": 0, "ERROR": 0, "": 0} {
		w := &watch{pods: map[string]pod{}, changed: make(chan struct{})}
		w.apply(watchEvent{Type: eventType})

		if got := len(w.all()); got != want {
			t.Errorf("after an event of the type %q, the watch has %d pods; want %d", eventType, got, want)
		}
	}
}
