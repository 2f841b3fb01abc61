package watch

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/sets"
)

// This file decides whether wrong data is only "damage": the loss or corruption of requests that were in flight during a fault. Damage
// fails a check, but the run can go on and find other bugs (fresh.go). The file changes only the damages.
//
// A fault hits the requests from the last check of the data before it, until the load pauses for the check after it. Wrong data is only
// damage if all of this holds:
//
//  1. Each line of the output names a request, and the fault has hit each of them. So a store that forgets earlier requests ends the run.
//  2. All services work again.
//  3. Fresh requests are right. A worker that drops each job since the fault has lost only requests that were hit so far, and the next
//     fault would get the blame for the rest.
//
// After that, only a new id is a new failure.

// requestIDs is the range of ids that the requests of a run have had so far.
type requestIDs struct{ first, last int64 }

func (r *requestIDs) next() int64 {
	r.last++
	return r.last
}

var digits = regexp.MustCompile(`\d+`)

// in returns the requests that a text names.
func (r requestIDs) in(text string) (ids []int64) {
	for _, number := range digits.FindAllString(text, -1) {
		id, err := strconv.ParseInt(number, 10, 64)
		if err == nil && r.first <= id && id <= r.last {
			ids = append(ids, id)
		}
	}
	return ids
}

// damages knows which requests a fault can have hit, and which are wrong.
type damages struct {
	timeline *timeline
	fleet    *fleet
	ids      *requestIDs

	early []earlyRequest // of the steady load, before the first fault

	pausedID int64 // the last request before the latest check of the data

	// The checkpoint is the end of the latest recovery. The faults before it can't hit the requests after it, nor the other way round.
	checkedID     int64
	checkedFaults int
	checkedAt     time.Time // zero before the first recovery

	closed bool // the run is at its end, so no fresh request can follow

	wrong    map[string][]int64 // the ids that each check has found wrong
	found    []damage
	reported int // how many of them the hunt knows
}

type earlyRequest struct {
	id    int64
	began time.Time
}

// damage is the wrong data that one check has found after one fault.
type damage struct {
	application.Damage // without its times
	from, at           time.Time

	// Only for lost or doubled work.
	trouble  trouble
	recovery int // its index
}

// noteRequest remembers when a request of the steady load began, if no fault has begun yet.
func (d *damages) noteRequest(id int64) {
	if !d.timeline.hadFault() {
		d.early = append(d.early, earlyRequest{id, time.Now()})
	}
}

// setCheckpoint notes the end of a recovery. Later faults can't have hit the requests before it.
func (d *damages) setCheckpoint() {
	d.checkedID = d.pausedID
	d.checkedFaults = d.timeline.faults
	d.checkedAt = time.Now()
}

// lastDoneID returns the id of the last request that the latest faults cannot have hit. That is the last one before the checkpoint. Before
// the first recovery, it's the last one that had the usual time to finish its work before the first fault.
func (d *damages) lastDoneID() (id int64) {
	if !d.checkedAt.IsZero() {
		return d.checkedID
	}

	for _, request := range d.early {
		if d.timeline.firstFault.Sub(request.began) <= workTime(d.fleet.baseline.Steps) {
			return request.id - 1
		}
		id = request.id
	}
	return id
}

// scopeOf says how the requests that an output names relate to the latest faults. It is empty if the lab can't tell.
func (d *damages) scopeOf(output string) application.Scope {
	namesNone := func(line string) bool { return len(d.ids.in(line)) == 0 }
	if !d.timeline.hadFault() || slices.ContainsFunc(strings.Split(output, "\n"), namesNone) {
		return ""
	}

	ids := d.ids.in(output)
	areDone := slices.Min(ids) <= d.lastDoneID()
	followsRecovery := d.timeline.faults == d.checkedFaults

	switch {
	case followsRecovery && slices.Max(ids) > d.lastDoneID():
		return application.LaterRequests
	case followsRecovery: // the damage may only have shown late
		return ""
	case areDone:
		return application.EarlierRequests
	case d.closed:
		return ""
	}
	return application.HitRequests
}

// remember notes that a check has found some requests wrong.
func (d *damages) remember(check string, ids []int64) {
	if d.wrong == nil {
		d.wrong = map[string][]int64{}
	}
	d.wrong[check] = append(d.wrong[check], ids...)
}

// explains reports whether a difference is of a request that its own check, or an invariant, has found wrong. The checks of lost and of
// doubled work don't cover for each other: a lost request may be done twice later.
func (d *damages) explains(difference tap.Difference) bool {
	for check, ids := range d.wrong {
		if slices.Contains(ids, difference.ID) && (!application.IsWorkCheck(check) || check == workCheck(difference)) {
			return true
		}
	}
	return false
}

// withoutRemembered leaves out the lines that name only requests which the check has found wrong before. In the other lines, it hides
// their ids, so that their faults do not get the blame again.
func (d *damages) withoutRemembered(check, output string) string {
	isOld := func(id int64) bool { return slices.Contains(d.wrong[check], id) }

	var lines []string
	for line := range strings.SplitSeq(output, "\n") {
		ids := d.ids.in(line)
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

// keep records a damage. It splits the output by request: into one part for each trial, and a last one for the steady load.
func (d *damages) keep(whole damage, trials []steps.Trial) {
	keepPart := func(trial int, concerns func(line string) bool) {
		lines := sets.Filter(strings.Split(whole.Output, "\n"), concerns)
		if len(lines) == 0 {
			return
		}
		if whole.trouble.OfWork() { // its detail is one sentence
			lines = lines[:1]
		}

		part := whole
		part.Trial = trial
		part.Output = strings.Join(lines, "\n")
		d.found = append(d.found, part)
	}

	struck := sets.Filter(trials, func(t steps.Trial) bool { return t.Struck > 0 })
	for _, trial := range struck {
		keepPart(trial.Number, trial.NamedIn)
	}

	isOfLoad := func(id int64) bool {
		return !slices.ContainsFunc(struck, func(t steps.Trial) bool { return t.NamedIn(strconv.FormatInt(id, 10)) })
	}
	keepPart(0, func(line string) bool { return slices.ContainsFunc(d.ids.in(line), isOfLoad) })
}

// NewlyDamaged returns the checks that have found damage since the last call.
func (w *Watch) NewlyDamaged() (checks []string) {
	w.lock()
	defer w.unlock()

	all := w.damages
	for _, d := range all.found[all.reported:] {
		checks = append(checks, d.Check)
	}
	all.reported = len(all.found)
	return checks
}
