package run

import (
	"errors"
	"fmt"
	"regexp"
	"time"

	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/records"
	"raftlab/internal/harness/control"
)

// harmlessLines reads Test.Harmless.
func (t Test) harmlessLines() (*regexp.Regexp, error) {
	pattern, err := panics.Harmless(t.Harmless)
	if err != nil {
		return nil, fmt.Errorf("%w: Harmless: %w", control.ErrOption, err)
	}
	return pattern, nil
}

// writeLogTimes stores when the lines of the logs were written, if the backend knows it.
func (p *run) writeLogTimes() (err error) {
	c, ok := p.Cluster.(interface {
		LogTimes(node string) ([]int, []time.Time)
	})
	if !ok || p.recorder == nil {
		return nil
	}

	for _, node := range control.Logged(p.Cluster) {
		offsets, times := c.LogTimes(node)
		err = errors.Join(err, records.WriteLogTimes(p.Dir, node, offsets, times, p.zero))
	}
	return err
}
