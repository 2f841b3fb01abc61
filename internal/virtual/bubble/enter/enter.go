// Package enter runs a function in a synctest bubble. It is apart from package bubble, because it imports package testing.
package enter

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// one lets parallel runs enter their bubbles one after the other, because the number of processors belongs to the whole program.
var one sync.Mutex

// Bubble calls do in a synctest bubble, in a program that need not be a test. The context of do ends soon after ctx. Goroutines that still wait
// when do returns never run again.
func Bubble(ctx context.Context, do func(context.Context)) { BubbleAt(ctx, time.Time{}, do) }

// BubbleAt is Bubble with a clock that begins at `start`, if that is later than 1 January 2000.
func BubbleAt(ctx context.Context, start time.Time, do func(context.Context)) {
	one.Lock()
	defer one.Unlock()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // more processors would only look for work
	var panicked string
	defer func() {
		if v := recover(); panicked != "" {
			panic(panicked)
		} else if v != nil && !strings.Contains(fmt.Sprint(v), "blocked goroutines remain") {
			panic(v)
		}
	}()
	// Package synctest has no other entry. It only passes the T on, and nothing here calls its methods.
	synctest.Test(new(testing.T), func(*testing.T) {
		defer func() {
			if v := recover(); v != nil {
				panicked = fmt.Sprintf("%v\n\n%s", v, debug.Stack())
			}
		}()
		time.Sleep(time.Until(start))
		inside, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
		defer cancel(nil)
		go func() { // polls, because a goroutine that waits for a channel from outside stops the clock
			for inside.Err() == nil && ctx.Err() == nil {
				select {
				case <-inside.Done(): // the clock stops at the end of do, so a sleep would never end
				case <-time.After(100 * time.Millisecond):
				}
			}
			cancel(context.Cause(ctx))
		}()
		do(inside)
	})
}
