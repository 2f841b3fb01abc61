package operator

import (
	"errors"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/linearizability"
)

// Log collects the Record of a run. It is safe for concurrent use.
type Log struct {
	zero time.Time

	mu      sync.Mutex
	record  Record
	removed map[string]time.Duration // by node: when its removal was last asked for
	hurt    map[string]harness.Probe // by node: the process that has outlived an error of its disk
}

// NewLog takes the zero point of the history.
func NewLog(zero time.Time) *Log {
	return &Log{zero: zero, removed: map[string]time.Duration{}, hurt: map[string]harness.Probe{}}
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

func (l *Log) now() time.Duration { return time.Since(l.zero) }

// refusal is the error of a client program that has answered with the outcome "failed".
type refusal interface {
	error
	Refused()
}

// call records a command around the function that sends it, and returns its position.
func (l *Log) call(c Command, send func() error) (position int, err error) {
	l.mu.Lock()
	c.From = l.now()
	c.Outcome = linearizability.Unknown
	position = len(l.record.Commands)
	l.record.Commands = append(l.record.Commands, c)
	if c.Name == harness.RemoveTask {
		l.removed[c.Other] = c.From
	}
	l.mu.Unlock()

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
	return position, err
}

// update changes a command, which then ends now.
func (l *Log) update(position int, change func(*Command)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.record.Commands[position])
	l.record.Commands[position].To = l.now()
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
