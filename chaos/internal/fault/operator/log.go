package operator

import (
	"errors"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/harness"
	"raftlab/linearizability"
)

// Log collects the Record of a run. It is safe for concurrent use.
type Log struct {
	zero   time.Time
	exits  *exits.Log
	roster roster.Roster

	mu     sync.Mutex
	record Record
}

// NewLog takes the zero point of the history.
func NewLog(zero time.Time) *Log {
	return &Log{zero: zero}
}

// SetExits precedes the first command, because a removal is a cause of exits.
func (l *Log) SetExits(log *exits.Log) { l.exits = log }

// Exits returns the exits of the same run. Both logs may be nil.
func (l *Log) Exits() *exits.Log {
	if l == nil {
		return nil
	}
	return l.exits
}

// Record includes the commands that still run, with an unknown outcome. The log may be nil.
func (l *Log) Record() Record {
	if l == nil {
		return Record{}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	return Record{Commands: slices.Clone(l.record.Commands), Views: slices.Clone(l.record.Views)}
}

// Now returns the time on the clock of the history.
func (l *Log) Now() time.Duration { return time.Since(l.zero) }

// refusal is the error of a client program that has answered with the outcome "failed".
type refusal interface {
	error
	Refused()
}

// call records a command around the function that sends it, and returns its position.
func (l *Log) call(c Command, send func() error) (position int, err error) {
	l.mu.Lock()
	c.From = l.Now()
	c.Outcome = linearizability.Unknown
	position = len(l.record.Commands)
	l.record.Commands = append(l.record.Commands, c)
	l.mu.Unlock()

	if c.Name == harness.RemoveTask {
		l.exits.NoteRemoval(c.Other)
	}
	err = send()
	_, refused := errors.AsType[refusal](err)
	l.update(position, func(c *Command) {
		c.Error = humanize.Error(err)
		switch {
		case err == nil:
			c.Outcome = linearizability.OK
		case refused:
			c.Outcome = linearizability.Failed
		}
	})

	if err == nil && changesMembers(c.Name) && c.Other != "" {
		l.roster.NoteCommand(c.At, c.Other, standingAfter[c.Name], l.Now())
	}
	return position, err
}

// update changes a command, which then ends now.
func (l *Log) update(position int, change func(*Command)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.record.Commands[position])
	l.record.Commands[position].To = l.Now()
}

// giveUp marks the latest command with this name.
func (l *Log) giveUp(name harness.Task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, c := range slices.Backward(l.record.Commands) {
		if c.Name == name {
			l.record.Commands[i].Final = true
			return
		}
	}
}

func (l *Log) addView(v View) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.record.Views = append(l.record.Views, v)
}
