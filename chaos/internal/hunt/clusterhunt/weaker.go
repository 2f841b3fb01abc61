package clusterhunt

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/schedule"
	"raftlab/harness/workload"
	"raftlab/internal/history/models"
	"raftlab/linearizability/judge"
)

// Stale reads without a fault would fail every run, and hide what faults do. So they are one finding, and from then on the search judges
// its runs by the model that accepts them. The runs that examine a finding keep the model of its first run. No scenario passes under such
// a model.
//
// A known finding needs no weaker model if package diagnosis can set its replies aside, and check the rest.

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

// weakerForKnown returns the value of --model with which the hunt goes on after the accepted symptoms of a run, or nothing. A file that
// names a check of the weaker model was written under it.
func (s *searcher) weakerForKnown(o *hunt.Outcome) string {
	weaker := s.accepting(o, o.Accepted)
	if weaker == "" || s.ExecuteAs == nil {
		return ""
	}

	isSetAside := slices.ContainsFunc(o.Accepted, func(symptom failure.Symptom) bool { return symptom.Diagnosed() != "" })
	namesWeakerCheck := slices.ContainsFunc(s.Known, func(f known.Finding) bool { return hasCheck(o.Weaker, f.Check) })
	if isSetAside && !namesWeakerCheck {
		return ""
	}
	return weaker
}

// hasCheck reports whether a symptom belongs to a checker of a model.
func hasCheck(model, symptom string) bool {
	w, err := workload.Find(models.Workload(model))
	if err == nil {
		w, err = w.JudgedBy(judge.Options{Model: model})
	}
	check, _, _ := strings.Cut(symptom, ": ")
	return err == nil && slices.ContainsFunc(w.Checkers, func(c workload.Checker) bool { return c.Name == check })
}

// modelFor returns the model for a new run of the search. It is empty unless a finding has shown that the workload needs a weaker one.
func (s *searcher) modelFor(run schedule.Schedule) string {
	s.Lock()
	defer s.Unlock()
	if s.ExecuteAs == nil {
		return ""
	}

	var lists []string
	for _, f := range s.Summary.Scenarios.Known {
		lists = append(lists, f.Weaker)
	}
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
