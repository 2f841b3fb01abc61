package verdict

import (
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
)

// identify adds to a failed run what tells its bugs from others.
func (j *judge) identify() {
	var lastLines []string
	for _, e := range j.ends {
		lastLines = append(lastLines, e.Line)
	}
	j.result.Exits = logs.WithRoutine(j.result.Exits, lastLines, j.logTexts())

	run := j.diagnosed()
	run.Logs = map[string][]records.LogLine{}
	var reports []string
	for _, log := range j.logs {
		for _, r := range log.found {
			reports = append(reports, r.Text)
		}
		run.Logs[log.Node] = records.Lines(log.Text, log.Times, j.History.Header.Started)
	}

	j.result.LoggedErrors = logs.ErrorsOf(run.Logs, j.result.Exits, reports)
	for i, s := range j.result.Stalls {
		j.result.Stalls[i] = anomaly.Identify(run, s, j.result.Exits)
	}
}
