// Package launch prepares a run for the commands of raftlab. A command fills in a Request, directly or through Flags:
//
//	plan, err := launch.Resolve(request)
//	test, cleanup, err := plan.Build(ctx, stdout, cancel)
//	defer cleanup()
//	result, err := plan.Run(ctx, test)
//
// Resolve finds the mistakes of the user and makes the schedule, and Build has all effects. Errors that wrap control.ErrOption are
// mistakes of the user. Each backend is one file: see the interface `backend`.
package launch

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/promise"
	"raftlab/chaos/mutants"
	"raftlab/chaos/schedule"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/compose/folder"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/host/ownname"
	"raftlab/internal/virtual/machine"
)

// Plan is a checked request, with its defaults filled in, and its schedule.
type Plan struct {
	Request
	Asked        Request // without the defaults
	Schedule     schedule.Schedule
	Unsupported  []string // fault types that the scenario leaves out, with the reasons
	Listed       bool     // the run is one of several that `raftlab run` lists in a table
	KeepsFailure bool     // a failed run keeps its programs, and gets a folder to send

	origin   string // where the schedule comes from, for errors
	built    string // the directory with the programs of the last Build
	build    string // what the last Build has built, for the header
	emulated bool   // the system lacks the operations of the workload, so the clients compose them from registers
	backend  backend
	noDocker error        // why the backend `auto` stands for local processes
	able     control.Able // says which faults are possible, and remembers the answers
	adapter  adapter
	section  *folder.Folder // that of the adapter, or that of a project with raftd nodes; may be nil
	workload workload.Workload
	token    string // content of --token-file
	planted  *mutants.Mutant
	lab      *machine.Setup // nil unless the run is in virtual time
	lacksLab func() bool    // reports whether raftd runs without --lab; nil if the lab starts raftd
	running  []string       // the image of each node, if --project runs raftd
	services []string       // of the compose project; nil until compose has listed them, which can take a second
	leftOut  []string       // the services that virtual time does not run
	imaged   []string       // the services whose images virtual time needs
	start    time.Time      // of virtual time

	fromContexts []string // see machines.Result

	copied *projectcopy.Plan // nil unless the lab makes a private copy of a project, and could read it

	unmaskedSettings map[string]string // by the lines of the schedule, which have stars for a secret

	huntValues map[string]string // the fields that SetHuntFields has given to the flags of a hunt

	folderClient bool // the client is the one that the folder of the system names
	unprepared   bool // the folder has a command `prepare`, which Build has not executed yet
}

// Resolve checks a request, and makes its schedule. It builds nothing, writes nothing, and executes no command of the user. It may ask
// Docker, docker compose or kubectl which nodes exist and which faults are possible; for disk faults, this mounts a simulated disk.
func Resolve(r Request) (*Plan, error) {
	p := &Plan{Request: r, Asked: r}
	if err := p.readSchedule(); err != nil {
		return nil, err
	}
	p.completeLoad()

	seed := rand.Uint64N(1_000_000)
	if p.Seed != "" {
		var err error
		if seed, err = strconv.ParseUint(p.Seed, 10, 63); err != nil {
			return nil, usage("--seed %q is not a whole number from 0 to 2^63-1", p.Seed)
		}
	}

	steps := []func() error{
		p.checkRanges, p.findWorkload, p.findSystem, p.checkDescription, p.checkPromises, p.checkApplication, p.readToken,
		p.findMutant, p.resolveBackend, p.checkCommands, p.checkClients,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}

	if err := p.makeSchedule(seed); err != nil {
		return nil, err
	}
	if err := p.maskSettings(); err != nil {
		return nil, err
	}
	p.Asked.Settings = p.Asked.withoutSecrets()
	p.Asked.Texts = p.texts()
	return p, nil
}

// WithSeed resolves the plan again, with another value of Request.Seed. Call it before Build.
func (p *Plan) WithSeed(seed string) (*Plan, error) {
	r := p.Request
	r.Seed = seed
	again, err := Resolve(r)
	if err != nil {
		return nil, err
	}

	again.Scenario = p.Scenario // a file in a folder of schedules gives its name to the run
	again.Listed = p.Listed
	again.KeepsFailure = p.KeepsFailure
	return again, nil
}

func (p *Plan) checkRanges() error {
	return cmp.Or(p.checkLoad(func(string) bool { return true }), Within("at-leader", p.AtLeader, 0, p.Clients),
		Within("value-size", p.ValueSize, 0, 1<<20), Within("terms-max", p.Bounds.Terms, 0, CountMax), Within("port", p.Port, 0, 65535))
}

