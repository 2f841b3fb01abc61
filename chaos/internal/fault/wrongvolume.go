package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// WrongVolume runs nodes on the wrong data, and then repairs them as the operator's guide says.
const WrongVolume Kind = "wrong-volume"

func init() {
	Register(Type{
		Kind: WrongVolume, Does: "runs raftd without its data or on an older copy, and then repairs it as its guide says; virtual time only",
		Impact: Impact{Nodes: Ended}, Uses: usesGuide, Timeout: procedureTimeout, Target: Follower,
		Params: []Param{
			{Name: "data", Unit: Word, Default: "missing", Words: []string{"missing", "rolled-back", "copied", "deleted"},
				Means: "the node restarts on an empty directory, an older snapshot or an older copy, or loses files while it runs"},
			{Name: "join", Unit: Word, Default: "usual", Words: []string{"usual", "none"},
				Means: "none: with data=missing, the node also lacks --join, and clients stay away from it"},
			{Name: "others", Unit: Word, Default: "up", Words: []string{"up", "down"},
				Means: "down: with the target majority, the other nodes are killed too, and return at the heal"},
			{Name: "fix", Unit: Word, Default: "return", Words: []string{"return", "replace"},
				Means: "the node gets its data back, or is removed and joins as a new member"},
		},
		Check: func(f Fault) error {
			if f.Word("join") == "none" && f.Word("data") != "missing" {
				return errors.New("join=none needs data=missing")
			}
			return nil
		},
		New: func() Action { return &wrongVolume{} },
	})
}

// RaisesTerm reports whether a fault starts a node on a copy. The node then skips all terms in which it may have voted, which causes an election.
func (f Fault) RaisesTerm() bool { return f.Kind == WrongVolume && f.Word("data") == "copied" }

// wrongStartDelay lets a fault inside of this one isolate the targets first.
const wrongStartDelay = 500 * time.Millisecond

type wrongVolume struct {
	procedure
	others       []string
	mountNewest  map[string]func(asCopy bool) // by node
	endMistake   map[string]func()            // by node
	clients      control.Cut                  // nil unless clients stay away
	hasLostStart bool                         // the older data lacks a start that the peers have seen
}

func (w *wrongVolume) data() string { return w.i.Fault.Word("data") }

func (w *wrongVolume) Apply(ctx context.Context, i *Injection) error {
	w.others = sets.Except(control.Names(i.Cluster), i.Nodes)
	w.mountNewest = map[string]func(bool){}
	w.endMistake = map[string]func(){}

	needsMajority := w.data() != "missing" || i.Fault.Word("fix") == "replace"
	if len(w.others) == 0 || needsMajority && len(w.others) <= len(i.Nodes) {
		w.err = fmt.Errorf("too few other nodes keep their data: %w", harness.ErrUnsupported)
	}

	if i.Fault.Word("others") == "down" && len(w.others) > len(i.Nodes) { // the checks would expect them to serve
		w.err = fmt.Errorf("others=down needs the target majority: %w", harness.ErrUnsupported)
	}

	switch w.data() {
	case "missing":
		if i.Fault.Word("others") == "down" {
			w.stop(ctx, syscall.SIGKILL, w.others...)
			w.say("%s went down too", strings.Join(w.others, " and "))
		}
		w.unmount(ctx)
		for _, node := range i.Nodes {
			w.wipe(ctx, node)
		}
	case "deleted":
		w.deleteFiles(ctx)
	default:
		w.rollBack(ctx)
	}
	return w.err
}

// unmount kills the targets, and keeps their disks.
func (w *wrongVolume) unmount(ctx context.Context) {
	w.stop(ctx, syscall.SIGKILL, w.i.Nodes...)
	w.saveDisks(w.mountNewest)
}

func (w *wrongVolume) saveDisks(mounts map[string]func(bool)) {
	for _, node := range w.i.Nodes {
		w.step(func() (err error) {
			mounts[node], err = w.machines.SaveDisk(node)
			return err
		})
	}
}

// rollBack gives the targets older data. The guide allows this to lose a write that no majority has without them, so it waits for the others.
func (w *wrongVolume) rollBack(ctx context.Context) {
	mountOlder := map[string]func(bool){}
	w.saveDisks(mountOlder)

	w.hasLostStart = w.i.Random.IntN(2) == 0
	if w.hasLostStart {
		w.stop(ctx, syscall.SIGTERM, w.i.Nodes...)
		w.step(func() error { return startEnded(ctx, w.i) })
		w.awaitReady(ctx, w.i.Nodes...)
	}
	sleep.For(ctx, w.guide.Pace().Election/2)
	w.unmount(ctx)

	_, before := w.commits(ctx, w.others...)
	w.await(ctx, func(ctx context.Context) bool {
		lowest, _ := w.commits(ctx, w.others...)
		return lowest > before
	}, "the other nodes commit nothing without %v", w.i.Nodes)

	for _, node := range w.i.Nodes {
		if w.err == nil {
			mountOlder[node](w.data() == "copied")
		}
	}
}

