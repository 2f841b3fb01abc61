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
