package docker

import (
	"errors"
	"slices"
	"sync"
	"syscall"
	"testing"

	"raftlab/internal/backend/containers"
)

func TestEachFormOfAStopSignalIsRead(t *testing.T) {
	for text, want := range map[string]syscall.Signal{
		"SIGINT": syscall.SIGINT, "quit": syscall.SIGQUIT, "9": syscall.SIGKILL, "SIGRTMIN+3": 37, "RTMAX": 64, "SIGNONE": 0, "0": 0,
	} {
		got, err := containers.ParseSignal(text)
		if got != want || (err != nil) != (want == 0) {
			t.Errorf("%s is signal %d (error %v), want %d", text, got, err, want)
		}
	}
}

// Podman refuses to remove a container while another one shares a namespace with it.
func TestContainersAreRemovedBeforeThoseWhoseNamespacesTheyShare(t *testing.T) {
	var mu sync.Mutex
	uses := map[string]string{"node": "", "sidecar": "node", "exporter": "sidecar", "agent": "node", "stuck": "stuck"}
	var all []object
	for name := range uses {
		all = append(all, object{"container", name, map[string]string{labelRole: name}, func() error {
			mu.Lock()
			defer mu.Unlock()
			for _, used := range uses {
				if used == name {
					return errors.New("has dependent containers")
				}
			}
			delete(uses, name)
			return nil
		}, name})
	}
	removed, err := removeAll(all)
	if !slices.Equal(removed, []string{"container agent", "container exporter", "container node", "container sidecar"}) || err == nil {
		t.Errorf("removed %v with the error %v; want all but the one that is stuck, and its error", removed, err)
	}
}