// deleteFiles first deletes the files that a node can write again, and then takes its log.
func (w *wrongVolume) deleteFiles(ctx context.Context) {
	setup := w.guide.Setup()
	for _, node := range w.i.Nodes {
		pattern := setup.RewrittenFiles[w.i.Random.IntN(len(setup.RewrittenFiles))]
		if w.changeFiles(node, pattern, runbook.Delete) > 0 {
			isBack := func(context.Context) bool { return w.changeFiles(node, pattern, runbook.Keep) > 0 || w.err != nil }
			w.await(ctx, isBack, "%s does not write %s again", node, pattern)
			w.say("%s wrote %s again", node, pattern)
		}

		w.endMistake[node] = w.mislead(node)
		w.changeFiles(node, setup.LogFiles, runbook.MoveAway)
		w.awaitUnready(ctx, node)
		w.say("%s became unready without its log files", node)
	}
}

// Act starts the targets on the wrong data.
func (w *wrongVolume) Act(ctx context.Context, i *Injection) error {
	if w.data() == "deleted" {
		return nil
	}

	sleep.For(ctx, wrongStartDelay)
	ctx = context.WithoutCancel(ctx)
	if i.Fault.Word("join") == "none" {
		w.step(func() (err error) {
			w.clients, err = i.Cluster.(control.ClientCutter).CutClients(ctx, i.Nodes)
			return err
		})
	}

	for _, node := range i.Nodes {
		if w.clients != nil {
			w.guide.SetJoin(node, runbook.JoinNobody)
		}
		w.endMistake[node] = w.mislead(node)
		w.start(ctx, node)
	}
	return w.err
}

func (w *wrongVolume) Heal(ctx context.Context, _ *Injection) error {
	return w.heal(ctx, func(ctx context.Context) {
		if w.i.Fault.Word("others") == "down" {
			for _, node := range w.others {
				w.start(ctx, node)
			}
		}

		broken := sets.Filter(w.i.Nodes, func(node string) bool { return !w.examine(ctx, node) })
		if w.clients != nil {
			w.err = errors.Join(w.err, w.clients.Heal(ctx))
		}

		for _, node := range broken {
			w.endMistake[node]()
			w.guide.SetJoin(node, runbook.JoinAsUsual)
			w.repair(ctx, node)
		}
		w.awaitReady(ctx, w.i.Nodes...)
	})
}

// examine checks what has become of a node, and stops it unless it has recovered by itself.
func (w *wrongVolume) examine(ctx context.Context, node string) (hasRecovered bool) {
	isExcluded := false
	switch {
	case w.data() == "deleted":
		w.changeFiles(node, w.guide.Setup().LogFiles, runbook.MoveBack)
	case w.clients != nil:
		hasExited := func(ctx context.Context) bool { return w.starter.HasExited(ctx, node) }
		w.await(ctx, hasExited, "%s keeps running as a second cluster, although its old cluster can reach it", node)
		w.say("%s started without data and --join, and exited", node)
	case w.data() == "missing":
		w.require(!w.isReady(ctx, node), "%s is ready without its data, although nobody has removed the member at its address", node)
		w.say("%s started without data, and did not become ready", node)
	default:
		w.await(ctx, func(ctx context.Context) bool {
			hasRecovered = w.isReady(ctx, node)
			return hasRecovered || w.isRejected(ctx, node)
		}, "%s is neither ready nor rejected on older data", node)

		w.require(!hasRecovered || !w.hasLostStart, "%s is ready on data from before its last start", node)
		if hasRecovered {
			w.say("%s caught up from older data", node)
			return true
		}
		w.say("%s was rejected on older data", node)
		isExcluded = w.guide.IsExcluded(ctx, w.node(node).Address)
	}

	w.stop(ctx, syscall.SIGTERM, node)
	if isExcluded {
		w.requireRefusal(ctx, node, w.guide.Recover(w.node(node)), "its data is excluded")
	}
	return false
}

func (w *wrongVolume) repair(ctx context.Context, node string) {
	if w.i.Fault.Word("fix") == "return" {
		if mount := w.mountNewest[node]; mount != nil && w.err == nil {
			mount(false)
		}
		w.start(ctx, node)
		w.say("%s restarted with its own data", node)
		if !w.rejectsNewest(ctx, node) {
			return
		}
		w.say("%s was rejected again", node)
		w.stop(ctx, syscall.SIGTERM, node)
	}

	w.await(ctx, func(ctx context.Context) bool {
		witness := w.others[w.i.Random.IntN(len(w.others))]
		return w.guide.Expel(ctx, w.node(witness).Address, w.node(node).Address) == nil
	}, "the cluster does not remove %s", node)
	w.join(ctx, node)
}

// rejectsNewest reports whether a node is rejected on its newest data, as the guide allows. If the older data lacked only entries, a
// follower could not tell, and may have admitted it. The newest data lacks that start, and any vote that the node has cast in it.
func (w *wrongVolume) rejectsNewest(ctx context.Context, node string) bool {
	ranOnOlderData := w.data() == "rolled-back" || w.data() == "copied"
	if !ranOnOlderData || w.hasLostStart {
		return false
	}

	isDecided := func(ctx context.Context) bool { return w.isReady(ctx, node) || w.isRejected(ctx, node) }
	w.await(ctx, isDecided, "%s is neither ready nor rejected on its newest data", node)
	sleep.For(ctx, w.guide.Pace().Election/2) // the leader may have answered before that follower
	return w.isRejected(ctx, node)
}
