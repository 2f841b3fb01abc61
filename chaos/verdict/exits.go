package verdict

import (
	"fmt"
	"math"
	"regexp"
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/diagnosis"
	"raftlab/chaos/internal/panics"
	"raftlab/harness"
)

// diagnosed returns the record without its logs, as package diagnosis needs it.
func (j *judge) diagnosed() diagnosis.Run {
	return diagnosis.Run{Operations: j.History.Operations, Samples: j.samples, Faults: j.Faults}
}

func (j *judge) logTexts() map[string]string {
	texts := map[string]string{}
	for _, log := range j.NodeLogs {
		texts[log.Node] = log.text
	}
	return texts
}

// exits returns Result.Exits.
func (j *judge) exits() (all []diagnosis.Exit) {
	if j.Healed == nil {
		return nil
	}

	logs := j.logTexts()
	for _, n := range j.Healed.Nodes {
		verdict, _ := n.Survived()
		if verdict == Fail {
			exit := diagnosis.ExitOf(n.Node, logs[n.Node])
			exit.Graceful = n.Process.State == harness.Exited && n.Process.Exit == 0
			all = append(all, exit)
		}
	}
	return all
}

// withExits returns the faults, and a crash without an end for each node that has ended by itself. Such a node fails the check "everything
// healed", and is no part of a majority that could have served clients.
func (j *judge) withExits() []fault.Record {
	all := slices.Clone(j.Faults)
	for _, exit := range j.result.Exits {
		all = append(all, fault.Record{
			Fault:   fault.Fault{Kind: fault.Crash},
			Members: j.Nodes,
			From:    j.diagnosed().LastAnswer(exit.Node),
			To:      math.MaxInt64 / 2,
			Effect:  fault.Effect{Down: []string{exit.Node}},
		})
	}
	return all
}

var diskError = regexp.MustCompile(`(?i)input/output error|I/O error|no space left on device`)

// excusedReport warns of a report that fails no check, because the lab had broken the disk of its node. An assertion cannot name the error
// of a disk, and one failed thread takes others with it, so this may be the way in which the node stops on purpose.
func (j *judge) excusedReport() string {
	if len(j.exits()) > 0 {
		return "" // the run fails, and quotes the reason
	}

	for _, log := range j.NodeLogs {
		for _, report := range panics.Find(log.text) {
			if log.Bug == "" && !report.OfGo && !diskError.MatchString(report.Text) {
				return fmt.Sprintf("%s failed an assertion or panicked; this is a bug unless it stops that way after a fault of its disk: %s",
					log.Node, diagnosis.ExitOf(log.Node, report.Text).Line)
			}
		}
	}
	return ""
}
