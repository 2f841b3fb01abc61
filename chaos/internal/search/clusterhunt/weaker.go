package clusterhunt

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/hunt"
	"raftlab/chaos/schedule"
	"raftlab/internal/models"
)

// Stale reads without a fault would fail every run, and hide what faults do. So they are one finding, and from then on the search judges
// its runs by the model that accepts them. The runs that examine a finding keep the model of its first run.

// accepting returns the value of --model that accepts these symptoms of a run, or nothing. If the usual workload has stale reads, the
// others have them too.
func (s *searcher) accepting(o *hunt.Outcome, symptoms failure.Failure) string {
	if o.Weaker == "" || !slices.Contains(symptoms.Checks(), o.Checks[0].Name) { // the checker of the history comes first
		return ""
	}
	if unusual(o.Run, s.Space.Workloads) != "" || models.Fits(o.Weaker, "queue") {
		return o.Weaker
	}

	list := []string{o.Weaker}
	for _, workload := range s.Space.Workloads {
		weaker := models.Eventual(workload)
		fits := func(model string) bool { return models.Fits(model, workload) }
		if len(weaker) > 0 && workload != "queue" && !slices.ContainsFunc(list, fits) {
			list = append(list, weaker[0])
		}
	}
	return strings.Join(list, ",")
}

// modelFor returns the model for a new run of the search. It is empty unless a finding has shown that the workload needs a weaker one.
func (s *searcher) modelFor(run schedule.Schedule) string {
	s.Lock()
	defer s.Unlock()
	if s.ExecuteAs == nil {
		return ""
	}

	lists := slices.Clone(s.knownModels)
	for _, v := range s.variants() {
		lists = append(lists, v.Model)
	}

	for _, list := range lists {
		for model := range strings.SplitSeq(list, ",") {
			fits := run.Workload == "" || models.Fits(model, run.Workload)
			if model != "" && fits {
				return model
			}
		}
	}
	return ""
}
