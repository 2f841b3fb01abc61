package watch

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/steps"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file lets a run go on after a fault has damaged some requests. Their ids are remembered, and only a new id is a new failure.
//
// A fault hits the requests from the last check of the data before it, until the load pauses for the check after it. Wrong data is only
// damage if all of this holds:
//
//  1. Each line of the output names a request, and the fault has hit each of them. So a store that forgets earlier requests ends the run.
//  2. All services work again.
//  3. Fresh requests are right. A worker that drops each job since the fault has lost only requests that were hit so far, and the next
//     fault would get the blame for the rest.

// damages follows the ids of the requests. Watch.mu guards it.
type damages struct {
	firstID int64
	early   []earlyRequest // of the steady load, before the first fault

	pausedID int64      // the last one before the latest check of the data
	checked  checkpoint // zero before the first recovery
	closed   bool       // the run is at its end, so no fresh request can follow

	wrong    map[string][]int64 // by the name of the check
	found    []damage
	reported int // how many of them the hunt knows
}

type earlyRequest struct {
	id    int64
	began time.Time
}

// checkpoint is the end of a recovery. The faults before it cannot hit the requests after it, nor the other way round.
type checkpoint struct {
	lastID  int64
	strikes int
	at      time.Time
}

type damage struct {
	check, output string
	trial         int
	from, at      time.Time

	// Only for lost or doubled work.
	trouble  trouble
	recovery int // its index
}

var digits = regexp.MustCompile(`\d+`)

// idsIn returns the requests that a text names. It needs w.mu.
func (w *Watch) idsIn(text string) (ids []int64) {
	for _, number := range digits.FindAllString(text, -1) {
		id, err := strconv.ParseInt(number, 10, 64)
		if err == nil && w.damages.firstID <= id && id <= w.lastID {
			ids = append(ids, id)
		}
	}
	return ids
}

// noteRequest follows the beginning of each request of the steady load. It needs w.mu.
func (w *Watch) noteRequest(id int64) {
	if w.firstFault.IsZero() {
		w.damages.early = append(w.damages.early, earlyRequest{id, time.Now()})
	}
}

// lastDoneID returns the last request that the latest faults cannot have hit. No check comes before the first fault, so there it is the
// last one that has had the usual time for its work. It needs w.mu.
func (w *Watch) lastDoneID() (id int64) {
	if !w.damages.checked.at.IsZero() {
		return w.damages.checked.lastID
	}

	for _, request := range w.damages.early {
		if w.firstFault.Sub(request.began) <= workTime(w.baseline.Steps) {
			return request.id - 1
		}
		id = request.id
	}
	return id
}

// scopeOf says which requests an output names. It needs w.mu.
func (w *Watch) scopeOf(output string) application.Scope {
	namesNone := func(line string) bool { return len(w.idsIn(line)) == 0 }
	if w.firstFault.IsZero() || slices.ContainsFunc(strings.Split(output, "\n"), namesNone) {
		return ""
	}

	ids := w.idsIn(output)
	areDone := slices.Min(ids) <= w.lastDoneID()
	followsRecovery := w.strikes == w.damages.checked.strikes

	switch {
	case followsRecovery && slices.Max(ids) > w.lastDoneID():
		return application.LaterRequests
	case followsRecovery: // the damage may only have shown late
		return ""
	case areDone:
		return application.EarlierRequests
	case w.damages.closed:
		return ""
	}
	return application.HitRequests
}

// remember needs w.mu.
func (d *damages) remember(check string, ids []int64) {
	if d.wrong == nil {
		d.wrong = map[string][]int64{}
	}
	d.wrong[check] = append(d.wrong[check], ids...)
}

// has reports whether any check has found a request wrong.
func (d *damages) has(id int64) bool {
	for _, ids := range d.wrong {
		if slices.Contains(ids, id) {
			return true
		}
	}
	return false
}

