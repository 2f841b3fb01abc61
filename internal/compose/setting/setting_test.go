package setting

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyLeadingWordsAreVariables(t *testing.T) {
	variables, arguments := Split("A=1 B=2 -c work_mem=64kB", "A=3 --fast")
	if !slices.Equal(variables, []string{"B=2", "A=3"}) || !slices.Equal(arguments, []string{"-c", "work_mem=64kB", "--fast"}) {
		t.Errorf("got the variables %q and the arguments %q", variables, arguments)
	}
}

func TestASettingThatWouldNotReachANodeAsWrittenIsRefused(t *testing.T) {
	for text, want := range map[string]string{" ": "needs a variable", "100": "is neither", `A="x y"`: "quote", "--tag=#1": "quote or #"} {
		_, err := Parse(text)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", text, err, want)
		}
	}
}

func TestANameWithADashOrADotIsAnArgument(t *testing.T) {
	for _, text := range []string{"raft-log-max=10", "raft.fsync=no"} {
		parsed, err := Parse("A=1 " + text)
		_, arguments := Split(parsed)
		if err != nil || !slices.Equal(arguments, []string{text}) {
			t.Errorf("%s: got the arguments %q and the error %v", text, arguments, err)
		}
	}
}
