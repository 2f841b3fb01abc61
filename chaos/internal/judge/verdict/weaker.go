package verdict

import (
	"context"
	"slices"

	"raftlab/harness/workload"
	"raftlab/internal/history/models"
	judging "raftlab/linearizability/judge"
)

// weakerModel returns the strongest eventual model that finds no violation in the history, or nothing. The final reads of this run have
// not waited, so only a run with that model can tell whether the nodes agree in the end.
func (j *judge) weakerModel(ctx context.Context) string {
	own, err := workload.Find(j.WorkloadName)
	if err != nil || !slices.ContainsFunc(j.Workload.Checkers, func(c workload.Checker) bool { return c.Name == own.Checkers[0].Name }) {
		return "" // the test has checkers of its own
	}
	for _, model := range models.Eventual(own.Name) {
		w, err := own.JudgedBy(judging.Options{Model: model})
		if err == nil && w.Checkers[0].Check(ctx, j.History.Operations).Verdict != Fail {
			return model
		}
	}
	return ""
}

func weakerAdvice(model string) string {
	if model == "" {
		return ""
	}
	return "; no fault was injected, so if the system makes a weaker guarantee, use --model " + model + " or set model in x-raftlab"
}
