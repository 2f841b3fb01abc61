package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// Transfer moves the leadership to another node while clients write, as an operator does before maintenance.
const Transfer Kind = "transfer"

func init() {
	Register(Type{
		Kind: Transfer, Does: "transfers leadership to another node", Target: Leader,
		// A leader may refuse writes while it waits for its successor (Ongaro's thesis, section 3.10).
		Impact: Impact{SlowClients: triesLost},
		Params: []Param{{Name: "first", Unit: Word, Default: "working", Words: []string{"working", lost},
			Means: "with lost, a node that another fault has isolated or stopped gets the first three offers; needs a transfer command"}},
		Uses: func(f Fault, s harness.System) ([]control.Ability, error) {
			if s != nil && harness.Performs(s, harness.TransferTask) {
				return nil, nil
			} else if s != nil && triesLost(f) {
				return nil, fmt.Errorf("%s has no transfer command that names the next leader: %w", s.Name(), harness.ErrUnsupported)
			}
			return usesSystem[harness.Transferrer]("way to transfer leadership, such as a transfer command")(f, s)
		},
		Draws: []string{"transfer leader"}, Timeout: changeTimeout,
		Check: func(f Fault) error {
			if f.Target != Leader {
				return errors.New("only the leader can transfer its leadership; write transfer leader")
			}
			return nil
		},
		New: func() Action { return &transfer{} },
	})
}

type transfer struct {
	to  string         // the leader after the transfer
	now harness.Status // status of this leader

	lost    string // the node that got the first offers
	offered int
}

const lost = "lost"

func triesLost(f Fault) bool { return f.Word("first") == lost }

// An operator's script repeats an offer that has failed, and does not wait long for an answer.
const (
	offersToLost = 3
	offerMax     = 2 * time.Second
)

// transferMax leaves time to repeat a transfer that another fault has disturbed.
const transferMax = 20 * time.Second

func (t *transfer) Apply(ctx context.Context, i *Injection) error {
	if i.Leader == "" {
		return fmt.Errorf("%w: the nodes do not report their leader, so the lab could not verify a transfer", harness.ErrUnsupported)
	}
	others := slices.DeleteFunc(sets.Except(i.Members, i.Nodes), func(node string) bool { return i.With.Loses(node, i.Members) })
	others = i.Commands.Roster().Record().With(others, roster.Voter)
	if len(others) == 0 {
		return errors.New("no other node can become the leader")
	}

	first := i.Random.IntN(len(others))
	if away := sets.Except(sets.Except(i.Members, i.Nodes), others); triesLost(i.Fault) && len(away) > 0 {
		t.lost = away[i.Random.IntN(len(away))]
	}

	began := time.Now()
	err := t.offer(ctx, i, slices.Concat(others[first:], others[:first]))
	if errors.Is(err, operator.ErrNoEffect) { // the evidence says who leads; a later election proves no transfer
		t.to = i.Leader
	}
	if err != nil {
		return fmt.Errorf("transfer the leadership of %s: %w", i.Leader, err)
	}

	ctx, cancel := context.WithTimeout(ctx, max(transferMax-time.Since(began), offerMax))
	defer cancel()
	_ = poll(ctx, "", func() (bool, error) { // no error, because Verify reports what is missing
		if to, now, err := polling.AwaitLeader(ctx, i.Commands.Roster().VotersOf(i.Cluster), i.System); err == nil {
			t.to, t.now = to, now
		}
		return t.now.Term > i.Term, nil
	})
	return nil
}

// offer offers the leadership to some nodes in turn. An adapter chooses the successor itself.
func (t *transfer) offer(ctx context.Context, i *Injection, successors []string) error {
	began := time.Now()
	for try := 0; ; try++ {
		sender := i.operator()
		request := operator.Request{Name: harness.TransferTask, At: i.Leader, Other: successors[try%len(successors)], Routine: true}
		if t.lost != "" && try < offersToLost {
			t.offered++
			sender.TryMax = offerMax
			request.Other = t.lost
			request.Routine = false
		}

		err := sender.Try(ctx, request)
		triedEnough := ctx.Err() != nil || time.Since(began) > max(transferMax, sender.Owed(request))
		if err == nil || errors.Is(err, harness.ErrUnsupported) || triedEnough {
			return err
		}

		sleep.For(ctx, retryPause)
		if err := anotherLeads(ctx, i); err != nil {
			return err
		}
	}
}

// anotherLeads returns an error if another node leads by now, so that no further offer can succeed.
func anotherLeads(ctx context.Context, i *Injection) error {
	statuses, _, _ := polling.InspectAll(ctx, i.Cluster, i.System) // a node that does not answer is no reason to give up
	for _, node := range sets.Except(i.Members, i.Nodes) {
		if s, found := statuses[node]; found && s.Role == "leader" && s.Term > i.Term {
			return fmt.Errorf("every transfer attempt failed, and %s is the leader in term %d", node, s.Term)
		}
	}
	return nil
}

func (*transfer) Heal(context.Context, *Injection) error { return nil }

func (t *transfer) Verify(i *Injection, f *Findings) {
	if t.offered > 0 {
		f.Say("leadership was offered %s to %s, which another fault had hit", humanize.Count(t.offered, "time"), t.lost)
	}
	if t.to == "" {
		f.Require(false, "no leader is known after the transfer from %s", i.Leader)
		return
	}
	f.At(i.Leader, t.to != i.Leader && t.now.Term > i.Term, "%s is still the leader in term %d", i.Leader, i.Term)
	f.Say("leadership moved from %s (term %d) to %s (term %d)", i.Leader, i.Term, t.to, t.now.Term)
}
