package chain

import (
	"testing"
	"time"
)

func TestAnEditOfStormsKeepsTheOrderOfTheirActions(t *testing.T) {
	plan, err := Parse("power:b+at=1s+for=4s,calm:a,cut:a@b+at=0s+for=1s")
	if err != nil {
		t.Fatal(err)
	}

	for want, got := range map[string]Plan{
		"power:b+at=1s+for=4s,cut:a@b+at=5s+for=1s":        plan.Without(func(_ int, s Step) bool { return s.Does == Calm }),
		"power:b+at=1s+for=2s,calm:a,cut:a@b+at=0s+for=1s": plan.Squeezed(time.Second),
		"power:a+at=1s+for=4s,calm:b,cut:b@a+at=0s+for=1s": plan.UnderEachLeader()[1],
		"cut:b+at=0s,cut:b@a+at=0s+for=1s":                 plan.Apart([]Opening{{}, {Leader: "b", CutOff: []Word{"a"}}})[1],
		"kill:b+at=1s+for=4s,calm:a,cut:a@b+at=0s+for=1s":  plan.WithKills(),
	} {
		if got.String() != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTheEndingOfAStormKeepsTheFaultsInForce(t *testing.T) {
	plan, err := Parse("cut:a+at=0s,kill:b+at=0s+for=1s,transfer:b+at=1s,pause:c+at=1s+for=3s,transfer:c+at=2s,calm:a")
	if err != nil {
		t.Fatal(err)
	}
	if got := plan.Ending(1).String(); got != "cut:a+at=0s,pause:c+at=0s+for=2s,transfer:c+at=0s,calm:a" {
		t.Errorf("got %s", got)
	}
}
