package chain

import (
	"strings"
	"testing"
)

func TestATimedActionIsWrittenAsItWasRead(t *testing.T) {
	for _, text := range []string{
		"cut:b@c+at=0s+for=1.5s", "fail:leader@rare-2+at=10ms", "write:a+count=12+at=1s", "load:all+every=40ms+at=0s+for=2s",
		"delay:all+delay=5ms+jitter=2ms+at=3ms+for=1s",
	} {
		plan, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if step, _ := plan[0].Step(); !step.Timed || step.String() != text {
			t.Errorf("%s has become %#v", text, step)
		}
	}
}

func TestAWrongStormIsRefusedWithItsCause(t *testing.T) {
	for text, cause := range map[string]string{
		"cut:b+at=soon":            "at needs a time",
		"cut:b+at=-1s":             "at needs a time",
		"cut:b+at=0s+for=11m":      "for needs a time",
		"cut:b+at=0s+at=1s":        "only one",
		"cut:b+at=0s+fro=1s":       "fro=1s is unknown",
		"cut:b@b+at=0s":            "two different nodes",
		"cut:b+at=0s,calm":         "as in calm:b",
		"cut:b+for=1s":             "needs a start time, such as +at=0s",
		"kill:b+for=1s":            "needs a start time, such as +at=0s",
		"kill:b@vote-1+at=0s":      "cannot wait for the moment vote",
		"cut:b+count=2+at=0s":      "count needs the action write or read",
		"serve:all+at=0s":          "serve cannot have a time",
		"add:b+at=0s+for=1s":       "add is instantaneous",
		"load:all+at=0s":           "load needs a duration",
		"cut:b+at=2s,kill:b+at=1s": "sort timed actions",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: got the error %v, want %q", text, err, cause)
		}
	}
}

func TestAnActionWithoutATimeSeparatesTwoStorms(t *testing.T) {
	plan, err := Parse("cut:b+at=1s,kill:c+at=2s,calm:a,cut:b+at=0s")
	if err != nil || len(plan.leadingStorm()) != 2 {
		t.Errorf("got the first storm %v, and the error %v", plan.leadingStorm(), err)
	}
}
