package launch

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/promise"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// BuiltVariable is the environment variable that names a directory in which the runs of one hunt share what the first of them has built.
const BuiltVariable = "RAFTLAB_BUILT"

// builds has a lock for each path of buildOnce, because the runs of a table share one process.
var builds sync.Map

// buildOnce returns the path of the file `name`, which `build` must write unless it exists. The file is in the
// directory `own`, unless the run belongs to a hunt.
func buildOnce(own, name string, build func(path string) error) (string, error) {
	path := filepath.Join(cmp.Or(os.Getenv(BuiltVariable), own), name)
	lock, _ := builds.LoadOrStore(path, new(sync.Mutex))
	lock.(*sync.Mutex).Lock()
	defer lock.(*sync.Mutex).Unlock()

	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return path, err
	}

	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}

	dir, err := os.MkdirTemp(filepath.Dir(path), "building-") // another run of the hunt may build the same file now
	if err != nil {
		return "", err
	}
	fresh := filepath.Join(dir, filepath.Base(name))
	if err := build(fresh); err != nil {
		return "", err
	}
	return path, os.Rename(fresh, path)
}

// preparedMark is the file in BuiltVariable that says that a run has executed the command `prepare`, and has built the images of the
// project.
const preparedMark = "prepared"

func prepared() bool {
	dir := os.Getenv(BuiltVariable)
	_, err := os.Stat(filepath.Join(dir, preparedMark))
	return dir != "" && err == nil
}

// MarkPrepared lets the later runs of a hunt skip the command `prepare` and the build of images. These would replace programs that other
// runs are using.
func MarkPrepared(dir string) error {
	return os.WriteFile(filepath.Join(dir, preparedMark), nil, 0o644)
}

// containerRestart is a first guess of swarm.Space.Restart. A hunt then measures it.
const containerRestart = 2 * time.Second

// Space returns the runs that a hunt can draw. `calm` is the result of a run of this plan without faults, or nil if none was executed; the
// space then assumes three nodes and a known leader if the plan does not say. `only` is the value of --faults.
func (p *Plan) Space(calm *verdict.Result, only string) (*swarm.Space, error) {
	if calm != nil && len(p.imaged) > 0 { // only the images show which services have volumes
		if err := p.learnImages(); err != nil {
			return nil, err
		}
	}
	system, err := p.withClient(p.open("", ""), program.Options{})
	if err != nil {
		return nil, err
	}
	defer closeSystem(system)

	s := swarm.Subject{Virtual: p.Virtual(), Resizes: !p.Adopted() && p.adapter.folder == nil && !p.ExactNodes, Workloads: p.workloads(),
		Possible: func(f fault.Fault) error { return f.PossibleOn(context.Background(), p.ableFor(f), system) }}
	if s.NotPromised, err = swarm.ParseExceptions(p.notPromised()); err != nil {
		return nil, usage("--not-promised: %w", err)
	}
	fixed := p.Asked
	s.Load = schedule.Load{Clients: fixed.Clients, Keys: fixed.Keys, Rate: fixed.Rate, AtLeader: fixed.AtLeader, ValueSize: fixed.ValueSize}
	s.ExactAtLeader = fixed.ExactAtLeader
	s.SmallValues = fixed.ExactValueSize && fixed.ValueSize == 0
	if only != "" {
		s.Only = humanize.SplitList(only, fault.NodeName)
	}

	s.JournalsNames = p.backend.name() == "compose" || p.lab != nil && len(p.lab.Machines) > 0
	s.PromisesPosixDisks = slices.Contains(strings.Fields(strings.ReplaceAll(p.Promised, ",", " ")), promise.PosixDisks)
	s.Spares = p.spares().nodes
	s.NoFailover = p.Pace.NoFailover
	s.Commands = harness.Commands(system)
	_, s.Leader = harness.Capability[harness.Inspector](system)
	s.Leader = s.Leader || p.Client != "" || p.Described() // only a run shows whether the leader is reported, or can be inferred

	switch {
	case s.Resizes:
		s.Clusters = [][]string{swarm.Names(3), swarm.Names(3), swarm.Names(5), swarm.Names(5), swarm.Names(1)}
	case calm != nil:
		s.Clusters = [][]string{calm.Nodes}
	case p.Virtual() && p.adapter.folder != nil:
		s.Clusters = [][]string{p.machineNames()}
	case p.Adopted() || p.adapter.folder != nil:
		s.Clusters = [][]string{swarm.Names(cmp.Or(len(p.NodeNames()), 3))}
		s.Nameless = true
	default:
		s.Clusters = [][]string{swarm.Names(p.Nodes)}
	}

	if calm != nil {
		s.Leader = len(calm.Observed.Elections) > 0
		s.Services = calm.Services

		comparesCopies := func(c verdict.Check) bool { return c.Name == verdict.CopiesCheck && c.Verdict == verdict.Pass }
		s.Peeks = calm.Observed.Hashes == 0 && slices.ContainsFunc(calm.Checks, comparesCopies)
	}
	if p.Application() {
		s.Application = p.shownBy(calm)
		s.Scalings = p.scalings()
		s.Workloads = nil
		s.Unseen = calm == nil
	}

	var gaps []scope.Gap
	s.Alternatives, gaps, err = p.alternatives()
	if err != nil {
		return nil, err
	}

	space, err := swarm.New(s)
	if errors.Is(err, scope.ErrNothing) || errors.Is(err, swarm.ErrNotPromised) {
		return nil, usage("%w", err)
	} else if err != nil {
		return nil, usage("--faults: %w", err)
	}
	space.Gaps = append(space.Gaps, gaps...)

	bounds := p.Bounds.Or(p.Nodes, p.Pace)
	space.Bound = max(bounds.Leader, bounds.Client)
	space.Brief = p.Virtual() && len(p.imaged) == 0 // the start of an image would outweigh a brief run
	if !p.Virtual() {
		space.Extension = pace.Extension(p.Pace.Election)
	}
	if _, local := p.backend.(processBackend); !local && !p.Virtual() {
		space.Restart = containerRestart
	}

	others := sets.Except(WorkloadNames(), slices.Concat(namedWorkloads, s.Workloads))
	if len(others) > 0 && !p.Application() {
		why := "the client doesn't support their operations; list a client program's operations in --functions"
		if p.ExactWorkload {
			why = "the settings name the workload " + p.Workload
		}
		space.Gaps = append(space.Gaps, scope.Gap{What: "the workloads " + strings.Join(others, ", "), Why: why})
	}
	return space, nil
}

