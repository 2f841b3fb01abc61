package modelcheck

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// Order is the order in which states are explored.
type Order uint8

const (
	BreadthFirst Order = iota // finds a shortest path to a violation
	DepthFirst                // needs less memory for unexplored states
	Walks                     // random paths from the start; finds long paths, but is never complete
)

type Options struct {
	Bounds Bounds
	Order  Order
	Seed   uint64        // for the random choices of Walks
	For    time.Duration // time limit; zero means none
	// Progress, if not nil, is called every few seconds.
	Progress func(Result)

	plain bool                 // search without reductions
	each  func(*world, *state) // called for every state
}

// Result describes a search.
type Result struct {
	// States is the number of distinct states. States that differ only by a renaming of voters count once. With Walks,
	// States also counts repeated visits.
	States      int
	Transitions int
	Members     int // distinct states of a single node
	Depth       int // maximum number of actions from the start to an explored state
	Took        time.Duration
	// Complete means that all states within the bounds were explored. Random walks are never complete.
	Complete  bool
	Violation *Violation
}

// Violation describes a violated property and a path that leads to it.
type Violation struct {
	Err    error
	Steps  int
	Script string // the path as a script for raft/testdata
}

func (r Result) String() string {
	how := "complete"
	if !r.Complete {
		how = "not complete"
	}
	if r.Violation != nil {
		how = "violation"
	}
	s := fmt.Sprintf("%s: %d states of the cluster, %d transitions, %d states of single nodes, depth %d, %.1f s", how, r.States, r.Transitions, r.Members, r.Depth, r.Took.Seconds())
	if seconds := r.Took.Seconds(); seconds > 0 {
		s += fmt.Sprintf(", %.0f states/s", float64(r.States)/seconds)
	}
	return s
}

// Search explores until it has seen all states, finds a violation, or reaches a limit.
func Search(o Options) (Result, error) {
	if err := o.Bounds.Validate(); err != nil {
		return Result{}, err
	}
	w := newWorld(o.Bounds)
	w.plain = o.plain
	root, err := w.root()
	if err != nil {
		return Result{}, err
	}
	x := &search{world: w, options: o, began: time.Now(), root: root}
	switch o.Order {
	case Walks:
		x.walk()
	default:
		x.explore()
	}
	x.result.Took, x.result.Members = time.Since(x.began), len(w.members.values)
	return x.result, nil
}

type search struct {
	*world
	options Options
	began   time.Time
	root    state
	result  Result
	memory  []action // buffer for the candidates of the next action
	steps   []step   // steps[n] is the step that first reached state number n
}

// step is the action that first reached a state, and the state before this action.
type step struct {
	from   uint32 // number of the state before the action
	action action
}

type waiting struct {
	state  state
	number uint32
	depth  uint16
}

func (x *search) explore() {
	seen := map[uint64]bool{x.hash(&x.root): true}
	x.steps = make([]step, 1)
	recent := make([]uint64, 1<<20) // hashes of recent states before settle, so that explore seldom settles a state twice
	queue := []waiting{{state: x.root}}
	for head := 0; head < len(queue); {
		var now waiting
		if x.options.Order == DepthFirst {
			now, queue = queue[len(queue)-1], queue[:len(queue)-1]
		} else {
			now = queue[head]
			if head++; head > 1<<16 && head > len(queue)/2 {
				queue, head = append([]waiting(nil), queue[head:]...), 0
			}
		}
		x.result.Depth = max(x.result.Depth, int(now.depth))
		if x.options.each != nil {
			x.options.each(x.world, &now.state)
		}
		if x.options.Bounds.Depth > 0 && int(now.depth) >= x.options.Bounds.Depth {
			continue
		}
		x.memory = x.actions(&now.state, x.memory)
		for _, a := range x.memory {
			next, ok, err := x.next(&now.state, a)
			if err != nil {
				x.report(append(x.path(now.number), a))
				return
			}
			if !ok {
				continue
			}
			x.result.Transitions++
			rough := x.hash(&next)
			at := &recent[rough%uint64(len(recent))]
			if *at == rough {
				continue
			}
			*at = rough
			x.settle(&next, nil)
			if hash := x.hash(&next); !seen[hash] {
				seen[hash] = true
				queue = append(queue, waiting{next, uint32(len(x.steps)), now.depth + 1})
				x.steps = append(x.steps, step{now.number, a})
			}
		}
		x.result.States = len(seen)
		if x.giveUp() {
			return
		}
	}
	x.result.Complete = true
}

