package chaostest

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos"
	"raftlab/harness"
)

// Virtual runs a test whose nodes are Go functions, in virtual time: see package raftlab/harness/cluster/virtual. A run takes about a
// second, so Virtual also runs with -short. Virtual fails t unless the verdict is PASS.
//
// With another Backend, Virtual does the same as Run. A test can therefore change between virtual time and real processes by its Backend.
//
// `go test -run TestMyStore -timeout 1h -args -seeds 1000` runs the test with 1,000 seeds on all processors (GOMAXPROCS). It stops at
// the first failure, keeps only its report, and searches for a shorter schedule that fails the same check. Without -timeout, `go test`
// allows 10 minutes.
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

// inBubble calls do in a synctest bubble. The context of do ends soon after ctx. The command `again` repeats the run.
func inBubble(ctx context.Context, t *testing.T, again string, do func(context.Context)) {
	oneBubble.Lock()
	defer oneBubble.Unlock()
	// With one processor, the order of events depends only on the seed.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var stop atomic.Bool
	defer context.AfterFunc(ctx, func() { stop.Store(true) })()
	var b bubble
	defer b.watch(ctx, again)()
	defer func() {
		v := recover()
		if v != nil && strings.Contains(fmt.Sprint(v), "blocked goroutines remain") {
			t.Logf("These goroutines of the nodes still wait, although their context has ended. They do not change the verdict, because they would end with a real process. "+
				"Let them return when the context ends:\n%s", some(b.stacks(), 10))
		} else if v != nil {
			panic(v)
		}
	}()
	synctest.Test(t, func(*testing.T) {
		b.enter()
		// No channel of ctx may be used here, because a goroutine that waits for a channel from outside stops the virtual clock.
		inside, cancel := context.WithCancel(context.WithoutCancel(ctx))
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for inside.Err() == nil {
				b.beats.Add(1)
				if stop.Load() {
					cancel()
				}
				time.Sleep(beat)
			}
		}()
		do(inside)
		cancel()
		<-ended
	})
}
