package chain

import (
	"fmt"
	"strings"
	"testing"
)

func TestAWrongPlanIsRefusedWithItsCause(t *testing.T) {
	for text, cause := range map[string]string{
		"write,":                                 `plan item ""`,
		"write+restrat":                          "restart",
		"pile+write":                             `"pile" is not allowed here`,
		"write+kill+pause":                       "kill and pause are mutually exclusive",
		"write+self+pile":                        "self and pile are mutually exclusive",
		"vote,write":                             "for the current leader",
		strings.Repeat("write,", 1000) + "write": "the limit is 1000",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: got the error %v, want %q", text, err, cause)
		}
	}
}

func TestSmallerPlansLackTheLastItemOrOneWordThatActs(t *testing.T) {
	plan, err := Parse("write+pile+kill,elected,commit+back")
	if err != nil {
		t.Fatal(err)
	}

	const want = "[write+pile+kill,elected write+kill,elected,commit+back write+pile,elected,commit+back]"
	if got := fmt.Sprint(plan.Smaller()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
