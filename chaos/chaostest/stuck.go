package chaostest

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// The watcher counts its looks instead of reading the time, because the program may have been suspended.
const (
	watchEvery = 500 * time.Millisecond // real time
	// patience is the number of looks without progress before the watcher reads the stacks, which can change the order of goroutines.
	patience = 4
	// The longest step of a usual run takes milliseconds. After noticeAfter without progress, the watcher says what the nodes do. It gives
	// up when they have used computingMax of processor time, or after waitingMax, which allows for a slow disk and a busy machine.
	noticeAfter  = 5 * time.Second
	computingMax = 10 * time.Second
	waitingMax   = time.Minute
)

// watcher looks at a synctest bubble from outside.
type watcher struct {
	beats atomic.Uint64          // grows while the clock advances
	name  atomic.Pointer[string] // as in the first line of a stack; goroutines of earlier bubbles may still exist
}

var bubbleName = regexp.MustCompile(`synctest bubble \d+`)

// enter must be called in the bubble.
func (w *watcher) enter() {
	name := bubbleName.FindString(string(debug.Stack()))
	w.name.Store(&name)
}

// watch returns an empty string when done is closed, or why the virtual clock stands still. After the end of ctx, watch does not wait for
// a node that computes.
func (w *watcher) watch(ctx context.Context, done <-chan struct{}) (why string) {
	last := uint64(0)
	looks := 0
	suspected := false
	used := processorTime()

	for {
		select {
		case <-done:
			return ""
		case <-time.After(watchEvery):
		}

		if now := w.beats.Load(); now != last {
			last = now
			looks = 0
			suspected = false
			used = processorTime()
			continue
		}
		looks++
		if looks < patience {
			continue
		}

		stacks := w.stacks()
		still := time.Duration(looks) * watchEvery
		why = standstill(stacks)
		busy := slices.DeleteFunc(stacks, durable)
		computedTooLong := len(busy) > 0 && processorTime()-used >= computingMax
		switch {
		case why != "":
		case computedTooLong || still >= waitingMax || ctx.Err() != nil:
			why = fmt.Sprintf("for %v, a node has been computing or blocked in a system call. Every loop must block on something, "+
				"and must return when its context ends:\n\n%s", still, some(busy, 3))
		case still == noticeAfter:
			fmt.Fprintf(os.Stderr, "virtual time has not advanced for %v; the lab is waiting for this code:\n\n%s\n\n", still, some(busy, 1))
		}

		// One look proves nothing: a goroutine also waits for a moment for the garbage collector, or for a lock of the log.
		if why != "" && suspected && w.beats.Load() == last {
			return why
		}
		suspected = why != ""
	}
}

// processorTime returns how long this program has computed.
func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano())
}

// stacks returns the stacks of all goroutines in the bubble.
func (w *watcher) stacks() []string {
	name := w.name.Load()
	if name == nil {
		return nil
	}
	all := make([]byte, 1<<20)
	n := runtime.Stack(all, true)
	for ; n == len(all); n = runtime.Stack(all, true) {
		all = make([]byte, 2*len(all))
	}
	return slices.DeleteFunc(strings.Split(strings.TrimSpace(string(all[:n])), "\n\n"), func(stack string) bool {
		first, _, _ := strings.Cut(stack, "\n")
		return bubbleName.FindString(first) != *name || strings.Contains(first, "[synctest.Run") // the caller of the bubble
	})
}

func durable(stack string) bool {
	first, _, _ := strings.Cut(stack, "\n")
	return strings.Contains(first, "(durable)")
}

// The first line of a stack looks like `goroutine 20 [sync.Mutex.Lock, 2 minutes, synctest bubble 3]:`. The runtime adds "(durable)" to
// the reason if the wait does not stop the clock of the bubble.
var reason = regexp.MustCompile(`^goroutine \d+ [^\[]*\[([^,\]]*)`)

