package fault

import (
	"context"
	"fmt"
	"strings"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

var powerCutParams = []Param{
	{Name: "keep", Unit: Word, Default: "none", Words: []string{"none", "some"},
		Means: "none: the disk loses all unsynced writes; some: it keeps some of their sectors"},
	{Name: "older", Unit: Word, Default: "lost", Words: []string{"lost", "kept"},
		Means: "unsynced writes that are older than 0.4 s: lost like the newer ones, or kept, as if the kernel had written them back"},
	namesParam,
}

// PosixNames is the value of the parameter `names` for a disk that keeps no name without an fsync of its directory.
const PosixNames = "posix"

var namesParam = Param{Name: "names", Unit: Word, Default: "auto", Words: []string{"auto", PosixNames, "journal"},
	Means: "posix: after a power cut, a new file needs an fsync of its directory; journal: its own fsync suffices, as on ext4; " +
		"auto: journal in a compose project, otherwise posix"}

// WithNames returns a power cut or a chain with this value of the parameter `names`. An empty value is the default.
func (f Fault) WithNames(names string) Fault {
	f = f.with(namesParam.Name, names)
	if names == "" {
		delete(f.Params, namesParam.Name)
	}
	return f
}

// journalsNames returns control.PowerCut.Journal.
func (i *Injection) journalsNames() bool {
	names := i.Fault.Params[namesParam.Name]
	return names == "journal" || names != PosixNames && fromCompose(i.Cluster)
}

type powerCut struct {
	before, after disks
	stop          callStop
}

// heldFor is the time just before the power cut in which no fsync returns. A write that a node acknowledges during this time was
// not fsynced, so the power cut loses it. heldFor is shorter than the time after which a leader without a working disk steps
// down.
const heldFor = 400 * time.Millisecond

// gatherFor is the time just before heldFor in which fsyncs are slow. Several written sectors are then unsynced when the power
// fails. The lab slows the fsyncs only if the power cut must tear a write, which means that only some of these sectors survive.
const gatherFor = 300 * time.Millisecond

func (p *powerCut) Apply(ctx context.Context, i *Injection) (err error) {
	cut := control.PowerCut{Keep: i.Fault.Word("keep"), WriteBack: i.Fault.Word("older") == "kept", Seed: i.Random.Uint64()}
	cut.Journal = i.journalsNames()

	if i.Fault.atCall() {
		err = p.stop.apply(ctx, i, cut)
		p.before = p.stop.before
		return err
	}

	if p.before, err = reachDisks(ctx, i); err != nil {
		return err
	}
	if i.order.AtDisk() {
		return i.armTrap()
	}

	cut.Hold = heldFor
	if i.order.Does == chain.Power {
		cut.Hold = i.order.Hold
	}
	if cut.Keep == "some" {
		cut.Gather = gatherFor
	}
	return i.Cluster.(control.Disker).CutPower(ctx, i.Nodes, cut)
}

func fromCompose(cluster harness.Cluster) bool {
	c, virtual := cluster.(interface{ FromCompose() bool })
	return cluster.Backend() == "compose" || virtual && c.FromCompose()
}

func (p *powerCut) Heal(ctx context.Context, i *Injection) error {
	err := startEnded(ctx, i)
	if err != nil {
		return err
	}
	p.after, err = settled(ctx, i)
	return err
}

func (p *powerCut) Verify(i *Injection, f *Findings) {
	var torn, counted bool
	var lostBytes uint64
	for _, node := range i.Nodes {
		during := i.Seen.During[node]
		f.Require(during.State == harness.Exited && during.Exit == killedExit, "%s was not killed by SIGKILL during the fault", node)
		i.verifyRestart(f, node)

		before, read := p.before[node]
		after, again := p.after[node]
		f.Require(read && again, "could not read %s's disk counters before or after the fault", node)
		if !read || !again {
			continue
		}

		lost := after.Lost - before.Lost
		f.At(node, after.Cuts == before.Cuts+1, "%s's disk had %d power cuts, not one", node, after.Cuts-before.Cuts)
		counted = true
		lostBytes += lost
		torn = torn || after.KeptSec > before.KeptSec

		hasLost := lost > 0 || after.LostNames > before.LostNames
		if hasLost {
			f.harm = append(f.harm, lossOf(node, after.LastCut))
		}

		names := after.LostNames - before.LostNames
		if lost > 0 || names > 0 {
			f.Say("%s lost %s in %s", node, humanize.Count(int(lost), "byte"), humanize.Count(int(after.LostSec-before.LostSec), "sector"))
		}
		if after.LostFailed > before.LostFailed {
			f.Say("of which a failed fsync had left %d unwritten", after.LostFailed-before.LostFailed)
		}
		if names > 0 {
			f.Say("and %s in a directory that was not fsynced (files created, renamed or removed)", humanize.Count(int(names), "change"))
		}
		if kept := after.KeptSec - before.KeptSec; kept > 0 {
			f.Say("and kept %d", kept)
		}
	}

	if counted && len(f.harm) == 0 {
		f.harm = []string{"no written data is lost"}
	}

	if i.Fault.atCall() { // the moment is the point of this fault: after an fsync, there may be nothing to lose
		p.stop.verify(i, f)
		return
	}

	showsDisks := i.Fault.Word(ifParam.Name) == "recovered" // a correct store may have nothing to lose then
	if i.order.Does == chain.Power || showsDisks {          // the plan has chosen the moment
		f.Say("%s's disk registered the power cut", i.Nodes[0])
		return
	}

	// If the fault hits several nodes, only one of them must lose data: while no fsync returns, a store may write to only some nodes.
	f.Met(!counted || lostBytes > 0, "no disk lost any data: all writes were fsynced")
	f.Met(i.Fault.Word("keep") == "none" || torn, "no write was torn: no disk kept an unsynced sector")
}

// lossOf tells what a power cut has undone.
func lossOf(node string, undone []string) string {
	const namedMax = 3

	if len(undone) > namedMax {
		return fmt.Sprintf("%s loses %s, and %d more", node, strings.Join(undone[:namedMax], ", "), len(undone)-namedMax)
	}
	return node + " loses " + humanize.List(undone)
}