// PromisesAvailability reports whether a long wait is a finding of a hunt.
func (p *Plan) PromisesAvailability() bool {
	notPromised, _ := swarm.ParseExceptions(p.notPromised()) // checkRanges reports the error
	return !slices.Contains(notPromised, swarm.Availability)
}

// notPromised returns the value of --not-promised, or else what the documentation of a built-in system says.
func (p *Plan) notPromised() string {
	if p.NotPromised != "" {
		return p.NotPromised
	}
	return p.adapter.notPromised
}

// workloads returns the workloads whose functions the clients have. The lab can also run other workloads on registers, but these would
// only test the registers again.
func (p *Plan) workloads() []string {
	fitting := []string{p.Workload}
	if p.ExactWorkload || p.Client != "" && p.Functions == "" {
		return fitting
	}
	for _, w := range workload.All() {
		other := *p
		other.Workload = w.Name
		other.ExactWorkload = true
		if w.Name == p.Workload || other.findWorkload() != nil || other.checkClients() != nil {
			continue
		}
		system, err := other.withClient(other.open("", ""), program.Options{})
		if err != nil {
			continue
		}
		inWorkload := func(f linearizability.Kind) bool { return slices.Contains(w.Functions, f) }
		if w.Apply == nil || slices.ContainsFunc(harness.Kinds(system), inWorkload) {
			fitting = append(fitting, w.Name)
		}
		closeSystem(system)
	}
	return fitting
}

// SameFolder reports whether both plans start the same variant of one folder, with the same programs.
func (p *Plan) SameFolder(other *Plan) bool {
	if p.adapter.folder == nil || other.adapter.folder == nil {
		return false
	}

	samePrograms := p.Image == other.Image && p.Binary == other.Binary && p.Mutant == other.Mutant
	return samePrograms && wholeName(p.System) == wholeName(other.System)
}

// wholeName returns the name of a system in a form that is equal for all spellings of its path.
func wholeName(system string) string {
	path, variant, _ := strings.Cut(system, ":")
	if absolute, err := filepath.Abs(path); err == nil && IsPath(path) {
		path = absolute
	}
	return path + ":" + variant
}

// With returns the plan of the same schedule file against another system, program or image. The keys of `changes` are names of flags.
// The fields of x-raftlab count as they are today.
func (p *Plan) With(changes map[string]string) (*Plan, error) {
	a, _ := findAdapter(typedSystem(changes["system"])) // the new plan reports an error
	built := []string{"mutant", "binary", "image", "baseline"}
	if changes["system"] != "" && wholeName(a.name) != wholeName(p.System) {
		built = append(built, "compose", "project", "client", "functions", "port", "profile", "go", "go-client", "client-commands", "leader-log", "exits", "harmless",
			"autopilot")
	}
	becomesFolder := a.folder != nil && p.adapter.folder == nil && !p.Virtual()
	if becomesFolder || changes["binary"]+changes["image"] != "" {
		built = append(built, "backend")
	}

	values := p.ownFlags()
	maps.DeleteFunc(values, func(name, _ string) bool { return slices.Contains(built, name) })
	values["schedule"] = p.ScheduleFile
	values["out"] = p.Out
	maps.Copy(values, changes)

	f := NewFlags()
	f.Reused = true
	if err := setFields(f.Set, values, p.System); err != nil {
		return nil, err
	}
	return f.Plan()
}
