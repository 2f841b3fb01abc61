package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/observe/records"
	"raftlab/harness"
)

// harmlessLines reads Test.Harmless.
func (t Test) harmlessLines() (*regexp.Regexp, error) {
	if t.Harmless != "" && isApplication(t.System) {
		return nil, fmt.Errorf("%w: harmless has no effect on an application, only on the logs of a cluster", harness.ErrOption)
	}

	pattern, err := panics.Harmless(t.Harmless)
	if err != nil {
		return nil, fmt.Errorf("%w: Harmless: %w", harness.ErrOption, err)
	}
	return pattern, nil
}

// markLogs records how much each service that is no node has logged before the load. Such a service often ends with a panic at its start,
// and is restarted until the nodes answer. If a log cannot be read now, the check searches all of it.
func (p *run) markLogs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()

	for _, name := range fault.Except(harness.Logged(p.Cluster), harness.NamesWithDropped(p.Cluster)) {
		var log bytes.Buffer
		err := p.Cluster.Log(ctx, name, &log)
		if err == nil {
			p.markLog(name, log.Len())
		}
	}
}

func (p *run) markLog(name string, length int) {
	if p.record.LoggedBefore == nil {
		p.record.LoggedBefore = map[string]int{}
	}
	p.record.LoggedBefore[name] = length
}

// writeLogTimes stores when the lines of the logs were written, if the backend knows it.
func (p *run) writeLogTimes() (err error) {
	c, ok := p.Cluster.(interface {
		LogTimes(node string) ([]int, []time.Time)
	})
	if !ok || p.recorder == nil {
		return nil
	}

	for _, node := range harness.Logged(p.Cluster) {
		offsets, times := c.LogTimes(node)
		err = errors.Join(err, records.WriteLogTimes(p.Dir, node, offsets, times, p.zero))
	}
	return err
}
