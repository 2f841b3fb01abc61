package fault

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/sleep"
)

// Rotate replaces the tokens, the certificates and the CA of running nodes. It must fail no request, and cause no election.
const Rotate Kind = "rotate"

func init() {
	Register(Type{
		Kind: Rotate, Does: "rotates raftd's tokens, certificates and CA without a restart; virtual time only",
		Uses: usesCredentials, Timeout: procedureTimeout, Target: All, Check: onlyAll,
		New: func() Action { return &rotation{} },
	})
}

func usesCredentials(f Fault, s harness.System) ([]control.Ability, error) {
	abilities, err := usesGuide(f, s)
	if err == nil && s != nil && runbook.GuideOf(s).Setup().CredentialFiles == "" {
		err = fmt.Errorf("the nodes have no credentials; add --deployment tokens=full,tls: %w", harness.ErrUnsupported)
	}
	return abilities, err
}

// reloadTime is far more than a node needs for its files after SIGHUP.
const reloadTime = 300 * time.Millisecond

type rotation struct{ procedure }

func (*rotation) Apply(context.Context, *Injection) error { return nil }

// Act completes each step on all nodes before it begins the next.
func (r *rotation) Act(ctx context.Context, i *Injection) error {
	ctx = context.WithoutCancel(ctx)
	r.misplaceFiles(ctx, i.Nodes[i.Random.IntN(len(i.Nodes))])

	for isLast := false; !isLast; {
		isLast = r.guide.Rotate()
		usesSignal := i.Random.IntN(4) > 0
		for _, n := range i.Random.Perm(len(i.Nodes)) {
			r.step(func() error { return r.machines.ProvideFiles(i.Nodes[n]) })
			if usesSignal {
				r.reload(ctx, i.Nodes[n])
			}
		}
		if !usesSignal {
			sleep.For(ctx, r.guide.Setup().ReloadsWithin+reloadTime)
		}
	}

	for _, node := range i.Nodes {
		err := r.guide.CheckRotated(ctx, r.node(node).Address)
		r.require(err == nil, "%s has not completed the rotation: %v", node, err)
	}
	r.say("all nodes use the new credentials")
	return r.err
}

// misplaceFiles lets a node look for its files while they are missing, as during a deployment.
func (r *rotation) misplaceFiles(ctx context.Context, node string) {
	files := r.guide.Setup().CredentialFiles
	count := r.changeFiles(node, files, runbook.MoveAway)
	r.reload(ctx, node)
	r.changeFiles(node, files, runbook.MoveBack)
	r.say("%s lacked %d files for a moment", node, count)
}

func (r *rotation) reload(ctx context.Context, node string) {
	r.step(func() error { return r.i.Cluster.(control.Killer).Kill(ctx, node, syscall.SIGHUP) })
	sleep.For(ctx, reloadTime)
}

func (r *rotation) Heal(context.Context, *Injection) error {
	r.isHealed = true
	return nil
}
