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

// This file tells damage from other wrong data, so that a run can go on after it (fresh.go). Only a new id is a new failure.
//
// A fault hits the requests from the last check of the data before it, until the load pauses for the check after it. Wrong data is only
// damage if all of this holds:
//
//  1. Each line of the output names a request, and the fault has hit each of them. So a store that forgets earlier requests ends the run.
//  2. All services work again.
//  3. Fresh requests are right. A worker that drops each job since the fault has lost only requests that were hit so far, and the next
//     fault would get the blame for the rest.

// requestIDs are those that the requests of a run have had so far.
type requestIDs struct{ first, last int64 }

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

// damages knows which requests a fault can have hit, and which are wrong. Watch.mu guards it.
type damages struct {
	early []earlyRequest // of the steady load, before the first fault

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

// noteRequest follows the beginning of each request of the steady load.
func (d *damages) noteRequest(id int64, t timeline, now time.Time) {
	if t.firstFault.IsZero() {
		d.early = append(d.early, earlyRequest{id, now})
	}
}

func (d *damages) setCheckpoint(t timeline, now time.Time) {
	d.checked = checkpoint{lastID: d.pausedID, strikes: t.strikes, at: now}
}

// lastDoneID returns the last request that the latest faults cannot have hit. No check comes before the first fault, so there it is the
// last one that has had the usual time for its work.
func (d *damages) lastDoneID(m moment) (id int64) {
	if !d.checked.at.IsZero() {
		return d.checked.lastID
	}

	for _, request := range d.early {
		if m.firstFault.Sub(request.began) <= workTime(m.baseline.Steps) {
			return request.id - 1
		}
		id = request.id
	}
	return id
}

// scopeOf says which requests an output names.
func (d *damages) scopeOf(output string, m moment) application.Scope {
	namesNone := func(line string) bool { return len(m.ids.in(line)) == 0 }
	if m.firstFault.IsZero() || slices.ContainsFunc(strings.Split(output, "\n"), namesNone) {
		return ""
	}

	ids := m.ids.in(output)
	areDone := slices.Min(ids) <= d.lastDoneID(m)
	followsRecovery := m.strikes == d.checked.strikes

	switch {
	case followsRecovery && slices.Max(ids) > d.lastDoneID(m):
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

func (d *damages) remember(check string, ids []int64) {
	if d.wrong == nil {
		d.wrong = map[string][]int64{}
	}
	d.wrong[check] = append(d.wrong[check], ids...)
}

// explains reports whether a difference is of a request that its own check, or an invariant, has found wrong. The two checks of the work
// do not excuse each other: a lost request may be done twice later.
func (d *damages) explains(difference tap.Difference) bool {
	for check, ids := range d.wrong {
		isOfWork := check == application.WorkIsDone || check == application.WorkIsDoneOnce
		if slices.Contains(ids, difference.ID) && (!isOfWork || check == workCheck(difference)) {
			return true
		}
	}
	return false
}

// withoutRemembered leaves out the lines that name only requests which the check has found wrong before. In the other lines, it hides
// their ids, so that their faults do not get the blame again.
func (d *damages) withoutRemembered(check, output string, all requestIDs) string {
	isOld := func(id int64) bool { return slices.Contains(d.wrong[check], id) }

	var lines []string
	for line := range strings.SplitSeq(output, "\n") {
		ids := all.in(line)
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

// byTrial divides an output by the trials to which its requests belong. Those of the steady load come last.
func byTrial(output string, trials []steps.Trial, ids requestIDs) (parts []damage) {
	lines := strings.Split(output, "\n")
	struck := sets.Filter(trials, func(t steps.Trial) bool { return t.Struck > 0 })
	for _, trial := range struck {
		own := sets.Filter(lines, trial.NamedIn)
		if len(own) > 0 {
			parts = append(parts, damage{output: strings.Join(own, "\n"), trial: trial.Number})
		}
	}

	isOfLoad := func(id int64) bool {
		return !slices.ContainsFunc(struck, func(t steps.Trial) bool { return t.NamedIn(strconv.FormatInt(id, 10)) })
	}
	rest := sets.Filter(lines, func(line string) bool { return slices.ContainsFunc(ids.in(line), isOfLoad) })
	if len(rest) > 0 {
		parts = append(parts, damage{output: strings.Join(rest, "\n")})
	}
	return parts
}
