// Package mixed is the workload mixed: an application of raftd, whose roles the seed of a run draws.
//
//	application := mixed.Draw(random, deployment)
//	generator, err := application.Generator(config) // chooses the operations of each client
//	client := application.On(cluster).Client(plain) // executes them
//
// Each client of the lab plays one role, as a goroutine of a program or as a plain HTTP caller. The goroutines of a program share one Go
// client, and wake together.
//
// Three checks see the results. Operations on registers go to the checker of the history. Any other operation is one round of its role,
// which checks its own results, and reports a violation as Result.Bug. And the check "guarantees" decides whether a failed operation had
// to succeed. The roles rely on time limits, so the workload needs virtual time.
//
// Start with the table [roles], and then read run.go.
package mixed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"raftlab/internal/harness/deployment"
	"raftlab/linearizability"
)

const (
	Name     = "mixed"
	Clients  = 36                     // enough for all roles, and for a dozen callers
	AtLeader = 3                      // the first clients, which read at the leader
	Turn     = 500 * time.Millisecond // between two operations of a caller
	Patience = time.Minute + 7*time.Millisecond
)

// role is what one client does.
type role struct {
	name   string // in the plural
	counts []int  // from which the seed draws the number of clients, unless it leaves the role out
	turns  int    // from the end of one operation to the next

	kind linearizability.Kind
	play func(*programs, context.Context, linearizability.Operation) error // nil for operations on registers

	needsLargeValues bool
	isAtNode         bool // it has calls that only Operation.Node can answer
	testsClient      bool // a violation is that of the Go client
}

// roles are the drawn ones.
var roles = []*role{
	{name: "cancellers", counts: []int{3}, kind: "cancel", play: (*programs).cancelWrite, testsClient: true},
	{name: "adders", counts: []int{2}, turns: 2, kind: "increment", play: (*programs).increment},
	largeWriters,
	{name: "large readers", counts: []int{1, 3, 3}, turns: 5, kind: linearizability.Get, needsLargeValues: true},
	{name: "listers", counts: []int{1}, kind: "list", play: (*programs).list, isAtNode: true},
	{name: "watchers", counts: []int{1}, turns: 4, kind: "follow", play: (*programs).follow, testsClient: true},
	holders,
	{name: "expiring holders", counts: []int{1}, turns: 6, kind: "expire", play: (*programs).expire, isAtNode: true},
	{name: "stalled uploads", counts: []int{1}, turns: 4, kind: "stall-upload", play: (*programs).stallUpload},
	{name: "stalled readers", counts: []int{1}, turns: 12, kind: "stall-reply", play: (*programs).stallReply, needsLargeValues: true},
	{name: "bursts of puts", counts: []int{1}, turns: 50, kind: "burst", play: (*programs).burst, testsClient: true},
	{name: "bursts of batches", counts: []int{1}, turns: 60, kind: "batches", play: (*programs).sendBatches, isAtNode: true},
}

var (
	largeWriters = &role{name: "large writers", counts: []int{1, 2, 2}, turns: 6, kind: linearizability.Put, needsLargeValues: true}
	holders      = &role{name: "lock holders", counts: []int{1, 3}, kind: "hold", play: (*programs).hold}

	// leaderReaders give up soon, so that a former leader always gets reads. All clients without a drawn role are callers.
	leaderReaders = &role{name: "leader readers"}
	callers       = &role{name: "callers"}
)

// Application has the roles and programs of one run. The zero value stands for another workload.
type Application struct {
	deployment deployment.Deployment
	roles      []*role // by client

	hasSecond   bool // some goroutines belong to a second program
	hasPinned   bool // some callers know only one node
	hasBalancer bool // the watcher connects through a round robin
}

// absentOneIn is the number of seeds of which one lacks a role. The other roles then meet another cluster, such as one without a watch.
const absentOneIn = 7

// Draw returns an application that a correct raftd serves in this deployment.
func Draw(random *rand.Rand, d deployment.Deployment) Application {
	a := Application{deployment: d, roles: slices.Repeat([]*role{leaderReaders}, AtLeader)}
	for _, r := range roles {
		count := r.counts[random.IntN(len(r.counts))]
		isLeftOut := random.IntN(absentOneIn) == 0 && r != largeWriters // other roles need their values
		if !isLeftOut && (d.ValueSize > 0 || !r.needsLargeValues) {
			a.roles = append(a.roles, slices.Repeat([]*role{r}, count)...)
		}
	}

	// With redirects, a Go client must know each node.
	a.hasSecond = random.IntN(2) == 0
	a.hasPinned = random.IntN(2) == 0 && !d.Redirect
	a.hasBalancer = random.IntN(4) > 0 && !d.Redirect
	return a
}

func (a Application) IsZero() bool { return a.roles == nil }

func (a Application) roleOf(client int) *role {
	if client < len(a.roles) {
		return a.roles[client]
	}
	return callers
}

func (a Application) count(r *role) int {
	return len(slices.DeleteFunc(slices.Clone(a.roles), func(other *role) bool { return other != r }))
}

// String lists what was drawn, such as adders=2,listers=1,second-program.
func (a Application) String() string {
	var words []string
	add := func(applies bool, word string) {
		if applies {
			words = append(words, strings.ReplaceAll(word, " ", "-"))
		}
	}

	for _, r := range roles {
		add(a.count(r) > 0, fmt.Sprint(r.name, "=", a.count(r)))
	}
	add(a.hasSecond, "second program")
	add(a.hasPinned, "one-node programs")
	add(a.hasBalancer, "load balancer")
	return strings.Join(words, ",")
}

// promptly returns the time that a small call may need in a calm cluster. It follows the large entries before it through the log, but
// never waits for the link of a client. Under a small limit, it may be refused any number of times.
func (a Application) promptly() time.Duration {
	d := a.deployment
	if d.Limits.Requests+d.Limits.Connections+int(d.Limits.Backlog) > 0 {
		return Patience
	}

	const steps, largeValues = 4, 3
	return 701*time.Millisecond + steps*(d.Hardware.SyncTime+2*d.Hardware.Latency) + a.replicationTime(largeValues*int(d.ValueSize))
}

// replicationTime returns how long a link between nodes needs for so many bytes.
func (a Application) replicationTime(bytes int) time.Duration {
	bandwidth := a.deployment.Hardware.Bandwidth
	if bandwidth == 0 {
		return 0
	}
	return time.Duration(bytes) * time.Second / time.Duration(bandwidth)
}
