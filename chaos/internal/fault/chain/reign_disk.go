package chain

import (
	"context"
	"strings"
	"sync"
	"time"
	"unicode"

	"raftlab/internal/sleep"
)

// This file has the words of a reign that stop the shared nodes at a disk call: power, tear and rename. Of the fields of reigns, it changes
// only `renamed`.

// fsyncsHeld is the time before a power cut in which no fsync returns. It is shorter than the usual election timeouts.
const fsyncsHeld = 100 * time.Millisecond

// stopAtDisk stops the shared nodes in the middle of their work, if the item says so.
func (r *reigns) stopAtDisk(ctx context.Context) {
	seed := r.random.Uint64()

	switch {
	case r.Item.Has(Power):
		powerCut := Order{Does: Power, Seed: seed}
		var load func() // a voter that has heard nothing from its leader loses power at once
		if !r.Item.Has(Vote, Elected) {
			powerCut.Hold = fsyncsHeld
			load = r.writer(ctx, 2, 12)
		}
		r.stopShared(ctx, powerCut, load)

		// What the shared nodes have sent to the isolated ones is lost too. If it arrived later, it would replace entries that a leader has lost.
		if r.gate != nil {
			r.journal.fail(r.gate.reset(ctx, between(r.Shared, r.view.except(r.Majority...))))
		}

	case r.Item.Has(Tear):
		r.stopShared(ctx, Order{Does: Tear, Call: 2, Seed: seed}, r.writer(ctx, 4, 40))

	case r.Item.Has(Rename):
		r.stopInSnapshot(ctx)
	}
}

// stopInSnapshot kills the shared nodes at the first rename that no earlier round has tried. That tests the order in which a store replaces
// its files: the snapshot must come before the log.
func (r *reigns) stopInSnapshot(ctx context.Context) {
	before := r.observer.status(ctx, r.Leader).Snapshot
	write := r.writer(ctx, writesAtOnce, writesForSnapshot)
	request := sync.OnceFunc(func() { r.snapshots.request(ctx, r.Shared...) })

	file := r.stopShared(ctx, Order{Does: Rename, Call: len(r.renamed) + 1}, func() {
		request()
		write()
	})

	// If the first file comes again, all renames of one snapshot have been tried. Digits don't count, because names often have an index or a time.
	j := r.journal
	name := strings.Join(strings.FieldsFunc(file, unicode.IsDigit), "")
	j.exhausted = len(r.renamed) > 0 && (name == "" || name == r.renamed[0])
	r.renamed = append(r.renamed, name)

	// A store that writes its snapshots in the background shows them later.
	isShown := func() bool { return r.observer.status(ctx, r.Leader).Snapshot > before }
	inSnapshot := len(r.renamed) > 1 || strings.Contains(strings.ToLower(file), "snap") || poll(ctx, statusMax, isShown)
	if !inSnapshot {
		j.round.Missed = noSnapshot
		if file != "" {
			j.round.Missed = "no snapshot was seen at the first rename, of " + file + ": neither this name nor the status of the leader showed one"
		}
		j.stop()
	}
}

// writer returns a function that sends the leader some more writes whenever the last ones have ended, up to a limit.
func (r *reigns) writer(ctx context.Context, atOnce, limit int) func() {
	var writes batch
	return func() {
		if writes.ended() && limit > 0 {
			writes = r.clients.write(ctx, r.Leader, min(atOnce, r.clients.free()))
			limit -= len(writes)
		}
	}
}

// stopShared orders a fault that stops the shared nodes at a disk call, and returns the file at which one of them was stopped.
// Until then, it connects the majority and calls `load` repeatedly. If `load` is nil, the links stay as they are.
func (r *reigns) stopShared(ctx context.Context, stop Order, load func()) (file string) {
	if !r.processes.requireRunning(ctx, r.Shared...) {
		return ""
	}
	if len(r.processes.running(ctx, r.Shared...)) < len(r.Shared) {
		r.journal.miss("the shared node was not running")
		return ""
	}

	pause := tick
	if r.gate == nil { // the few writes must last until a real backend has armed its disk
		pause = asking
	}

	stop.Nodes = r.Shared
	stop.Meanwhile = func(hit func() bool) {
		sleep.For(ctx, tick)
		if load != nil {
			r.network.connect(ctx, r.Majority)
		}
		repeat(ctx, answerMax, pause, func() bool {
			stopped := hit()
			if !stopped && load != nil {
				load()
			}
			return stopped
		})
	}

	for _, f := range r.faults.order(ctx, stop) {
		r.noteStop(f)
		file = max(file, f.File)
	}
	return file
}

// noteStop records what has really happened. If the node was stopped, but not at its disk call, that is a plain power cut or restart.
func (r *reigns) noteStop(f *Injection) {
	e := Event{What: f.Word, Node: f.Nodes[0], File: f.File}

	switch {
	case f.Word == Tear && f.File == "":
		r.journal.miss("%s never called fsync", e.Node)
		e.What = Power
	case f.Word == Tear && !f.Torn:
		r.journal.miss("the power cut tore no write on %s", e.Node)
		e.What = Power
	case f.Word != Power && f.File == "":
		r.journal.miss("%s did not make the file system call in time", e.Node)
		e.What = Restart
	}
	r.journal.note(e)
}
