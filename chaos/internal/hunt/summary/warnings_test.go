package summary

import (
	"strings"
	"testing"
)

func TestOnlyTheFirstOfLikeWarningsNeedsItsRun(t *testing.T) {
	var s Summary
	first := s.Warn(Warning{Text: "n1 has exited; its last line: cannot write 00af.wal", Dir: "a"})
	second := s.Warn(Warning{Text: "s2 has exited; its last line: cannot write 01b3.wal", Dir: "b"})
	other := s.Warn(Warning{Text: "n1 has exited; its last line: wrong offset", Dir: "c"})

	if !first || second || !other || !strings.Contains(s.Page(), "(2 times); see a\n") {
		t.Errorf("got %v, %v, %v and %+v", first, second, other, s.Warnings)
	}
}

func TestAWarningThatDoesNotFitIsCounted(t *testing.T) {
	var s Summary
	for n := range warningsMax + 1 {
		s.Warn(Warning{Text: strings.Repeat("x", n)})
	}
	if !strings.Contains(strings.Join(s.Caveats(), "\n"), "1 more warning") {
		t.Error(s.Caveats())
	}
}
