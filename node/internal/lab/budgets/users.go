package budgets

import (
	"sync"

	"raftlab/node/internal/audit"
)

// users follows the requests, connections and watches of the server, and what each of them wants and holds.
//
// A want begins before the server's own count and ends after it, so the wants never understate the cause of a refusal. A hold lies within
// that count, so the holds never overstate what is in use. Neither depends on the order in which goroutines run.
type users struct {
	checks *checks

	mu     sync.Mutex
	open   map[any]*user
	wanted map[any]*totals // by budget
	held   map[audit.Resource]int64
	round  int
}

// totals has the sums of all wants of a budget since the start.
type totals struct{ begun, ended int64 }

type user struct {
	wants   map[*totals]int64
	latest  want
	holds   map[audit.Resource]hold
	lingers func() bool // may be nil
}

type want struct {
	budget      *totals
	endedBefore int64
	limit       int64
}

type hold struct {
	amount, limit int64
	round         int
}

func newUsers(c *checks) *users {
	return &users{checks: c, open: map[any]*user{}, wanted: map[any]*totals{}, held: map[audit.Resource]int64{}}
}

// find returns the record of a user, and adds it if necessary. The caller must hold the lock.
func (all *users) find(key any) *user {
	u := all.open[key]
	if u == nil {
		u = &user{wants: map[*totals]int64{}, holds: map[audit.Resource]hold{}}
		all.open[key] = u
	}
	return u
}

// Want implements audit.Auditor. Of several wants of one user for one budget, the largest counts.
func (all *users) Want(key, budget any, amount, limit int64) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.wanted[budget] == nil {
		all.wanted[budget] = new(totals)
	}

	u := all.find(key)
	sums := all.wanted[budget]
	more := max(0, amount-u.wants[sums])
	u.wants[sums] += more
	sums.begun += more
	u.latest = want{budget: sums, endedBefore: sums.ended, limit: limit}
}

// Refused implements audit.Auditor. The cause of a refusal is that the wants which overlap with it exceed the limit.
func (all *users) Refused(key any, code, message string) {
	all.mu.Lock()
	w := all.find(key).latest
	var wanted int64
	if w.budget != nil {
		wanted = w.budget.begun - w.endedBefore
	}
	all.mu.Unlock()

	all.checks.always(code+" has its cause", wanted > w.limit, "wanted", wanted, "limit", w.limit, "reply", message)
}

// Hold implements audit.Auditor.
func (all *users) Hold(key any, r audit.Resource, amount, limit int64) {
	all.mu.Lock()
	u := all.find(key)
	all.held[r] += amount - u.holds[r].amount
	u.holds[r] = hold{amount: amount, limit: limit, round: all.round}
	held := all.held[r]
	all.mu.Unlock()

	if r != audit.Replies { // see checkRound
		all.checks.always("the "+string(r)+" fit their limit", held <= limit, "held", held, "limit", limit)
	}
}

// Release implements audit.Auditor.
func (all *users) Release(key any, r audit.Resource) {
	all.mu.Lock()
	defer all.mu.Unlock()
	u := all.open[key]
	if u != nil {
		all.held[r] -= u.holds[r].amount
		delete(u.holds, r)
	}
}

// Follow implements audit.Auditor.
func (all *users) Follow(key any, lingers func() bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	u := all.open[key]
	if u != nil {
		u.lingers = lingers
	}
}

// End implements audit.Auditor.
func (all *users) End(key any) {
	all.mu.Lock()
	defer all.mu.Unlock()
	u := all.open[key]
	if u == nil {
		return
	}

	for sums, amount := range u.wants {
		sums.ended += amount
	}
	for r, h := range u.holds {
		all.held[r] -= h.amount
	}
	delete(all.open, key)
}

const (
	// A reply for which its budget has no room may stay for two seconds, because its write is done.
	replyRounds = 4
	// A node has up to goroutinesFixed for itself and its peers, and goroutinesPerUser for each request, connection and watch.
	goroutinesFixed   = 400
	goroutinesPerUser = 3
)

// checkRound asserts what only shows over time. On a full disk, each forwarded write waits in a goroutine.
func (all *users) checkRound(goroutines int, isDiskFull bool) {
	var replies hold
	var followed []func() bool
	all.mu.Lock()
	all.round++
	for _, u := range all.open {
		h, isSending := u.holds[audit.Replies]
		if isSending && all.round-h.round >= replyRounds {
			replies.amount += h.amount
			replies.limit = h.limit
		}
		if u.lingers != nil {
			followed = append(followed, u.lingers)
		}
	}
	goroutinesMax := goroutinesFixed + goroutinesPerUser*len(all.open)
	all.mu.Unlock()

	lingering := 0
	for _, lingers := range followed {
		if lingers() {
			lingering++
		}
	}

	all.checks.soon("the "+string(audit.Replies)+" fit their limit", replies.amount <= replies.limit, "held", replies.amount, "limit", replies.limit)
	all.checks.soon("a watch ends when its client has ended it", lingering == 0, "watches", lingering)
	all.checks.soon("the goroutines fit the open requests", goroutines <= goroutinesMax || isDiskFull, "goroutines", goroutines, "limit", goroutinesMax)
}
