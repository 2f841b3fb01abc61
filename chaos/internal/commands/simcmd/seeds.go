package simcmd

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"raftlab/node/sim"
)

// A seed usually takes milliseconds. One that has not ended after seedTicks ticks hangs, for example in a deadlock of a node. The limit is
// counted in ticks, so that a process that was suspended for an hour has used only one.
const seedTicks = 60

var (
	seedTick = time.Second
	runSeed  = sim.Run // a test plants a seed that hangs

	errSeedHangs = errors.New("a node or the simulator probably hangs")
)

// seedEnding is what runLimited returns.
type seedEnding struct {
	result sim.Result
	err    error
}

// seedsAhead is how far the workers may get ahead of a slow seed.
const seedsAhead = 64

// runSeeds simulates `count` consecutive seeds on all cores. It yields them in order, so the first failure is the same on every machine.
// It stops early when ctx ends.
func runSeeds(ctx context.Context, first uint64, count int, options sim.Options) iter.Seq2[sim.Result, error] {
	return func(yield func(sim.Result, error) bool) {
		debug.SetGCPercent(GCPercent)
		var workers sync.WaitGroup
		defer workers.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		pending := make(chan chan seedEnding, seedsAhead)
		workers.Go(func() {
			defer close(pending)
			cores := make(chan struct{}, runtime.GOMAXPROCS(0))
			for n := 0; n < count && ctx.Err() == nil; n++ {
				ended := make(chan seedEnding, 1)
				cores <- struct{}{}
				workers.Go(func() {
					result, err := runLimited(ctx, first+uint64(n), options)
					ended <- seedEnding{result, err}
					<-cores
				})
				select {
				case pending <- ended:
				case <-ctx.Done():
				}
			}
		})

		for ended := range pending {
			next := <-ended
			if ctx.Err() != nil || !yield(next.result, next.err) {
				return
			}
		}
	}
}

// runLimited is sim.Run with a time limit. Go cannot end a goroutine, so a seed that hangs goes on until raftlab exits.
func runLimited(ctx context.Context, seed uint64, options sim.Options) (sim.Result, error) {
	ended := make(chan seedEnding, 1)
	run := runSeed
	go func() {
		r, err := run(seed, options)
		ended <- seedEnding{r, err}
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
	return sim.Result{}, fmt.Errorf("seed %d did not finish within %v: %w", seed, seedTicks*seedTick, errSeedHangs)
}

// GCPercent is the value of GOGC for the simulator. A simulated cluster needs only a few megabytes, so with the default value Go
// would collect garbage hundreds of times a second.
const GCPercent = 1000
