package chaostest

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos"
	cores "raftlab/chaos/internal/child"
	"raftlab/harness"
	"raftlab/internal/virtual/bubble"
)

// Virtual runs a test whose nodes are Go functions, in virtual time: see package raftlab/harness/cluster/virtual. A run takes about a
// second, so Virtual also runs with -short. Virtual fails t unless the verdict is PASS.
//
// With another Backend, Virtual does the same as Run. A test can therefore change between virtual time and real processes by its Backend.
//
// `go test -run TestMyStore -timeout 1h -args -seeds 1000` runs the test with 1,000 seeds on all processors (GOMAXPROCS). It stops at
// the first failure, keeps only its report, runs the seed again, and searches for a shorter schedule that fails the same check. Seeds
// with the verdict UNKNOWN are counted, and fail t at the end. Without -timeout, `go test` allows 10 minutes. If the test program has its
// own flag -seeds, use -raftlab.seeds.
func Virtual(t *testing.T, test chaos.Test) chaos.Result {
	t.Helper()
	return run(t, test, chaos.Pass)
}

// bubbled is a Backend whose clusters live in a synctest bubble. The package of this Backend also defines the flag -seeds.
type bubbled interface {
	harness.Backend
	// WithSeed returns the Backend with the seed of the random numbers that its nodes use.
	WithSeed(seed uint64) harness.Backend
	// Explain returns a probable mistake in the function of the nodes, or nil.
	Explain() error
}

// beat is the virtual time after which the bubble shows that its clock advances, and looks whether it must stop.
const beat = 100 * time.Millisecond

// oneBubble lets parallel tests enter their bubbles one after the other, because the number of processors belongs to the whole program.
var oneBubble sync.Mutex

// record records the run in a bubble, and then ends its nodes.
func record(ctx context.Context, t *testing.T, test chaos.Test) (*chaos.Recorded, error) {
	var (
		mu       sync.Mutex // a bubble that stands still does not return
		recorded *chaos.Recorded
		err      error
		left     []string
	)
	waiting, stuck := inBubble(ctx, t, test.Schedule.Seed, test.About.Again, func(ctx context.Context, dispensable func()) {
		var endings []bubble.Ending
		r, failed := test.Record(bubble.WithEndings(ctx, &endings))
		mu.Lock()
		recorded = r
		err = failed
		mu.Unlock()
		dispensable()
		for _, end := range endings {
			nodes := end()
			mu.Lock()
			left = append(left, nodes...)
			mu.Unlock()
		}
	})

	mu.Lock()
	defer mu.Unlock()
	var unknown error
	switch {
	case stuck != "":
		unknown = errors.New("virtual time was stuck while the nodes shut down, so it is unknown whether they exit")
		t.Logf("At the end of the run, virtual time is stuck: %s", stuck)
	case len(left) > 0:
		t.Logf("A node's function has not returned, which fails the check %q, and a test with its own Schedule. "+
			"Either it does not close its servers and listeners when its context ends, "+
			"or its shutdown waits for one of these goroutines forever:\n%s", leftBehind, waiting)
	case waiting != "":
		t.Logf("These node goroutines are still blocked, although their context has ended. "+
			"They do not change the verdict, because they would exit with a real process. "+
			"Make them return when the context ends:\n%s", waiting)
	}

	if recorded != nil {
		recorded.LeftBehind(left, unknown)
	}
	return recorded, err
}

// inBubble calls do in a synctest bubble, and returns the stacks of the goroutines that still wait after it. The context of do ends soon
// after ctx. If the clock stands still, the program ends, and prints the command `again`. But after do has called `dispensable`, inBubble
// abandons the bubble instead, and returns why it is stuck.
func inBubble(ctx context.Context, t *testing.T, seed uint64, again string,
	do func(ctx context.Context, dispensable func())) (waiting, stuck string) {
	oneBubble.Lock()
	defer oneBubble.Unlock()

	// With one processor, the order of events depends only on the seed.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer cores.StayOnCore()() // the nodes' processes take turns, and waking one on another core costs about as much as its turn
	seedGlobalSource(int64(seed))
	defer seedGlobalSource(time.Now().UnixNano())

	var stop, dispensable atomic.Bool
	defer context.AfterFunc(ctx, func() { stop.Store(true) })()
	var w watcher
	var remain bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			v := recover()
			remain = v != nil && strings.Contains(fmt.Sprint(v), "blocked goroutines remain")
			if v != nil && !remain {
				panic(v)
			}
		}()
		synctest.Test(t, func(*testing.T) {
			w.enter()
			// No channel of ctx may be used here, because a goroutine that waits for a channel from outside stops the virtual clock.
			inside, cancel := context.WithCancel(context.WithoutCancel(ctx))
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				for inside.Err() == nil {
					w.beats.Add(1)
					if stop.Load() {
						cancel()
					}
					time.Sleep(beat)
				}
			}()
			do(inside, func() { dispensable.Store(true) })
			cancel()
			<-ended
		})
	}()

	switch stuck = w.watch(ctx, done); {
	case stuck == "" && remain:
		waiting = some(w.stacks(), 10)
	case stuck != "" && !dispensable.Load():
		fmt.Fprintf(os.Stderr, "virtual time is stuck: %s\n\nrepeat: %s\n", stuck, again)
		os.Exit(1)
	}
	return waiting, stuck
}

// seedGlobalSource seeds the functions of math/rand, from which libraries such as hashicorp/raft draw their timeouts. Since Go 1.24,
// rand.Seed needs a setting in GODEBUG, which the runtime reads again when the variable changes. math/rand/v2 cannot be seeded.
func seedGlobalSource(seed int64) {
	const name = "GODEBUG"
	old, set := os.LookupEnv(name)
	_ = os.Setenv(name, strings.TrimPrefix(old+",randseednop=0", ",")) // fails only for an invalid name
	//lint:ignore SA1019 libraries cannot be given a generator
	rand.Seed(seed)
	_ = os.Unsetenv(name)
	if set {
		_ = os.Setenv(name, old)
	}
}
