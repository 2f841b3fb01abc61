package summary

import (
	"fmt"
	"strings"

	"raftlab/chaos/internal/humanize"
)

// HasRounds reports whether the hunt has judged a generated round.
func (s *Summary) HasRounds() bool { return s.Rounds != nil && s.Rounds.Rounds > 0 }

// roundsNotTried returns what the generated rounds have not brought about.
func (s *Summary) roundsNotTried() []string {
	if !s.HasRounds() || len(s.Rounds.Missing) == 0 {
		return nil
	}
	return []string{"Situations that random faults did not produce: " + strings.Join(s.Rounds.Missing, "; ")}
}

// HasDisk reports whether the hunt has judged a trial of the sweep.
func (s *Summary) HasDisk() bool { return s.Disk != nil && s.Disk.Trials > 0 }

// diskNotTried returns what the sweep has left out in the hunt of a cluster.
func (s *Summary) diskNotTried() (lines []string) {
	switch {
	case s.Disk == nil:
		return []string{"Faults at disk calls: these need virtual time, three to five nodes that can run the scenarios, " +
			"and a kill, a power cut, a disk error or a hanging disk among the faults"}
	case !s.HasDisk():
		return []string{"Not part of any run with a verdict: faults at disk calls"}
	}

	if untried := s.Disk.Faults - s.Disk.FaultsTried; untried > 0 {
		lines = append(lines, fmt.Sprintf("Remaining faults at disk calls: %s of fault, call and phase; the next hunt continues with them",
			humanize.Count(untried, "combination")))
	}
	if len(s.Disk.Missing) > 0 {
		lines = append(lines, "Phases in which no disk call was seen: "+strings.Join(s.Disk.Missing, "; "))
	}
	return lines
}