// withoutRemembered leaves out the lines that name only requests which the check has found wrong before. In the other lines, it hides
// their ids, so that their faults do not get the blame again. It needs w.mu.
func (w *Watch) withoutRemembered(check, output string) string {
	isOld := func(id int64) bool { return slices.Contains(w.damages.wrong[check], id) }

	var lines []string
	for line := range strings.SplitSeq(output, "\n") {
		ids := w.idsIn(line)
		old := sets.Filter(ids, isOld)
		if len(old) > 0 && len(old) == len(ids) {
			continue
		}

		for _, id := range old {
			line = strings.ReplaceAll(line, strconv.FormatInt(id, 10), "…")
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// isDamaged reports whether an invariant has found requests wrong that a fault has hit, and fresh requests have yet to show the rest.
func (i *invariant) isDamaged() bool { return i.Scope == application.UnknownRequests }

// isViolated reports whether it has ended the run.
func (i *invariant) isViolated() bool { return i.Output != "" && !i.isDamaged() }

// passDamage ends a recovery. If nothing is wrong but requests that the faults have hit, it tries fresh ones. If these are right, it clears
// the checks, so that the run goes on.
func (w *Watch) passDamage(ctx context.Context, r recovery) (_ recovery, decided bool) {
	w.mu.Lock()
	isMore := func(t trouble) bool { return t.Scope != application.HitRequests }
	isDamaged := r.failed() || slices.ContainsFunc(w.invariants, (*invariant).isDamaged)
	if isDamaged && w.bursts.lockedOut { // it gets no fresh request through
		w.breakOff()
	}
	hasEnded := w.Broken() || slices.ContainsFunc(r.troubles, isMore)
	from := w.damages.checked.at
	w.setCheckpoint()
	w.mu.Unlock()

	if hasEnded || !isDamaged {
		return r.beyondDamage(), true
	}

	fresh, decided := w.tryFreshRequests(ctx, r)

	w.mu.Lock()
	defer w.mu.Unlock()
	if !decided || fresh.failed() || w.Broken() {
		for _, t := range fresh.troubles { // it says that later requests are wrong too
			r.troubles = slices.DeleteFunc(r.troubles, func(other trouble) bool { return other.Check() == t.Check() })
		}
		r.troubles = append(r.troubles, fresh.troubles...)
		return r.beyondDamage(), decided
	}

	w.keepDamage(r, from)
	w.setCheckpoint()
	r.troubles = nil
	return r, true
}

// beyondDamage returns a recovery whose troubles end the run.
func (r recovery) beyondDamage() recovery {
	for n, t := range r.troubles {
		if t.Scope == application.HitRequests {
			r.troubles[n].Scope = ""
		}
	}
	return r
}

// setCheckpoint needs w.mu.
func (w *Watch) setCheckpoint() {
	w.damages.checked = checkpoint{lastID: w.damages.pausedID, strikes: w.strikes, at: time.Now()}
}

// pauseForCheck pauses the load before a check of the data.
func (w *Watch) pauseForCheck(ctx context.Context) {
	w.pauseLoad(ctx)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.damages.pausedID = w.lastID
}

// tryFreshRequests runs the load until it has had a row of successes, and checks the data again. The result has only the new troubles.
func (w *Watch) tryFreshRequests(ctx context.Context, r recovery) (fresh recovery, decided bool) {
	fresh.wait = r.wait
	began := time.Now()

	w.mu.Lock()
	requests := streak*len(w.loads) + len(w.system.Load)
	limit := began.Add(w.bound + time.Duration(requests)*w.calmPause()) // the lab's own pauses are no delay of the application
	w.mu.Unlock()

	w.resumeLoad()
	w.until(ctx, func() bool {
		works := true
		for _, l := range w.loads {
			found, troubles := w.judgeLoad(l, wait{since: began, limit: limit})
			works = works && found.missing == ""
			fresh.troubles = append(fresh.troubles, troubles...)
		}
		return works || fresh.failed()
	})
	if fresh.failed() {
		return fresh, true
	}

	w.pauseForCheck(ctx)
	defer w.resumeLoad()
	sleep.For(ctx, workTime(w.baseline.Steps))

	hasResults := w.awaitEventually(ctx, false) && w.awaitAlways(ctx)
	switch {
	case ctx.Err() != nil:
		return fresh, false
	case !hasResults:
		w.breakOff()
		return fresh, false
	case w.Broken():
		return fresh, true
	}
	return w.awaitWork(ctx, fresh, r.work)
}

// keepDamage moves what the checks have found since a time into the list of damage. It needs w.mu.
func (w *Watch) keepDamage(r recovery, from time.Time) {
	for _, i := range sets.Filter(w.invariants, (*invariant).isDamaged) {
		for _, d := range w.byTrial(i.Output) {
			d.check = i.Name
			d.from = from
			d.at = i.at
			w.damages.found = append(w.damages.found, d)
		}
		i.Output = ""
		i.Scope = ""
	}

	for _, t := range r.troubles {
		details := describeAll(r.work, t)
		w.damages.remember(t.Check(), w.idsIn(details))
		for _, d := range w.byTrial(details) {
			d.check = t.Check()
			d.output, _, _ = strings.Cut(d.output, "\n")
			d.from = from
			d.at = time.Now()
			d.trouble = t
			d.recovery = len(w.recoveries)
			w.damages.found = append(w.damages.found, d)
		}
	}
}

// byTrial divides an output by the trials to which its requests belong. Those of the steady load come last. It needs w.mu.
func (w *Watch) byTrial(output string) (parts []damage) {
	lines := strings.Split(output, "\n")
	struck := sets.Filter(w.trials, func(t steps.Trial) bool { return t.Struck > 0 })
	for _, trial := range struck {
		own := sets.Filter(lines, trial.NamedIn)
		if len(own) > 0 {
			parts = append(parts, damage{output: strings.Join(own, "\n"), trial: trial.Number})
		}
	}

	isOfLoad := func(id int64) bool {
		return !slices.ContainsFunc(struck, func(t steps.Trial) bool { return t.NamedIn(strconv.FormatInt(id, 10)) })
	}
	rest := sets.Filter(lines, func(line string) bool { return slices.ContainsFunc(w.idsIn(line), isOfLoad) })
	if len(rest) > 0 {
		parts = append(parts, damage{output: strings.Join(rest, "\n")})
	}
	return parts
}

// closeDamage begins the end of a run. What fresh requests have not shown to be only damage is a violation. It needs w.mu.
func (w *Watch) closeDamage() {
	w.damages.closed = true
	for _, i := range sets.Filter(w.invariants, (*invariant).isDamaged) {
		i.Scope = ""
		i.Final = true
		w.breakOff()
	}
}

// NewlyDamaged returns the checks that have found damage since the last call.
func (w *Watch) NewlyDamaged() (checks []string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, d := range w.damages.found[w.damages.reported:] {
		checks = append(checks, d.check)
	}
	w.damages.reported = len(w.damages.found)
	return checks
}

// recordDamage adds the damage to a record that has its recoveries and invariants. The first damage of a check becomes its failure, unless
// it has another one.
func (w *Watch) recordDamage(ctx context.Context, r *application.Record, zero time.Time) {
	for _, d := range w.damages.found {
		kept := application.Damage{Check: d.check, Output: d.output, Trial: d.trial, At: d.at.Sub(zero)}
		kept.From = later(d.from, w.firstFault.Add(-steady)).Sub(zero)
		r.Damage = append(r.Damage, kept)

		for n := range r.Invariants {
			i := &r.Invariants[n]
			if i.Name == d.check && i.Output == "" {
				i.Output = d.output
				i.Scope = application.HitRequests
				i.At = kept.At
				i.Lines = w.linesAbout(ctx, d.output, zero)
			}
		}

		isShown := slices.ContainsFunc(r.Troubles(), func(t application.Trouble) bool { return t.Check() == d.check })
		if d.trouble.OfWork() && !isShown {
			t := d.trouble.Trouble
			t.Detail = d.output
			t.Since = d.trouble.since.Sub(zero)
			r.Recoveries[d.recovery].Troubles = append(r.Recoveries[d.recovery].Troubles, t)
		}
	}
}
