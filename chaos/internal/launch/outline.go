package launch

import (
	"cmp"
	"context"
	"strings"

	"raftlab/chaos/internal/humanize"
)

// Outline says what a hunt of an application will test, before anything starts.
func (p *Plan) Outline(ctx context.Context) []string {
	known := p.shownBy(nil)
	copied, _ := p.Copy(ctx) // Resolve has reported a refusal
	lines := copied.Lines()

	var loads, invariants []string
	for _, load := range known.Load {
		command := strings.Join(strings.Fields(load.String()), " ")
		loads = append(loads, cmp.Or(load.Request, load.Service)+": "+humanize.Shorten(command, humanize.LineMax/2))
	}
	for _, invariant := range known.Invariants {
		invariants = append(invariants, humanize.Printable(invariant.Name))
	}
	none := "none, so no data is checked"
	if len(loads) > 0 {
		none = "none, so only the writes with RAFTLAB_ID are checked"
	}
	lines = append(lines,
		"load: "+cmp.Or(strings.Join(loads, "; "), "none"),
		"invariants: "+cmp.Or(strings.Join(invariants, "; "), none))
	if p.Probe != "" {
		lines = append(lines, "probes: "+p.Probe)
	}
	if p.Outside != "" {
		lines = append(lines, "outside: "+p.Outside)
	}
	if p.Virtual() {
		lines = append(lines, "containers: only for a failure without faults, which is retried in real time on a private copy of the project")
	}
	return lines
}
