package fault

import (
	"sync"

	"raftlab/chaos/internal/fault/chain"
)

// planCache holds valid plans by their text. A Fault has only the text, and a hunt asks for its plan many times while it finds out
// what fits.
type planCache struct {
	mu     sync.Mutex
	byText map[string]chain.Plan
}

// cachedPlansMax limits the memory, because a hunt draws new plans without end.
const cachedPlansMax = 1024

var recentPlans = planCache{byText: map[string]chain.Plan{}}

// parse returns the result of parsePlan, which the caller may change.
func (c *planCache) parse(text string) (chain.Plan, error) {
	plan, found := c.load(text)
	if found {
		return plan.Clone(), nil
	}

	plan, err := parsePlan(text)
	if err != nil {
		return nil, err
	}
	c.store(text, plan)
	return plan.Clone(), nil
}

func (c *planCache) load(text string) (_ chain.Plan, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	plan, found := c.byText[text]
	return plan, found
}

func (c *planCache) store(text string, plan chain.Plan) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if len(c.byText) == cachedPlansMax {
		clear(c.byText)
	}
	c.byText[text] = plan
}
