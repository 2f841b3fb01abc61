package saved

import (
	"cmp"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/schedule"
	"raftlab/harness"
)

// Run describes an earlier run, with data from its run directory.
type Run struct {
	Dir      string
	Verdict  string
	Failure  failure.Failure
	Schedule schedule.Schedule
	Settings launch.Settings
	Texts    map[string]string // see launch.Request.Texts
	Result   chaos.Result
	Varied   bool          // the replay adds node arguments or environment variables, or changes --converge-within
	StopTime time.Duration // zero: never
}

// Read opens the directory of a finished run.
func Read(dir string) (Run, error) {
	f := Run{Dir: dir}
	judged, err := verdict.ReadResult(dir)
	if err == nil {
		err = f.Settings.Read(judged.Options)
	}
	if errors.Is(err, harness.ErrNotFile) {
		return f, exit.Usage("%w", err)
	}
	if err != nil {
		return f, cmp.Or(RefuseHunt(dir), exit.Usage("%s is not the directory of a finished run: %w", dir, err))
	}

	f.Verdict = string(judged.Verdict)
	f.Result = judged
	f.Failure = failure.Of(judged)
	if f.Settings.Baseline != "" { // the run has kept a copy
		f.Settings.Baseline = filepath.Join(dir, application.BaselineFile)
	}

	if f.Settings.Virtual() { // see plannedFile
		if f.Schedule, err = schedule.ParseSchedule(strings.NewReader(strings.Join(judged.Schedule, "\n"))); err != nil {
			return f, exit.Usage("the schedule of %s: %w", dir, launch.WithoutPrefix(err))
		}
		return f, nil
	}

	file, err := harness.OpenFile(dir, chaos.ExecutedFile)
	if errors.Is(err, harness.ErrNotFile) {
		return f, exit.Usage("%w", err)
	}
	if err != nil {
		return f, exit.Usage("cannot read the executed schedule of %s: %w", dir, err)
	}
	defer file.Close()
	if f.Schedule, err = schedule.ParseSchedule(file); err != nil {
		return f, exit.Usage("%s: %w", file.Name(), launch.WithoutPrefix(err))
	}
	return f, nil
}

// Request asks for a run with the settings of `f`, but with the schedule in the file `schedule`.
func (f Run) Request(schedule string, nodes, clients int, out string) launch.Request {
	r := launch.Request{Settings: f.Settings, ExactAtLeader: true, ExactNodes: true,
		ScheduleFile: schedule, StopAt: f.StopTime, Out: out, Reused: true, Texts: f.Texts}
	r.Nodes = nodes
	r.Clients = clients
	r.AtLeader = min(r.AtLeader, clients)
	if r.Mutant != "" { // build raftd with the bug again, because the binary or image of the earlier run may be deleted
		r.Binary, r.Image = "", ""
	}
	return r
}

// plannedFile contains the schedule with which a run began. In virtual time it repeats the run, while executed.txt, which names the
// targets, gives another.
const plannedFile = "planned.txt"

// Plan returns a plan that repeats the run as closely as possible. For a run in virtual time, it also writes planned.txt to the run
// directory.
func (f Run) Plan(out string) (*launch.Plan, error) {
	file := chaos.ExecutedFile
	if f.Settings.Virtual() {
		file = plannedFile
		if err := harness.ReplaceFile(f.Dir, file, []byte(f.Schedule.String())); err != nil {
			return nil, err
		}
	}
	return launch.Resolve(f.Request(filepath.Join(f.Dir, file), f.Settings.Nodes, f.Settings.Clients, out))
}