// checkPromises needs the system, which may have a default for --not-promised.
func (p *Plan) checkPromises() error {
	notPromised, err := swarm.ParseExceptions(p.notPromised())
	if err != nil {
		return usage("--not-promised: %w", err)
	}
	if _, err := liveness.Parse(p.Promised); err != nil {
		return usage("--promised: %w", err)
	}
	if _, err := exits.Compile(p.Exits); err != nil {
		return usage("--exits: %w", err)
	}
	if _, err := panics.Harmless(p.Harmless); err != nil {
		return usage("--harmless: %w", err)
	}

	for word := range strings.FieldsSeq(strings.ReplaceAll(p.Promised, ",", " ")) {
		if word == "all" { // means all others
			continue
		}
		kind, _ := fault.KindOf(word) // any other word stays
		for _, name := range append(promise.ExtrasNamed(word), word, string(kind)) {
			if slices.Contains(notPromised, name) {
				return usage("%s is in both --promised and --not-promised; remove it from one list, or pass none", name)
			}
		}
	}
	return nil
}

func (p *Plan) findWorkload() (err error) {
	if slices.Contains(WorkloadNames(), p.Workload+"s") { // Jepsen and --model say "register"
		p.Workload += "s"
	}
	if p.workload, err = workload.Find(p.Workload); err != nil {
		return usage("--workload: %w", err)
	}
	if err := p.findModel(); err != nil {
		return err
	}
	if p.Level != "" {
		if p.workload, err = p.workload.Promising(p.Level); err != nil {
			return usage("--level %s: %w", p.Level, err)
		}
	}
	return nil
}

func (p *Plan) findSystem() (err error) {
	if p.System != "" {
		if p.adapter, err = findAdapter(p.System); err != nil {
			return err
		}
		p.System = p.adapter.name
	}
	if err := p.readSecrets(); err != nil {
		return err
	}

	p.section = p.adapter.folder
	if p.adapter.name == raftd.name && p.Compose != "" {
		p.section = sectionOfRaftd(p.Compose)
	}
	p.unprepared = p.section != nil && p.section.Prepare != "" && !prepared()

	if f := p.adapter.folder; f != nil {
		if _, missing := program.Command(p.Client); missing != nil && p.Client != "" && p.Client == f.Flags["client"] {
			p.Client = f.Values()["client"] // the request is from before `prepare` has built the file
		}
		p.folderClient = p.Client == f.Values()["client"]
	}
	return nil
}

func (p *Plan) findMutant() error {
	if p.Mutant == "" {
		return nil
	}
	if p.System != raftd.name {
		return usage("--mutant %s changes raftd, but --system selects %s; omit --system", p.Mutant, p.System)
	}
	m, err := mutants.Find(p.Mutant)
	if err != nil {
		return usage("%w", err)
	}
	if m.NeedsLab() {
		return mutants.ClientBugError{Mutant: m}
	}
	if !m.InProgram() {
		return usage("--mutant %s doesn't change raftd's code, so no run can catch it; run %s bugs %[1]s", p.Mutant, ownname.Command())
	}
	p.planted = &m
	return nil
}

func (p *Plan) resolveBackend() (err error) {
	p.Backend = cmp.Or(p.Backend, auto)
	if p.backend, err = findBackend(p.Backend); err != nil {
		return err
	}
	if !p.Adopted() && !(p.Virtual() && p.adapter.folder != nil) {
		if err := Within("nodes", p.Nodes, NodesMin, NodesMax); err != nil {
			return err
		}
	}

	if p.Backend == auto && HasProcesses { // otherwise the run ends with the error of Docker
		p.noDocker = docker.Available(context.Background())
	}
	if p.noDocker != nil {
		p.backend = processBackend{}
	}
	able, err := p.backend.resolve(p)
	p.able = control.Remember(able)
	return err
}

// checkClients returns an error if the clients cannot execute the workload.
func (p *Plan) checkClients() error {
	if p.Application() {
		return nil
	}
	system, err := p.withClient(p.open("", ""), program.Options{})
	if err != nil {
		return err
	}
	defer closeSystem(system)
	if _, err := loadgen.Prepare(system, p.workload, p.Keys); err != nil {
		return usage("--workload %s, --system %s: %w", p.Workload, system.Name(), err)
	}
	p.emulated = loadgen.Emulates(system, p.workload)
	return nil
}

// Adopted reports whether the nodes belong to the user, as in a compose project. Otherwise, the lab creates the nodes.
func (p *Plan) Adopted() bool { return p.backend.owner() != "" }

// Subject returns the name of the system. If there is no --system, Subject returns the name of the project or of the pods.
func (p *Plan) Subject() string {
	return cmp.Or(p.System, p.Project, p.Compose, p.Selector)
}
