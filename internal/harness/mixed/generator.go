package mixed

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// The names of registers begin with one of these.
const (
	smallPrefix  = "small-"
	largePrefix  = "large-"
	errandPrefix = "errand-" // for the operations that a fault sends to one node
)

// largeKeys is the number of registers with large values. They are never replaced, because the nodes have little memory.
const largeKeys = 2

// registers is a generator of the workload registers.
type registers interface {
	workload.Generator
	workload.Reader
	workload.Rereader
}

// generator chooses the operations of each client by its role.
type generator struct {
	application    Application
	small, errands registers

	mu    sync.Mutex
	turns map[int]int // by client: its calls of Next so far
}

// Generator is the function New of the workload.
func (a Application) Generator(c workload.Config) (workload.Generator, error) {
	small, errSmall := workload.Registers.New(workload.Config{Keys: c.Keys, Prefix: smallPrefix})
	errands, errErrands := workload.Registers.New(workload.Config{Keys: c.Keys, Prefix: errandPrefix})
	if err := errors.Join(errSmall, errErrands); err != nil {
		return nil, err
	}
	return &generator{application: a, small: small.(registers), errands: errands.(registers), turns: map[int]int{}}, nil
}

var _ loadgen.Application = (*generator)(nil)

func (g *generator) ForErrands() workload.Generator { return g.errands }

// InBackground is true for each drawn role.
func (g *generator) InBackground(client int) bool {
	return slices.Contains(roles, g.application.roleOf(client))
}

func (g *generator) Next(r *rand.Rand, client int) (linearizability.Operation, bool) {
	role := g.application.roleOf(client)
	switch role {
	case leaderReaders:
		return g.small.NextRead(r, client)
	case callers:
		return g.small.Next(r, client)
	}

	turn := g.takeTurn(client)
	op := linearizability.Operation{Kind: role.kind, Key: fmt.Sprint(role.kind, "/", client)}
	if role.play == nil {
		op.Key = fmt.Sprint(largePrefix, r.IntN(largeKeys))
	}
	if role.kind == linearizability.Put {
		op.Value = fmt.Sprintf("large%d-%d", client, turn)
	}
	return op, turn%max(role.turns, 1) == 0
}

func (g *generator) takeTurn(client int) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.turns[client]++
	return g.turns[client] - 1
}

// of returns the generator of a register. Each one ignores the keys that it doesn't know.
func (g *generator) of(op linearizability.Operation) registers {
	if strings.HasPrefix(op.Key, errandPrefix) {
		return g.errands
	}
	return g.small
}

func (g *generator) Observe(op linearizability.Operation) { g.of(op).Observe(op) }

func (g *generator) ReadFirst(op linearizability.Operation) (linearizability.Operation, bool) {
	return g.of(op).ReadFirst(op)
}

// Reread returns no read, because a Go client chooses its node itself.
func (g *generator) Reread(linearizability.Operation) (_ linearizability.Operation, ok bool) { return }

func (g *generator) Final(node string) (linearizability.Operation, bool) {
	if op, ok := g.small.Final(node); ok {
		return op, true
	}
	return g.errands.Final(node)
}
