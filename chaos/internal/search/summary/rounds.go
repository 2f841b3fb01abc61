package summary

import (
	"fmt"
	"strings"

	"raftlab/chaos/internal/humanize"
)

// HasRounds reports whether the hunt has judged a generated round.
func (s *Summary) HasRounds() bool { return s.Rounds != nil && s.Rounds.Rounds > 0 }

// roundsSection returns a paragraph of the page.
func (s *Summary) roundsSection() string {
	if !s.HasRounds() {
		return ""
	}
	return fmt.Sprintf("\nGenerated rounds: %s.\n", s.Rounds)
}

// roundsNotTried returns what the generated rounds have not brought about.
func (s *Summary) roundsNotTried() []string {
	if !s.HasRounds() || len(s.Rounds.Missing) == 0 {
		return nil
	}
	return []string{"No round has evidence for these situations: " + strings.Join(s.Rounds.Missing, "; ")}
}

// HasDisk reports whether the hunt has judged a trial of the sweep.
func (s *Summary) HasDisk() bool { return s.Disk != nil && s.Disk.Trials > 0 }

// diskSection returns a paragraph of the page. It names no file, because hunt.json has them all.
func (s *Summary) diskSection() string {
	if !s.HasDisk() {
		return ""
	}
	return fmt.Sprintf("\nFaults at the disk: %s.\n", s.Disk)
}

// diskNotTried returns what the sweep has left out in the hunt of a cluster.
func (s *Summary) diskNotTried() (lines []string) {
	const sweep = "sweep of the disk calls"
	switch {
	case s.Disk == nil:
		return []string{"The " + sweep + ": needs virtual time, three to five nodes that can have generated rounds, " +
			"and a kill, a power cut, a disk error or a hanging disk among the faults"}
	case !s.HasDisk():
		return []string{"Possible, but in no judged run of this hunt: the " + sweep}
	}

	if untried := s.Disk.Faults - s.Disk.FaultsTried; untried > 0 {
		lines = append(lines, fmt.Sprintf("Not reached by the %s: %s of a fault, a call and a phase; the next hunt goes on with the rest",
			sweep, humanize.Count(untried, "combination")))
	}
	if len(s.Disk.Missing) > 0 {
		lines = append(lines, "Phases in which no round has shown a disk call: "+strings.Join(s.Disk.Missing, "; "))
	}
	return lines
}
