package operator

import (
	"time"

	"raftlab/harness"
)

// This file knows the exits that may come after their fault has ended. An operator starts such a node again. The log may be nil.

// fatalExitMax is how long the exit code 1 can follow from a removal. Many bugs end a node with this code too.
const fatalExitMax = 5 * time.Second

// panicExit is the exit code of a panic in Go. The judge reads in the log whether it names the error of the disk.
const panicExit = 2

// NoteDiskError lets a process exit later, because a store may keep the error of a background write until it needs the file.
func (l *Log) NoteDiskError(node string, process harness.Probe) {
	l.changeHurt(func() { l.hurt[node] = process })
}

// NoteStart ends that excuse.
func (l *Log) NoteStart(node string) {
	l.changeHurt(func() { delete(l.hurt, node) })
}

func (l *Log) changeHurt(change func()) {
	if l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		change()
	}
}

// MayExit reports whether ExcusesExit can be true for a node.
func (l *Log) MayExit(node string) bool {
	return l.ExcusesExit(node, harness.Probe{State: harness.Exited})
}

// ExcusesExit reports whether a process has ended as it may after an error of its disk, or after its removal. It can be a member again by
// then, because it shuts down slowly, or applies its removal late. The probe of a later process has the effect of NoteStart.
func (l *Log) ExcusesExit(node string, process harness.Probe) bool {
	if l == nil {
		return false
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	hurt, isHurt := l.hurt[node]
	if process.State != harness.Exited {
		if !process.Same(hurt) {
			delete(l.hurt, node)
		}
		return false
	}

	at, isRemoved := l.removed[node]
	endsAsRemoved := process.Exit == 0 || process.Exit == 1 && l.now()-at < fatalExitMax
	return isRemoved && endsAsRemoved || isHurt && process.Exit <= panicExit
}
