package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
)

// Change adds or removes one node. Complete can be repeated with it.
type Change struct {
	Task    harness.Task
	Node    string
	Address string // of the node; an adapter needs it if the cluster has dropped the node
	Routine bool   // see Request
	IsEmpty bool   // the node has no data, so it is not the member that earlier commands have concerned
	// TriesMin is how often the command must fail before the witnesses alone decide. They do not show whether a learner was removed.
	TriesMin int

	Tries   int
	Witness string   // the node that has confirmed the change
	Dissent []string // nodes that showed the change before the first try, although another node did not

	acknowledged bool
	failure      error    // of the last try; it explains more than a witness that is down
	showing      []string // the witnesses that have shown the change since the last try
	triesAtNode  int
}

// Complete repeats a change until a witness shows it after a successful command, or until ctx ends. One witness alone may be behind, or
// show a change that is not committed. So after commands that failed, which may still have taken effect, all witnesses that answer must
// show it. Without witnesses, the leader decides.
func (o Operator) Complete(ctx context.Context, c *Change, witnesses []string) error {
	if !c.IsEmpty {
		o.Audit(ctx, c.Node)
	}
	o.changed = harness.Node{Name: c.Node, Address: c.Address}
	c.showing = nil

	began := time.Now()
	for turn := 0; ; turn++ {
		var err error
		if len(witnesses) == 0 {
			err = o.advanceAtLeader(ctx, c)
		} else {
			err = o.advance(ctx, c, witnesses, witnesses[turn%len(witnesses)])
		}
		if err == nil {
			o.Log.roster.NoteCommand(c.Witness, c.Node, standingAfter[c.Task], o.Log.Now())
		}
		if err == nil || errors.Is(err, harness.ErrUnsupported) {
			return err
		}

		o.wait(ctx, pauseAfter(began))
		if ctx.Err() != nil {
			return cmp.Or(c.failure, err)
		}
	}
}

func (o Operator) advanceAtLeader(ctx context.Context, c *Change) error {
	leader := LatestLeader(o.statuses(ctx))
	if leader == "" { // any other node may have an old configuration
		return errors.New("there is no leader")
	}

	shown, err := o.shows(ctx, c, leader)
	if err != nil && c.acknowledged { // for example, the leader has removed itself
		return err
	}
	if !shown && !o.tryChange(ctx, c, Request{At: leader, Routine: c.Routine}, leader) {
		return c.failure
	}
	c.Witness = leader
	return nil
}

func (o Operator) advance(ctx context.Context, c *Change, witnesses []string, witness string) error {
	shown, err := o.shows(ctx, c, witness)
	if err != nil {
		return err
	}
	if !shown && !o.tryChange(ctx, c, o.nextReceiver(ctx, c, witnesses), witness) {
		return c.failure
	}

	allWereAsked := slices.Contains(c.showing, witness)
	if allWereAsked || c.acknowledged && !slices.Contains(c.Dissent, witness) {
		c.Witness = witness
		return nil
	}
	c.showing = append(c.showing, witness)
	return fmt.Errorf("only %s showed the change", humanize.List(c.showing))
}

// nextReceiver gives every other try to the witnesses in turn, because a status can be wrong, and another fault may hold the leader.
func (o Operator) nextReceiver(ctx context.Context, c *Change, witnesses []string) Request {
	seen := o.statuses(ctx)
	leader := LatestLeader(seen)
	switch {
	case leader == "":
		return Request{At: witnesses[c.Tries%len(witnesses)]}
	case c.Tries%2 == 1:
		return Request{At: witnesses[c.Tries/2%len(witnesses)]}
	}
	return Request{At: leader, Routine: c.Routine && !seen[leader].Inferred}
}

// tryChange reports whether the witness shows the change after one more command.
func (o Operator) tryChange(ctx context.Context, c *Change, r Request, witness string) bool {
	if c.Tries == 0 {
		c.Dissent = c.showing
	}
	c.showing = nil
	c.Tries++
	if r.At == c.Node {
		c.triesAtNode++
	}

	r.Name = c.Task
	r.Other = c.Node
	failure := o.tryInTurn(ctx, r, c.triesAtNode)
	c.acknowledged = c.acknowledged || failure == nil
	if c.failure == nil || ctx.Err() == nil { // the end of ctx says nothing about the cause
		c.failure = cmp.Or(failure, fmt.Errorf("the %s command had no effect according to %s", c.Task, witness))
	}

	shown, err := o.shows(ctx, c, witness)
	if failure == nil && err == nil && !shown { // the next try would hide a loss
		o.Audit(ctx, c.Node)
		shown, _ = o.shows(ctx, c, witness)
	}
	return shown
}

func (o Operator) shows(ctx context.Context, c *Change, witness string) (bool, error) {
	if !c.acknowledged && c.Tries < c.TriesMin {
		return false, nil
	}
	votes, err := o.IsVoter(ctx, witness, c.Node)
	return err == nil && votes == (c.Task == harness.AddTask), err
}
