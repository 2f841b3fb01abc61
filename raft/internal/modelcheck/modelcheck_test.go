package modelcheck

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"raftlab/internal/testenv"
)

// The flags set the bounds of TestTheBound.
var (
	asked  = Bounds{}
	order  = flag.String("order", "breadth", "breadth, depth or walks")
	seed   = flag.Uint64("seed", 1, "seed of the random choices with -order walks")
	giveUp = flag.Duration("for", 10*time.Minute, "time limit of the search")
)

func init() {
	defaults := ciBound.all()
	for i, b := range asked.all() {
		flag.IntVar(b.value, b.name, *defaults[i].value, "limit of the search; see type Bounds")
	}
	flag.BoolVar(&asked.PreVote, "pre-vote", ciBound.PreVote, "include pre-vote messages in the search")
}

// ciBound contains the default values of the flags.
var ciBound = Bounds{Members: 3, Terms: 2, Crashes: 1, Heartbeats: 1}

func TestTheBound(t *testing.T) {
	testenv.Long(t)
	how := map[string]Order{"breadth": BreadthFirst, "depth": DepthFirst, "walks": Walks}
	o, known := how[*order]
	if !known {
		t.Fatalf("-order %s must be breadth, depth or walks", *order)
	}
	if *giveUp <= 0 {
		t.Fatalf("-for %v must be positive", *giveUp)
	}
	result, err := Search(Options{Bounds: asked, Order: o, Seed: *seed, For: *giveUp, Progress: func(r Result) {
		if testing.Verbose() {
			fmt.Println(r)
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%v\n%v", asked, result)
	if v := result.Violation; v != nil {
		t.Errorf("%v, after %d steps\n\n%s", v.Err, v.Steps, v.Script)
	} else if !result.Complete && o != Walks {
		t.Errorf("the search stopped before it had explored all states within the bounds")
	}
}

// smallBounds lists bounds for searches that take less than four seconds each.
var smallBounds = []Bounds{
	{Members: 3, Terms: 1, Commands: 1, Crashes: 1},
	{Members: 3, Terms: 2, Commands: 1},
	{Members: 3, Terms: 1, Commands: 1, Changes: 1},
	{Members: 2, Spares: 1, Terms: 1, Changes: 2},
	{Members: 3, Terms: 2, Reads: 1}, // with one term, no deposed leader could answer a read
	{Members: 3, Terms: 1, Crashes: 1, SlowDisk: 2},
	{Members: 3, Terms: 1, PreVote: true},
	{Members: 3, Terms: 2, StepDowns: 1},
	{Members: 3, Terms: 2, Transfers: 1},
	{Members: 2, Terms: 3, Commands: 1, Crashes: 1},
	{Members: 2, Terms: 2, Commands: 1, Restores: 1},
	{Members: 4, Terms: 1, Commands: 1},
	{Members: 1, Terms: 3, Commands: 3, Crashes: 3, Reads: 2},
}

func TestSearchesWithSmallBoundsComplete(t *testing.T) {
	testenv.Long(t)
	for _, b := range smallBounds {
		result, err := Search(Options{Bounds: b})
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%v\n%v", b, result)
		if v := result.Violation; v != nil {
			t.Errorf("%v: %v\n\n%s", b, v.Err, v.Script)
		} else if !result.Complete {
			t.Errorf("%v: the search stopped before it had explored all states within these bounds", b)
		}
	}
}
