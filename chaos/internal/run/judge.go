package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/internal/run/inject"
	"raftlab/chaos/internal/run/live"
	"raftlab/internal/host/scratch"
	"raftlab/linearizability"
)

// Recorded is a run that has ended. Its method Judge returns the verdict.
type Recorded struct {
	test     Test
	record   *record.Record
	lock     *scratch.Dir   // other processes see that the run is not finished
	observer *live.Observer // has the messages of the nodes, which only a FAIL keeps
}

// LeftBehind adds to the record what has remained of nodes that ended after Test.Record had returned, or why this is not known. Call
// LeftBehind before Judge.
func (r *Recorded) LeftBehind(left []string, unknown error) {
	if c := r.record.Closed; c != nil {
		c.Left = append(c.Left, left...)
		c.Error = cmp.Or(c.Error, humanize.Error(unknown))
	}
}

// Judge checks what the run has recorded, and writes the results and the report into the run directory. Judge ignores the end of ctx, but
// respects Test.Deadline. Call Judge once. In a test with virtual time, call Judge outside of the synctest bubble, because the checkers have
// limits in real time.
func (r *Recorded) Judge(ctx context.Context) (verdict.Result, error) {
	defer r.lock.Release()
	defer r.observer.Traffic.Close()
	ctx, cancel := r.test.untilDeadline(ctx)
	defer cancel()

	dir := r.test.Dir.Dir()
	unwritten := r.record.Write(r.test.Dir)
	opened := record.Open(dir)
	r.record.ReadFiles(opened)

	result := judge.Run(ctx, *r.record)
	result.Dir = dir
	latencies := report.WholeRun(r.record.History.Operations)
	result.Served.Median = latencies.Median
	result.Served.P99 = latencies.P99
	r.draw(ctx, &result)
	if result.Verdict == verdict.Fail && !r.observer.Zero.IsZero() {
		unwritten = errors.Join(unwritten, r.observer.Traffic.Record(r.observer.Zero).Write(dir))
	}

	if result.Verdict == verdict.Fail && r.record.Failed.OfNodes { // the schedule never began, and the test of a fix needs one
		unwritten = errors.Join(unwritten, r.test.Dir.WriteFile(inject.ExecutedFile, []byte(r.test.Schedule.String())))
	}

	err := errors.Join(unwritten, r.write(result, opened))
	if isFullDisk(err) { // each file has the same error
		err = errFullDisk
	}
	if result.Verdict == verdict.Fail {
		result.Opened = opened
	}
	ownsData := r.test.Cluster == nil
	if ownsData && result.Verdict == verdict.Pass {
		err = errors.Join(err, os.RemoveAll(r.test.Dir.Path("data")))
	}
	return result, err
}

// write writes the result, updates the links to the latest runs, and creates the report. After an error, write continues with the next
// file.
func (r *Recorded) write(result verdict.Result, opened *record.Run) error {
	dir := r.test.Dir
	written := errors.Join(result.Write(dir), dir.WriteFile("summary.md", []byte(result.Text())), dir.Link(result.Verdict == verdict.Fail))
	if result.Verdict == verdict.Pass && len(result.Warnings) == 0 && child.InHunt() { // the hunt removes such a run, so nobody would read the report
		return written
	}
	return errors.Join(written, report.WriteOpened(opened))
}

// drawnKeysMax limits the number of keys for which draw writes a page.
const drawnKeysMax = 5

// draw writes porcupine's page, with the operations and the faults, for each failing key, or else for one that passed. If a page cannot be
// written, the verdict stays the same.
func (r *Recorded) draw(ctx context.Context, result *verdict.Result) {
	failing := result.Linearizable.Failing()
	var windows []linearizability.Window
	for _, f := range result.Timeline().Listed {
		if f.Done() {
			windows = append(windows, linearizability.Window{
				Name:   fmt.Sprintf("#%d %s", f.Number, flat.Name(f)),
				Detail: fmt.Sprintf("%s: %s", strings.Join(flat.Targets(f), " "), f.Evidence.Says),
				From:   f.Began(),
				To:     flat.End(f),
			})
		}
	}

	ops := r.record.History.Operations
	result.Undrawn = max(len(failing)-drawnKeysMax, 0)
	drawn := failing[:len(failing)-result.Undrawn]
	if len(failing) == 0 && !child.InHunt() {
		drawn = mostDisturbed(result.Linearizable)
	}

	for _, key := range drawn {
		marked := slices.Concat(windows, violationWindows(ops, key))
		path, err := linearizability.DrawFile(ctx, r.test.Dir.Dir(), ops, key.Key, marked, linearizability.Options{})
		if err != nil {
			path = humanize.Error(err)
		}
		result.Drawings = append(result.Drawings, path)
	}
}

// violationWindows marks the wrong reply that the report is about. Porcupine itself marks the first one of the key, which can be another.
func violationWindows(ops []linearizability.Operation, key linearizability.KeyReport) (windows []linearizability.Window) {
	if key.Explanation == nil || len(key.Explanation.Operations) == 0 {
		return nil
	}

	for _, op := range ops {
		if op.ID == key.Explanation.Operations[0] {
			name := fmt.Sprintf("① wrong reply: %s", op.Name())
			windows = append(windows, linearizability.Window{Name: name, Detail: key.Message, From: op.Call, To: op.Return})
		}
	}
	return windows
}

// mostDisturbed returns at most one key: of those whose order porcupine has found alone, the one with the most operations without success.
func mostDisturbed(r linearizability.Report) []linearizability.KeyReport {
	keys := slices.DeleteFunc(slices.Clone(r.Keys), func(k linearizability.KeyReport) bool {
		return k.Porcupine != linearizability.Pass || k.Guided || k.Judged == 0
	})
	disturbed := func(k linearizability.KeyReport) int { return k.Counts.Failed + k.Counts.Unknown }
	slices.SortStableFunc(keys, func(a, b linearizability.KeyReport) int { return cmp.Or(disturbed(b)-disturbed(a), b.Judged-a.Judged) })
	return keys[:min(1, len(keys))]
}
