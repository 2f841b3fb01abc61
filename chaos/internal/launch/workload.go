package launch

import (
	"slices"
	"strings"

	"raftlab/chaos/schedule"
	"raftlab/harness/workload"
	"raftlab/internal/harness/mixed"
	"raftlab/internal/history/models"
	"raftlab/internal/text/suggest"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// namedWorkloads lists the workloads that run only if the user names them. The operations of counter have the same names as those of a set,
// so a client's list of operations can't select it, and the others are only for raftd.
var namedWorkloads = []string{"counter", "trees", mixed.Name}

// WorkloadNames returns the values of --workload.
func WorkloadNames() []string {
	var names []string
	for _, w := range workload.All() {
		names = append(names, w.Name)
	}
	return append(names, namedWorkloads...)
}

// findWorkload returns the workload with the checkers that --model and --level select, and sets Workload to its name. `saved` is
// the schedule file, if any, and `askedModel` the value of --model without the line model of that file.
func (r *Request) findWorkload(saved schedule.Schedule, askedModel string) (workload.Workload, error) {
	if slices.Contains(WorkloadNames(), r.Workload+"s") { // Jepsen and --model say "register"
		r.Workload += "s"
	}
	w, err := workload.Find(r.Workload)
	if err != nil {
		return w, usage("--workload: %w", err)
	}

	source := "--model"
	if askedModel == "" && r.ScheduleFile != "" {
		source = "--schedule " + r.ScheduleFile + ": the line model"
	}
	w, err = r.withModel(w, source, saved.Workload != "")
	if err != nil || r.Level == "" {
		return w, err
	}

	if w, err = w.Promising(r.Level); err != nil {
		return w, usage("--level %s: %w", r.Level, err)
	}
	return w, nil
}

// withModel returns the workload with the checker of the first model in --model that fits it. If none fits and the user hasn't chosen a
// workload, it switches r.Workload to that of the first model. `source` names the model's origin in errors, and isSaved means that a
// schedule file names the workload.
func (r *Request) withModel(w workload.Workload, source string, isSaved bool) (_ workload.Workload, err error) {
	names := strings.FieldsFunc(r.Model, func(r rune) bool { return r == ',' || r == ' ' })
	if len(names) == 0 && r.PorcupineSteps > 0 {
		return w.JudgedBy(judge.Options{Limits: linearizability.Options{PorcupineSteps: r.PorcupineSteps}})
	}
	if len(names) == 0 {
		return w, nil
	}

	for _, name := range names {
		if known := runModels(); !slices.Contains(known, models.Name(name)) {
			return w, usage("%s: no workload has the model %q; %s", source, name, suggest.Hint(name, known, ""))
		}
	}

	i := slices.IndexFunc(names, func(name string) bool { return models.Fits(name, r.Workload) })
	chosen := r.ExactWorkload || r.Workload != workload.Registers.Name || isSaved
	if i < 0 && chosen {
		return w, usage("%s %s can't check the workload %s; use --workload %s", source, r.Model, r.Workload, models.Workload(names[0]))
	}
	if i < 0 {
		i = 0
		r.Workload = models.Workload(names[0])
		w, _ = workload.Find(r.Workload) // runModels has found it
	}
	if w, err = w.JudgedBy(judge.Options{Model: names[i]}); err != nil {
		return w, usage("%s %s: %w", source, names[i], err)
	}
	return w, nil
}

// runModels returns the models of `raftlab check` that can judge a workload.
func runModels() (names []string) {
	for _, name := range WorkloadNames() {
		w, _ := workload.Find(name) // the name is known
		if models.Usual(name) == name && name != mixed.Name && !slices.Contains(w.Functions, workload.Txn) {
			names = slices.Concat(names, []string{name}, models.Weaker(name))
		}
	}
	return names
}