// standstill explains why the clock of a bubble stands still, from the stacks of its goroutines. It returns an empty string if a
// goroutine still computes.
func standstill(stacks []string) string {
	var locked, connected, other []string
	for _, stack := range stacks {
		found := reason.FindStringSubmatch(stack)
		if found == nil {
			continue
		}
		switch why := found[1]; {
		case strings.Contains(why, "(durable)"):
		case strings.HasPrefix(why, "sync.Mutex") || strings.HasPrefix(why, "sync.RWMutex") || why == "semacquire":
			locked = append(locked, stack)
		case why == "IO wait" || why == "syscall" && strings.Contains(stack, "\nos.(*Process)."):
			connected = append(connected, stack)
		case strings.HasPrefix(why, "chan ") || strings.HasPrefix(why, "select") || why == "sync.WaitGroup.Wait":
			other = append(other, stack)
		default: // running, runnable, preempted, a wait for the garbage collector, or a system call, such as the fsync of a slow disk
			return ""
		}
	}

	switch {
	case len(connected) > 0:
		return "a goroutine is blocked on a real socket, pipe or process. Connect with Node.Listen and Node.DialContext, also in libraries, " +
			"and use no http.DefaultClient:\n\n" + some(connected, 3)
	case len(locked) > 0:
		suspects := owners(locked, stacks)
		advice := "Release the lock before the call"
		if slices.ContainsFunc(suspects, func(stack string) bool { return strings.Contains(stack, "/network.(*Conn).Write(") }) {
			advice = "A write blocks, because its connection is full. If the lock is in a library, such as net/rpc, " +
				"raise virtual.Backend.Buffer, for example to 1 << 30. Otherwise, release the lock before the call"
		}
		return "a goroutine is blocked on a lock whose owner is waiting for the network or a timer. " +
			"The clock advances only while no goroutine waits for a lock (golang/go#77687). " + advice + ":\n\n" + some(locked, 1) +
			"\n\nThe owner is probably one of these goroutines:\n\n" + some(suspects, 6)
	case len(other) > 0:
		return "a goroutine is blocked on something outside the bubble, such as a channel created before the test began. " +
			"Create it in the node's function:\n\n" + some(other, 3)
	}
	return ""
}

// A line with a place in the code looks like "\tnet/http/server.go:2286 +0x29".
var place = regexp.MustCompile(`(?m)^\t\S+`)

// some returns the first stacks, up to a limit. Of several goroutines at the same place, some shows one.
func some(stacks []string, limit int) string {
	var order []string
	alike := map[string][]string{}
	for _, stack := range stacks {
		places := strings.Join(place.FindAllString(stack, -1), "")
		alike[places] = append(alike[places], stack)
		if len(alike[places]) == 1 {
			order = append(order, places)
		}
	}

	var shown []string
	for _, places := range order[:min(limit, len(order))] {
		text := alike[places][0]
		if more := len(alike[places]) - 1; more > 0 {
			text += fmt.Sprintf("\n(and %d more at the same place)", more)
		}
		shown = append(shown, text)
	}
	return strings.Join(shown, "\n\n")
}

// owners returns the stacks of the goroutines that may own a lock, the most probable ones first. The runtime does not know the owner, so
// no goroutine in the package of a waiter is left out. Those in the function that has asked for the lock come first, and then those in
// a method of the same type. A goroutine in the middle of a call of another package comes before one that only sleeps or selects.
func owners(waiters, stacks []string) (found []string) {
	rank := map[string]int{}
	for _, function := range askers(waiters) {
		slash := strings.LastIndex(function, "/") + 1
		pkg := function[:slash+strings.Index(function[slash:], ".")+1]
		receiver, _, _ := strings.Cut(function, ").")
		for _, stack := range stacks {
			calls := func(prefix string) bool { return strings.Contains(stack, "\n"+prefix) }
			closeness := slices.IndexFunc([]string{function, receiver + ").", pkg}, calls)
			if closeness < 0 || !durable(stack) {
				continue
			}
			if strings.HasPrefix(innermost(stack), pkg) || strings.Contains(stack, "/network.(*Listener).Accept(") {
				closeness += 2
			}
			if old, known := rank[stack]; !known {
				found = append(found, stack)
				rank[stack] = closeness
			} else {
				rank[stack] = min(old, closeness)
			}
		}
	}
	slices.SortStableFunc(found, func(a, b string) int { return rank[a] - rank[b] })
	return found
}

// askers returns the different functions that wait for a lock.
func askers(waiters []string) (functions []string) {
	for _, waiter := range waiters {
		if function := innermost(waiter); function != "" && !slices.Contains(functions, function) {
			functions = append(functions, function)
		}
	}
	return functions
}

// innermost returns the function that has begun to wait, such as "example.com/store.(*Node).put(".
func innermost(stack string) string {
	lines := strings.Split(stack, "\n")[1:]
	for i := 0; i < len(lines); i += 2 {
		call := lines[i]
		begins := func(prefix string) bool { return strings.HasPrefix(call, prefix) }
		if !slices.ContainsFunc([]string{"sync.", "internal/", "runtime.", "time.Sleep("}, begins) {
			return call[:strings.LastIndex(call, "(")+1]
		}
	}
	return ""
}
