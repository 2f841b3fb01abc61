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
	"time"
)

// The watcher counts its looks instead of reading the time, because the program may have been suspended.
const (
	watchEvery = 500 * time.Millisecond // real time
	// patience is the number of looks without progress before the watcher reads the stacks, which can change the order of goroutines.
	patience = 4
	// computingMax is how long the nodes may compute and use files before their clock must advance. The longest step of a usual run takes milliseconds.
	computingMax = time.Minute
)

// bubble is a synctest bubble as seen from outside.
type bubble struct {
	beats atomic.Uint64          // grows while the clock advances
	name  atomic.Pointer[string] // as in the first line of a stack; goroutines of earlier bubbles may still exist
}

var bubbleName = regexp.MustCompile(`synctest bubble \d+`)

// enter must be called in the bubble.
func (b *bubble) enter() {
	name := bubbleName.FindString(string(debug.Stack()))
	b.name.Store(&name)
}

// watch ends the program if the virtual clock stands still, and says why. A bubble that stands still cannot be left in another way. After
// the end of ctx, watch does not wait for a node that computes.
func (b *bubble) watch(ctx context.Context, again string) (end func()) {
	done := make(chan struct{})
	go func() {
		last, looks, suspected := uint64(0), 0, false
		for {
			select {
			case <-done:
				return
			case <-time.After(watchEvery):
			}
			if now := b.beats.Load(); now != last {
				last, looks, suspected = now, 0, false
				continue
			}
			if looks++; looks < patience {
				continue
			}
			stacks, still := b.stacks(), time.Duration(looks)*watchEvery
			why := standstill(stacks)
			if why == "" && (still >= computingMax || ctx.Err() != nil) {
				busy := slices.DeleteFunc(stacks, durable)
				why = fmt.Sprintf("for %v, a node has computed or waited for a system call. Each loop must wait for something, and must return when "+
					"its context ends:\n\n%s", still, some(busy, 3))
			}
			// One look proves nothing: a goroutine also waits for a moment for the garbage collector, or for a lock of the log.
			if why != "" && suspected && b.beats.Load() == last {
				fmt.Fprintf(os.Stderr, "virtual time stands still: %s\n\nrepeat: %s\n", why, again)
				os.Exit(1)
			}
			suspected = why != ""
		}
	}()
	return func() { close(done) }
}

// stacks returns the stacks of all goroutines in the bubble.
func (b *bubble) stacks() []string {
	name := b.name.Load()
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
		return "a goroutine waits for a real socket, pipe or process. Connect with Node.Listen and Node.DialContext, also in libraries, " +
			"and use no http.DefaultClient:\n\n" + some(connected, 3)
	case len(locked) > 0:
		return "a goroutine waits for a lock whose owner waits for the network or for time. The clock advances only while no goroutine waits " +
			"for a lock (golang/go#77687). Release the lock before the call:\n\n" + some(locked, 1) +
			"\n\nThe owner is probably one of these goroutines:\n\n" + some(owners(locked[0], stacks), 5)
	case len(other) > 0:
		return "a goroutine waits for something outside of the bubble, such as a channel that was made before the test began. Make it in the " +
			"function of the node:\n\n" + some(other, 3)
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
		if alike[places] = append(alike[places], stack); len(alike[places]) == 1 {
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

// owners returns the stacks of waiting goroutines that are in the function that has asked for the lock. If there are none, it returns those
// in a method of the same type, or else those in the same package.
func owners(waiter string, stacks []string) (found []string) {
	lines := strings.Split(waiter, "\n")[1:]
	for i := 0; i < len(lines); i += 2 {
		call := lines[i] // such as "example.com/store.(*Node).put(0xc000012345)"
		if strings.HasPrefix(call, "sync.") || strings.HasPrefix(call, "internal/") || strings.HasPrefix(call, "runtime.") {
			continue
		}
		function := call[:strings.LastIndex(call, "(")+1]
		slash := strings.LastIndex(function, "/") + 1
		pkg := function[:slash+strings.Index(function[slash:], ".")+1]
		prefixes := []string{function, pkg}
		if receiver, _, method := strings.Cut(function, ")."); method {
			prefixes = []string{function, receiver + ").", pkg}
		}
		for _, prefix := range prefixes {
			for _, stack := range stacks {
				if durable(stack) && strings.Contains(stack, "\n"+prefix) {
					found = append(found, stack)
				}
			}
			if len(found) > 0 {
				break
			}
		}
		return found
	}
	return nil
}
