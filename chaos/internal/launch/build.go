package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/scratch"
	"raftlab/internal/host/usercache"
)

// setup is what a backend builds for one run.
type setup struct {
	stdout io.Writer
	temp   *scratch.Dir // for programs that only this run needs

	system       harness.System
	backend      harness.Backend
	tested       map[string]string // identifies the tested program for run.json, for example by its path and SHA-256
	build        string            // names the tested build in the header; empty if the header has named it already
	startTimeout time.Duration     // zero selects the default of chaos.Test
	discard      func() error      // removes images that were built only for this run; nil if there are none
}

func (s *setup) close() {
	if s.system != nil {
		closeSystem(s.system)
	}
	var discarded error
	if s.discard != nil {
		discarded = s.discard()
	}
	if err := errors.Join(discarded, s.temp.Close()); err != nil {
		fmt.Fprintf(s.stdout, "not removed: %s\n", humanize.OneLine(err))
	}
}

// Build removes what killed runs have left, builds missing programs and images, and creates the run directory. Call `cleanup` after the
// test. If the client program cannot work, the test calls `broken`, which should end its context.
//
// Build changes the plan. It replaces the backend `auto` with the real one, records what it has built, and may update the project, the
// machines, the schedule, the path of the client and the default of --recovery. To execute a plan several times, copy the Plan value before
// each Build.
func (p *Plan) Build(ctx context.Context, stdout io.Writer, broken context.CancelCauseFunc) (test chaos.Test, cleanup func(), err error) {
	if err := p.prepareFolder(); err != nil {
		return test, nil, err
	}

	if p.Backend == auto && p.backend == (processBackend{}) {
		fmt.Fprintln(stdout, whyNoDocker(p.noDocker)+"; using local processes. `"+ownname.Command()+" doctor` explains why.")
	}
	p.Backend = p.backend.name()
	if err := p.checkSettings(); err != nil {
		return test, nil, err
	}

	if err := p.removeLeftovers(ctx, stdout); err != nil {
		fmt.Fprintf(stdout, "not removed: %s\n", humanize.OneLine(err))
	}
	buildsImages := p.Compose != "" || len(p.virtual.imaged) > 0
	if buildsImages && !prepared() {
		_, _ = docker.RemoveOldImages(ctx, projectcopy.Repository, usercache.UnusedMax) // what stays only takes space
	}

	s := &setup{stdout: stdout}
	if s.temp, err = scratch.Make(); err != nil {
		return test, nil, err
	}
	defer func() {
		if err != nil {
			s.close()
		}
	}()

	p.built = cmp.Or(os.Getenv(BuiltVariable), s.temp.Path())
	if err := p.backend.build(ctx, p, s); err != nil {
		return test, nil, err
	}
	p.build = s.build
	if err := p.refuseImpossible(); err != nil { // after the build, because a probe may need the image
		return test, nil, err
	}

	dir, err := harness.CreateRunDir(p.Out, p.Scenario, int64(p.Schedule.Seed), time.Now())
	if err != nil {
		return test, nil, err
	}
	if err := p.application().prepare(s.system, p.Schedule, dir); err != nil {
		return test, nil, err
	}
	clients, err := p.clients()
	if err != nil {
		return test, nil, err
	}
	system, disconnect, err := clients.connect(s.system, dir, broken)
	if err != nil {
		return test, nil, err
	}

	test = chaos.Test{
		Scenario: p.Scenario, Schedule: p.LoadedSchedule(), System: system, Backend: probed{s.backend, p.able.backend}, Nodes: p.Nodes,
		StartTimeout: s.startTimeout, Dir: dir, About: p.Invocation().about(s.tested), Workload: p.workload, Bounds: p.Bounds, Pace: p.Pace,
		OperationTimeout: p.OperationTimeout, Promised: []string{p.Promised}, KeepGoing: p.KeepGoing, Exits: p.Exits, Harmless: p.Harmless,
		Autopilot: p.Autopilot,
	}
	test.About.Origin = p.sources().testedSource(s.temp.Path())
	cleanup = func() {
		disconnect()
		s.close()
	}
	return test, cleanup, nil
}

// BuildAhead builds the programs and images of the plan without a run, and leaves the plan as it is. A later Build finds them in the
// directory of BuiltVariable, or else in the caches of Go and Docker.
func (p Plan) BuildAhead(ctx context.Context) (err error) {
	if p.AsJob() { // its pod builds
		return nil
	}
	if err := p.prepareFolder(); err != nil {
		return err
	}

	s := &setup{stdout: io.Discard}
	if s.temp, err = scratch.Make(); err != nil {
		return err
	}
	defer s.close()
	return p.backend.build(ctx, &p, s)
}

func whyNoDocker(err error) string {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "Docker is not running"
	case errors.Is(err, os.ErrPermission):
		return "You don't have permission to use Docker"
	}
	return "The lab cannot use Docker"
}

// probed is a backend that remembers which faults it supports, so that the test doesn't repeat a probe of several seconds.
type probed struct {
	harness.Backend
	control.Able
}

// prepareFolder runs the `prepare` command of x-raftlab if that is still due, and repeats the checks that needed its files. It updates
// p.project and p.Client, and fits p.Schedule to the project again.
func (p *Plan) prepareFolder() error {
	if !p.project.unprepared {
		return nil
	}
	if err := p.project.section.Build(); err != nil {
		return fmt.Errorf("--system %s: %w", p.System, err)
	}

	p.project.unprepared = false
	if p.folderClient {
		p.Client = p.adapter.folder.Values()["client"] // only now it is known whether this is a file of the folder
	}
	if _, err := p.ClientProgram(); err != nil {
		return err
	}
	if !p.Virtual() { // the command may have changed the folders
		p.project.copied = nil
	}
	return p.adopt(&draft{Schedule: p.Schedule, origin: p.origin, unsupported: p.Unsupported})
}
