package console

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record/flat"
)

// FaultName returns the name of a fault on the console. For a fault with a plan of several actions, it gives only a summary: the report
// has the evidence of what the plan did.
func FaultName(f fault.Record) string {
	plan := f.Fault.Plan()
	switch {
	case len(plan) == 0 || plan.HasStorm():
		return flat.Name(f)
	case !plan.HasSteps():
		return fmt.Sprintf("partitions that force %s in a row", humanize.Count(len(plan), "leader"))
	}

	kinds := flat.PlannedKinds(f.Fault)
	if len(kinds) == 0 {
		return "client operations in a fixed order"
	}
	return strings.Join(kinds, " + ")
}

// Targets returns the text that follows FaultName, such as ": n1 n2". It is empty if the fault finds or creates its nodes only later.
func Targets(f fault.Record) string {
	switch f.Fault.Kind {
	case fault.Add, fault.Chain:
		return ""
	case fault.AtStep:
		return ": waiting for the message"
	}
	return ": " + strings.Join(f.Nodes, " ")
}

// ByNode joins a text for each node into one line. Nodes with the same text share it.
func ByNode(texts map[string]string) string {
	var distinct []string
	nodes := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(texts)) {
		text := humanize.ShortenWords(texts[node], 200)
		if nodes[text] == nil {
			distinct = append(distinct, text)
		}
		nodes[text] = append(nodes[text], node)
	}

	var parts []string
	for _, text := range distinct {
		parts = append(parts, strings.Join(nodes[text], ", ")+": "+text)
	}
	return strings.Join(parts, "; ")
}

// Waits returns a line with what the nodes or the clients are waiting for.
func Waits(waits []pending.Wait) string {
	var texts []string
	for _, w := range waits {
		texts = append(texts, strings.Join(strings.Fields(w.String()), " "))
	}
	return strings.Join(texts, "; ")
}
