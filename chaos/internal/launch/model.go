package launch

import (
	"slices"
	"strings"

	"raftlab/harness/workload"
	"raftlab/internal/history/models"
	"raftlab/internal/text/suggest"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// findModel gives the workload the first model of --model that fits it. Unless the user has chosen the workload, the first model does.
func (p *Plan) findModel() (err error) {
	names := strings.FieldsFunc(p.Model, func(r rune) bool { return r == ',' || r == ' ' })
	if len(names) == 0 {
		return p.limitPorcupine()
	}

	source := "--model"
	if p.Asked.Model == "" && p.ScheduleFile != "" {
		source = "--schedule " + p.ScheduleFile + ": the line model"
	}

	for _, name := range names {
		if known := runModels(); !slices.Contains(known, models.Name(name)) {
			return usage("%s: no workload has the model %q; %s", source, name, suggest.Hint(name, known, ""))
		}
	}

	i := slices.IndexFunc(names, func(name string) bool { return models.Fits(name, p.Workload) })
	chosen := p.ExactWorkload || p.Workload != workload.Registers.Name || p.Schedule.Workload != ""
	if i < 0 && chosen {
		return usage("%s %s can't check the workload %s; use --workload %s", source, p.Model, p.Workload, models.Workload(names[0]))
	}
	if i < 0 {
		i = 0
		p.Workload = models.Workload(names[0])
		p.workload, _ = workload.Find(p.Workload) // runModels has found it
	}
	if p.workload, err = p.workload.JudgedBy(judge.Options{Model: names[i]}); err != nil {
		return usage("%s %s: %w", source, names[i], err)
	}
	return nil
}

// limitPorcupine passes Request.PorcupineSteps on to the usual checkers of the workload.
func (p *Plan) limitPorcupine() (err error) {
	if p.PorcupineSteps > 0 {
		p.workload, err = p.workload.JudgedBy(judge.Options{Limits: linearizability.Options{PorcupineSteps: p.PorcupineSteps}})
	}
	return err
}

// runModels returns the models of `raftlab check` that can judge a workload.
func runModels() (names []string) {
	for _, name := range WorkloadNames() {
		w, _ := workload.Find(name) // the name is known
		if models.Usual(name) == name && !slices.Contains(w.Functions, workload.Txn) {
			names = slices.Concat(names, []string{name}, models.Weaker(name))
		}
	}
	return names
}
