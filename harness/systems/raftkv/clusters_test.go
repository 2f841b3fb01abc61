package raftkv

import (
	"strings"
	"testing"
)

func servedBy(id string) *clusters {
	c := new(clusters)
	c.reset()
	c.noteServing(id, "n1")
	return c
}

func TestASecondClusterIsAViolation(t *testing.T) {
	c := servedBy("a")
	c.noteServing("b", "n2")

	if violation := c.takeViolation(); !strings.Contains(violation, "n2 serves cluster b beside cluster a") {
		t.Errorf("the violation is %q", violation)
	}
}

func TestAReplacedClusterMayServeOnlyUntilTheNewOneDoes(t *testing.T) {
	c := servedBy("old")
	c.replace()
	c.noteServing("old", "n3")
	c.noteServing("new", "n1")
	if violation := c.takeViolation(); violation != "" {
		t.Fatal(violation)
	}

	c.noteServing("old", "n3")
	if c.takeViolation() == "" {
		t.Error("the old cluster may serve beside the new one")
	}
}

func TestTheTermsOfANewClusterFollowThoseOfTheOldOne(t *testing.T) {
	c := servedBy("old")
	c.term("old", 7)
	c.replace()

	if ofNew, ofOld := c.term("new", 3), c.term("old", 7); ofNew != 10 || ofOld != 7 {
		t.Errorf("the new cluster has term %d, and the old one %d; want 10 and 7", ofNew, ofOld)
	}
}
