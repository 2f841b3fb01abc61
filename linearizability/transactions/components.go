package transactions

// finished is higher than the number of any node.
const finished = int32(1<<31 - 1)

// tarjan finds strongly connected components with an explicit stack, because a path can be as long as the history.
type tarjan struct {
	*nodes
	within      []bool  // by node: the search may enter it
	number, low []int32 // by node; zero before the visit
	visited     int32
	frames      []frame
	pending     []int32 // the successors of all frames
	stack       []int32
	component   []int32
	count       int32
}

type frame struct {
	node    int32
	at, end int // the successors that are left are pending[at:end]
}

// components returns the number of the component of each node, or zero for a node that is on no cycle within `rest`.
func (n *nodes) components(rest []bool) (component []int32, count int32) {
	t := tarjan{nodes: n, within: rest, number: make([]int32, n.total), low: make([]int32, n.total), component: make([]int32, n.total)}
	for root := range n.total {
		if rest[root] && t.number[root] == 0 {
			t.visit(root)
		}
	}
	return t.component, t.count
}

func (t *tarjan) enter(node int32) {
	t.visited++
	t.number[node], t.low[node] = t.visited, t.visited
	t.stack = append(t.stack, node)
	at := len(t.pending)
	t.successors(node, func(to int32) {
		if t.within[to] {
			t.pending = append(t.pending, to)
		}
	})
	t.frames = append(t.frames, frame{node, at, len(t.pending)})
}

func (t *tarjan) visit(root int32) {
	t.enter(root)
	for len(t.frames) > 0 {
		f := &t.frames[len(t.frames)-1]
		node := f.node
		if f.at < f.end {
			to := t.pending[f.at]
			f.at++
			if t.number[to] == 0 {
				t.enter(to)
			} else {
				t.low[node] = min(t.low[node], t.number[to])
			}
			continue
		}
		t.frames = t.frames[:len(t.frames)-1]
		t.pending = t.pending[:0]
		if len(t.frames) > 0 {
			above := t.frames[len(t.frames)-1]
			t.pending = t.pending[:above.end]
			t.low[above.node] = min(t.low[above.node], t.low[node])
		}
		if t.low[node] == t.number[node] {
			t.leave(node)
		}
	}
}

// leave takes the component of which node was visited first from the stack.
func (t *tarjan) leave(node int32) {
	alone := t.stack[len(t.stack)-1] == node
	if !alone {
		t.count++
	}
	for {
		member := t.stack[len(t.stack)-1]
		t.stack = t.stack[:len(t.stack)-1]
		t.number[member] = finished
		if !alone {
			t.component[member] = t.count
		}
		if member == node {
			return
		}
	}
}
