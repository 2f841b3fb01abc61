package verdict

import (
	"strings"

	"raftlab/chaos/internal/explain/diagnosis"
	"raftlab/chaos/internal/observe/records"
)

// identify adds to the exits and the stalls of a failed run what tells their bugs from others.
func (j *judge) identify() {
	var lastLines []string
	for _, e := range j.ends {
		lastLines = append(lastLines, e.Line)
	}
	j.result.Exits = diagnosis.WithRoutine(j.result.Exits, lastLines, j.logTexts())
	if len(j.result.Stalls) == 0 {
		return
	}

	run := j.diagnosed()
	run.Logs = map[string][]records.LogLine{}
	for _, log := range j.NodeLogs {
		lines := records.WithTimes([]byte(log.text), []byte(log.times), j.History.Header.Started)
		if len(lines) == 0 {
			for line := range strings.Lines(log.text) {
				lines = append(lines, records.LogLine{Text: strings.TrimSpace(line)})
			}
		}
		run.Logs[log.Node] = lines
	}

	for i, s := range j.result.Stalls {
		j.result.Stalls[i] = diagnosis.Identify(run, s, j.result.Exits)
	}
}
