package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftlab/node/sim"
)

// A seed usually takes milliseconds. One that has not ended after seedTicks ticks hangs, for example in a deadlock of a node. The limit is
// counted in ticks, so that a process that was suspended for an hour has used only one.
const seedTicks = 60

var (
	seedTick = time.Second
	runSeed  = sim.Run // a test plants a seed that hangs

	errSeedHangs = errors.New("the code of a node or of the simulator probably hangs")
)

// runLimited is sim.Run with a time limit. Go cannot end a goroutine, so a seed that hangs goes on until raftlab exits.
func runLimited(ctx context.Context, seed uint64, options sim.Options) (sim.Result, error) {
	type ending struct {
		result sim.Result
		err    error
	}
	ended := make(chan ending, 1)
	run := runSeed
	go func() {
		r, err := run(seed, options)
		ended <- ending{r, err}
	}()

	clock := time.NewTicker(seedTick)
	defer clock.Stop()
	for range seedTicks {
		select {
		case e := <-ended:
			return e.result, e.err
		case <-ctx.Done():
			return sim.Result{}, ctx.Err()
		case <-clock.C:
		}
	}
	return sim.Result{}, fmt.Errorf("the seed %d has not ended within %v: %w", seed, seedTicks*seedTick, errSeedHangs)
}
