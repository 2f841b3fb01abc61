package summary

import (
	"fmt"
	"strings"
)

// HasRounds reports whether the hunt has judged a generated round.
func (s *Summary) HasRounds() bool { return s.Rounds != nil && s.Rounds.Rounds > 0 }

// roundsSection returns a paragraph of the page.
func (s *Summary) roundsSection() string {
	if !s.HasRounds() {
		return ""
	}

	text := fmt.Sprintf("\nGenerated rounds: %s.", s.Rounds)
	if len(s.Rounds.Missing) > 0 {
		text += fmt.Sprintf(" No round has evidence for these situations: %s.", strings.Join(s.Rounds.Missing, "; "))
	}
	return text + "\n"
}

// HasDisk reports whether the hunt has judged a trial of the sweep.
func (s *Summary) HasDisk() bool { return s.Disk != nil && s.Disk.Trials > 0 }

// diskSection returns a paragraph of the page. It names no file, because hunt.json has them all.
func (s *Summary) diskSection() string {
	if !s.HasDisk() {
		return ""
	}

	text := fmt.Sprintf("\nFaults at the disk: %s.", s.Disk)
	if len(s.Disk.Missing) > 0 {
		text += fmt.Sprintf(" No round has shown a disk call in these phases: %s.", strings.Join(s.Disk.Missing, "; "))
	}
	return text + "\n"
}
