package race

// cache has the orders that the depth-first search has tried, each with its state.
//
// The search adds one at most steps, and runs beside every rival, so a slow cache slows all of them down. A map of pointers took more time
// than the model. Here the garbage collector sees only the states, and an addition touches one distant place in memory.
type cache struct {
	chunks []*chunk
	nodes  nodeID
	table  []slot // with linear probing; its length is a power of two, and it is at most half full
}

// nodeID is the number of a node.
type nodeID int32

// root is the empty order. It is not in the table, so there and as a sibling it means no node.
const root nodeID = 0

// node is an order of some operations.
type node struct {
	key       fingerprint
	op, depth int32 // its last operation, and its length
	parent    nodeID
	sibling   nodeID // the next one with the same key
	furthest  nodeID // the longest order that begins with this one
}

// nodeBytes estimates the memory of a node and its place in the table, without its state.
const nodeBytes = 100

const chunkNodes = 128

type chunk struct {
	states [chunkNodes]any // comes first, since the garbage collector stops after the last pointer
	nodes  [chunkNodes]node
}

// slot has the first node with a key.
type slot struct {
	hash  uint32
	first nodeID
}

func newCache(initial any, operations int) cache {
	slots := 2
	for slots < 2*operations {
		slots *= 2
	}
	c := cache{table: make([]slot, slots)}
	c.store(node{}, initial)
	return c
}

func (c *cache) node(id nodeID) *node { return &c.chunks[id/chunkNodes].nodes[id%chunkNodes] }
func (c *cache) state(id nodeID) any  { return c.chunks[id/chunkNodes].states[id%chunkNodes] }

// add stores a node, unless one with the same key has an equal state. Like porcupine, it compares the oldest first.
func (c *cache) add(n node, state any, equal func(a, b any) bool) (id nodeID, isNew bool) {
	if 2*int(c.nodes) > len(c.table) {
		c.grow()
	}

	hash := uint32(n.key[0] ^ n.key[0]>>32)
	at := c.home(hash)
	for c.table[at].first != root && (c.table[at].hash != hash || c.node(c.table[at].first).key != n.key) {
		at = c.home(at + 1)
	}
	c.table[at].hash = hash

	link := &c.table[at].first
	for ; *link != root; link = &c.node(*link).sibling {
		if equal(state, c.state(*link)) {
			return *link, false
		}
	}
	*link = c.store(n, state)
	return *link, true
}

// home returns the first slot to try for a hash.
func (c *cache) home(hash uint32) uint32 { return hash & uint32(len(c.table)-1) }

func (c *cache) store(n node, state any) nodeID {
	id := c.nodes
	c.nodes++
	if id%chunkNodes == 0 {
		c.chunks = append(c.chunks, new(chunk))
	}

	n.furthest = id
	*c.node(id) = n
	c.chunks[id/chunkNodes].states[id%chunkNodes] = state
	return id
}

func (c *cache) grow() {
	old := c.table
	c.table = make([]slot, 2*len(old))
	for _, s := range old {
		if s.first == root {
			continue
		}
		at := c.home(s.hash)
		for c.table[at].first != root {
			at = c.home(at + 1)
		}
		c.table[at] = s
	}
}
