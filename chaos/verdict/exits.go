package verdict

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/diagnosis"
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
			all = append(all, diagnosis.ExitOf(n.Node, logs[n.Node]))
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

// abortsInC matches the line of __assert_fail in glibc and in musl.
var abortsInC = regexp.MustCompile(": Assertion `.*' failed|" + `Assertion failed: .* \(.+: .+: \d+\)`)

// excusedAssertion warns of an assertion of C that has ended a node when a fault allowed it to end. Unlike a panic, an assertion cannot name
// the error of a disk, so it may be the way in which the node stops on purpose.
func (j *judge) excusedAssertion() string {
	if len(j.exits()) > 0 {
		return "" // the run fails, and quotes the reason
	}

	for _, log := range j.NodeLogs {
		for line := range strings.Lines(log.text) {
			if strings.Contains(line, "Assertion") && abortsInC.MatchString(line) { // package regexp is slow
				return fmt.Sprintf("%s failed an assertion; this is a bug unless it stops that way after a fault of its disk: %s",
					log.Node, diagnosis.ExitOf(log.Node, line).Line)
			}
		}
	}
	return ""
}