func (x *search) giveUp() bool {
	if x.options.Bounds.States > 0 && x.result.States >= x.options.Bounds.States {
		return true
	}
	if x.options.For > 0 && time.Since(x.began) > x.options.For {
		return true
	}
	if x.options.Progress != nil && time.Since(x.began) > x.result.Took+5*time.Second {
		x.result.Took, x.result.Members = time.Since(x.began), len(x.members.values)
		x.options.Progress(x.result)
	}
	return false
}

// path returns the actions that lead from the start to the state with the given number.
func (x *search) path(number uint32) (path []action) {
	for ; number != 0; number = x.steps[number].from {
		path = append(path, x.steps[number].action)
	}
	slices.Reverse(path)
	return path
}

// walkMax is the maximum number of actions in a random walk.
const walkMax = 300

// weights are the relative frequencies of the actions in a random walk. Deliveries are frequent and crashes
// are rare, so that the cluster makes progress between two crashes.
var weights = [kinds]float64{deliver: 10, timeout: 1, heartbeat: 1, stepDown: 0.3, propose: 2, read: 1, change: 1, transfer: 0.5, save: 5, crash: 0.5, restore: 0.3}

func (x *search) walk() {
	rng := rand.New(rand.NewPCG(x.options.Seed, 1))
	for !x.giveUp() {
		now := x.root
		var path []action
		for len(path) < walkMax {
			x.memory = x.actions(&now, x.memory)
			a, next, err := x.draw(rng, &now)
			if err != nil {
				x.report(append(path, a))
				return
			}
			if next == nil {
				break
			}
			now = *next
			x.settle(&now, nil)
			path = append(path, a)
			x.result.Transitions++
			x.result.States++
			x.result.Depth = max(x.result.Depth, len(path))
		}
	}
}

// draw returns a random action that changes the state, and the state after this action. If no action can change the state,
// the returned state is nil.
func (x *search) draw(rng *rand.Rand, now *state) (action, *state, error) {
	total := 0.0
	for _, a := range x.memory {
		total += weight(a)
	}
	for len(x.memory) > 0 {
		at, i := rng.Float64()*total, 0
		for at -= weight(x.memory[0]); at >= 0 && i < len(x.memory)-1; at -= weight(x.memory[i]) {
			i++
		}
		a := x.memory[i]
		next, ok, err := x.next(now, a)
		if err != nil || ok {
			return a, &next, err
		}
		total -= weight(a)
		last := len(x.memory) - 1
		x.memory[i], x.memory = x.memory[last], x.memory[:last]
	}
	return action{}, nil, nil
}

func weight(a action) float64 {
	if a.torn != whole {
		return weights[crash]
	}
	return weights[a.kind]
}

// shorten removes every step of a path that is not needed to reach the violation.
func (x *search) shorten(path []action) []action {
	for again := true; again; {
		again = false
		for i := len(path) - 2; i >= 0; i-- {
			shorter := append(append([]action(nil), path[:i]...), path[i+1:]...)
			if n, err := x.replay(shorter); err != nil {
				path, again = shorter[:n], true
				i = min(i, len(path)-1)
			}
		}
	}
	return path
}

// replay carries out the actions of a path, and skips impossible ones. If an action causes a violation, replay returns its
// position in the path, counted from 1, and the violation.
func (x *search) replay(path []action) (int, error) {
	now := x.root
	for i, a := range path {
		if _, sent := slices.BinarySearch(x.nets.values[now.net], a.arg); a.kind == deliver && !sent {
			continue
		}
		next, ok, err := x.next(&now, a)
		if err != nil {
			return i + 1, err
		}
		if ok {
			now = next
		} else if o := x.effect(now.members[a.member], a); o.possible && o.after == now.members[a.member] {
			now.net = x.sent(&now, a, o.sent)
		}
	}
	return len(path), nil
}

// withSettled adds the deliveries of settle to a path, because a script must contain every delivery.
func (x *search) withSettled(path []action) []action {
	var full []action
	note := func(a action) { full = append(full, a) }
	now := x.root
	x.settle(&now, note)
	for _, a := range path {
		full = append(full, a)
		next, ok, _ := x.next(&now, a)
		if ok {
			now = next
			x.settle(&now, note)
		}
	}
	return full
}

func (x *search) report(path []action) {
	path = x.shorten(x.withSettled(path))
	_, err := x.replay(path)
	x.result.Violation = &Violation{Err: err, Steps: len(path), Script: x.script(path)}
}
