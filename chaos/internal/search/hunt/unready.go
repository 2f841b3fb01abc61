package hunt

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/verdict"
)

// discardIfUnready takes away the verdict of a run whose faults began before a service had started. A run stops waiting for a health check
// that never passes, because some checks cannot. Only the hunt knows from its first run that this one can. A violated invariant still counts.
// The run may have shown a real failure of another service, so retryExcused repeats it.
func (s *state) discardIfUnready(o *outcome) {
	if s.space == nil || s.space.Application == nil || o.Application == nil {
		return
	}
	violated := func(i application.Invariant) bool { return i.Output != "" }
	if slices.ContainsFunc(o.Application.Invariants, violated) {
		return
	}
	for _, c := range o.Application.Containers {
		passed := func(first application.Container) bool { return first.Name == c.Name && first.HealthCheck }
		if c.NeverHealthy != "" && slices.ContainsFunc(s.space.Application.Containers, passed) {
			o.Result, o.unready = verdict.Result{Dir: o.Dir}, true
			o.err = fmt.Errorf("%s did not finish its start before the faults, although it did in the first run: it %s", c.Name, c.NeverHealthy)
			return
		}
	}
}
