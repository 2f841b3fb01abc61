//go:build linux

package main

import (
	"fmt"
	"math"
	"math/rand/v2"
)

const (
	executionsMax = 1024
	shards        = 8 // of the list of scenarios
)

var (
	harms     = []string{"loop", "deadlock", "nil", "exit", "pause"}
	functions = []string{"cas", "delete", "get", "remove", "add"}
)

// The aims of a draw. A moment is one at which the lab may take a harm for the effect of its own faults.
const (
	anywhere    = "anywhere"
	firstStart  = "first-start"
	restart     = "restart"
	removal     = "removal" // of the node itself
	fullDisk    = "full-disk"
	oneFunction = "function"
)

// aims has one for each five seeds, so forty seeds have each harm with each aim.
var aims = []string{anywhere, anywhere, firstStart, restart, removal, fullDisk, oneFunction, anywhere}

type draw struct {
	seed      uint64
	aim, harm string
	function  string // of the clients, or a command; only for the aim oneFunction
	number    int    // of the statement; zero unless the aim is anywhere
	// execution counts those of the statement, or those of all statements since the moment. A function dies in this term.
	execution int
	processes int // of which one is sabotaged
}

// drawOf draws a small n far more often than a large one, because a process executes many statements only a few times.
func drawOf(seed uint64, statements int) draw {
	random := rand.New(rand.NewPCG(seed, 0))
	nth := seed % uint64(len(harms))
	d := draw{seed: seed, aim: aims[seed/uint64(len(harms))%uint64(len(aims))], harm: harms[nth], processes: 6}
	number := 1 + random.IntN(statements)
	d.execution = int(math.Pow(executionsMax, random.Float64()*random.Float64()))

	switch d.aim {
	case anywhere:
		d.number = number
	case firstStart:
		d.execution = 1 + random.IntN(40) // before the node listens
	case removal:
		d.processes = 2
	case fullDisk:
		d.processes = 2
		d.execution = 1       // the store exits in its second statement
		if d.harm == "exit" { // a node may exit at an error of its disk
			d.harm = "nil"
		}
	case oneFunction:
		d.processes = 1
		d.function = functions[nth]
		d.harm = []string{"hang", "refuse"}[random.IntN(2)]
		d.execution = 2 + random.IntN(2) // after a failover, so that the run without faults passes
		if d.isOfMembers() {
			d.execution = 0
		}
	}
	return d
}

func (d draw) isOfMembers() bool { return d.function == "remove" || d.function == "add" }

// variables returns the value of --node-env for testdata/saboteur.go.
func (d draw) variables(secret string) string {
	aim := d.aim
	if d.aim == oneFunction {
		aim = d.function
	}
	return fmt.Sprintf("SABOTAGE=%d,%d,%d,%s SABOTAGE_AIM=%s SABOTAGE_PIPES=%s", d.number, d.execution, d.processes, d.harm, aim, secret)
}

// search returns the flags of a hunt in which the moment comes.
func (d draw) search() []string {
	switch {
	case d.aim == removal, d.isOfMembers():
		return []string{"--faults", "leave leader,leave follower", "--count", "2", "--rate", "40"}
	case d.aim == fullDisk:
		return []string{"--faults", "disk-full", "--count", "2", "--rate", "40"}
	}
	return []string{"--shard", fmt.Sprintf("%d/%d", d.seed%shards+1, shards), "--count", "4"}
}
