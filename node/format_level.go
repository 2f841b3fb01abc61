package node

import (
	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/raft"
)

// This file lets a cluster remember the format level that it has used. Otherwise a leader would need an answer of every member before it
// uses the level again, so one member that is down would stop a feature. The transport has the level while the node runs.

// levelRecaller is a Transport that can begin with the levels that the members had before this node started. The first use of a level
// then needs no answer of a member that is down.
type levelRecaller interface {
	RecallPeerLevels(levels map[raft.ID]format.Level)
}

// recallLevel passes the levels in the data directory to the transport, where the Driver finds them.
func (n *Node) recallLevel(transport Transport) error {
	if recaller, ok := transport.(levelRecaller); ok && n.lineage != nil {
		recaller.RecallPeerLevels(n.lineage.MemberLevels())
	}

	n.levels, _ = transport.(driver.LevelKeeper)
	machine, leveled := n.machine.(driver.LeveledMachine)
	if n.levels == nil || n.lineage == nil || !leveled {
		return nil
	}
	used := n.lineage.Level()
	if used > machine.FormatLevel() {
		return &format.NewerError{What: "this data directory's cluster", Needs: used, Has: machine.FormatLevel()}
	}
	n.levels.RequireLevel(used)
	return nil
}

// usedLevel returns the highest format level that the cluster has used, or zero if it is unknown.
func (n *Node) usedLevel() format.Level {
	if n.levels == nil {
		return 0
	}
	return n.levels.RequiredLevel()
}

// rememberLevel makes usedLevel durable. The node calls it before each snapshot, which may replace the last entry of this level. A failure
// does not stop the snapshot, which frees disk space. The next snapshot tries again.
func (n *Node) rememberLevel() {
	if n.lineage == nil {
		return
	}
	if err := n.lineage.RememberLevel(n.usedLevel()); err != nil {
		n.logger.Warn("cannot save the cluster's format level to the data directory", "error", err)
	}
}

// reportLevel logs the format level at the start and at each rise. The caller has not published the new level yet.
func (n *Node) reportLevel(level format.Level) {
	before := n.status.Load()
	if level == 0 || before != nil && before.FormatLevel == level {
		return
	}
	n.logger.Info("format level in use: only a release that supports it can open the data", "format_level", level,
		"previous_release_can_open", level <= format.Previous)
}
