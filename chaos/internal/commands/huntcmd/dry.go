package huntcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/apphunt"
	"raftlab/chaos/internal/launch"
)

// drawnShown is the number of drawn runs that a dry run prints without --count.
const drawnShown = 3

// print is the dry run. It refuses what the first run of the hunt would refuse.
func (h *options) print(ctx context.Context, stdout io.Writer, p *launch.Plan, space *swarm.Space) error {
	err := launch.CheckOut(h.out)
	if err == nil && h.image == "" { // the programs of pods are in their image
		err = p.DryRun(ctx)
	}
	if err != nil {
		return err
	}

	preview := h.previewCluster
	if p.Application() {
		preview = h.previewApplication
	}
	head, runs := preview(ctx, p, space)

	fmt.Fprintf(stdout, "# for: %v\n", h.lasts)
	for _, r := range h.regressions {
		text := r.file
		if r.unfit != nil {
			text += " doesn't fit, so the hunt can't pass: " + humanize.OneLine(r.unfit)
		}
		fmt.Fprintf(stdout, "# regression test: %s\n", humanize.Printable(text))
	}
	for _, line := range head {
		fmt.Fprintf(stdout, "# %s\n", line)
	}
	for _, gap := range space.Gaps {
		fmt.Fprintf(stdout, "# not covered: %s: %s\n", gap.What, gap.Why)
	}
	for _, run := range runs[:min(len(runs), cmp.Or(h.Runs, len(runs)))] {
		fmt.Fprintf(stdout, "\n# %s\n%s", run.About, run.Schedule)
	}
	return nil
}

// previewCluster returns the comments at the top of a dry run, and some random runs as examples.
func (h *options) previewCluster(_ context.Context, _ *launch.Plan, space *swarm.Space) (head []string, runs []swarm.Run) {
	if space.Nameless {
		nodes := humanize.Count(len(space.Clusters[0]), "node")
		head = append(head, "This assumes "+nodes+". A hunt discovers the actual nodes in its first run.")
	}
	head = append(head, "faults: "+humanize.Faults(space.Kinds()), "workloads: "+humanize.List(space.Workloads))

	fitting, unfit := space.Scenarios()
	var names []string
	for _, scenario := range fitting {
		if h.Shard.Has(ledger.Entry{Fault: scenario.Name}) {
			names = append(names, scenario.Name)
		}
	}
	head = append(head, "scenarios: "+cmp.Or(humanize.List(names), "none"))
	for _, gap := range unfit {
		head = append(head, "not covered: "+gap.What+": "+gap.Why)
	}
	if generator := space.Rounds(h.Shard.HasName, nil); generator != nil {
		head = append(head, "random faults: the hunt tries to produce "+humanize.Count(generator.Coverage().Pairs, "pair")+" of situations")
	}
	if space.Sweep(h.Shard.HasName, nil) != nil {
		head = append(head, "faults at disk calls: the hunt records the store's disk calls and injects faults at each")
	}
	if space.DrawsStorms() {
		head = append(head, "The random faults below are examples. A hunt scales them to the measured failover time and prefers untested types.")
	}
	return head, h.drawn(space.Draw)
}

// previewApplication shows the first pass and the rest of the list as one run each. A hunt divides them among its copies.
func (h *options) previewApplication(ctx context.Context, p *launch.Plan, space *swarm.Space) (head []string, runs []swarm.Run) {
	list := space.List
	head = append(p.Outline(ctx), "faults: "+cmp.Or(humanize.List(list.Faults()), "only connection and step faults"))

	forecast := "time: " + apphunt.Forecast(list, h.Shard, cmp.Or(h.Parallel, execute.UsualParallel(p)), h.lasts)
	if p.Virtual() {
		forecast += "; these estimates are for containers; virtual time is usually faster"
	}
	head = append(head, forecast)
	if len(list.Entries) > 0 {
		head = append(head, "The list tries each fault at "+humanize.List(list.Known.Services())+".")
	}
	head = append(head, "The list changes once the first run has revealed the connections between services.")

	for _, part := range []ledger.Phase{ledger.FirstPassPhase, ledger.MainPhase} {
		plan := ledger.Plan{Load: list.Load()}
		for _, e := range list.Entries {
			if e.Phase == part && h.Shard.Has(e) {
				plan.Batches = append(plan.Batches, ledger.FaultBatch{e})
			}
		}
		if len(plan.Batches) > 0 {
			runs = append(runs, swarm.Run{Schedule: plan.Schedule(h.Seed), About: strings.Join(ledger.Names(plan.Entries()), "; ")})
		}
	}
	return head, runs
}

func (h *options) drawn(draw func(seed uint64) swarm.Run) (runs []swarm.Run) {
	for n := range uint64(cmp.Or(h.Runs, drawnShown)) {
		runs = append(runs, draw(h.Seed+h.Shard.FirstSeed()+n))
	}
	return runs
}
