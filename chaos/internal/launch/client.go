package launch

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/record/inferred"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/compose/setting"
	"raftlab/linearizability"
)

// ClientProgram returns the command and the environment of --client, or an error if the program does not exist. It does not look for a
// program that is in the image of --in-cluster, or that Build may still compile.
func (p *Plan) ClientProgram() (client program.Options, err error) {
	if p.adapter.folder != nil {
		client.Env = p.adapter.folder.Env()
	}
	variables, _ := setting.Split(p.nodeSettings()...) // a client may create the table or the bucket that a setting concerns
	client.Env = setting.Replace(client.Env, variables...)
	if p.Virtual() {
		client.Spawn = p.spawn
	}
	if p.Client == "" || p.AsJob() || p.unprepared || p.GoClient != "" {
		client.Command = strings.Fields(p.Client)
		return client, nil
	}

	client.Command, err = program.Command(p.Client)
	switch {
	case err == nil:
		return client, nil
	case p.folderClient:
		return client, usage("--system %s: the client in %s: %w", p.System, p.Compose, err)
	}
	return client, usage("--client: %w", err)
}

// withClient lets the program in --client, if any, execute the operations of the system.
func (p *Plan) withClient(system harness.System, options program.Options) (harness.System, error) {
	if p.Described() {
		return p.withDescription(system)
	}
	if p.Client == "" && p.LeaderLog != "" {
		return nil, usage("--leader-log has no effect without a client program")
	}
	if p.Client == "" {
		return system, nil
	}
	client, err := p.ClientProgram()
	if err != nil {
		return nil, err
	}

	options.Command = client.Command
	options.Env = client.Env
	options.Spawn = client.Spawn
	options.KeepShared = p.Virtual()

	options.Functions = p.workload.Functions
	reportsLeader := false
	if p.Functions != "" {
		options.Functions = nil
		for name := range strings.SplitSeq(p.Functions, ",") {
			function := linearizability.Kind(strings.TrimSpace(name))
			if function == program.Status {
				reportsLeader = true
				continue
			}
			has := func(w workload.Workload) bool {
				return slices.Contains(slices.Concat(w.Functions, w.Optional), function)
			}
			// One list serves all workloads that the client can run.
			if function != harness.Peek && !has(p.workload) && !slices.ContainsFunc(workload.All(), has) {
				return nil, usage("--functions: workload %q has no operation %q, and neither does any other workload", p.Workload, function)
			}
			options.Functions = append(options.Functions, function)
		}
		if !slices.ContainsFunc(options.Functions, func(f linearizability.Kind) bool { return f != harness.Peek }) {
			// --functions status means all functions of the workload, and status
			options.Functions = slices.Concat(p.workload.Functions, options.Functions)
		}
	}

	s, err := program.New(system, options)
	if err != nil {
		return nil, err
	}
	if reportsLeader {
		return &program.LeaderSystem{System: s}, p.checkLeaderLog(true)
	}
	return p.withInferredLeader(s)
}

func (p *Plan) hasLeaderLog() bool { return p.LeaderLog != "" && p.LeaderLog != inferred.Off }

func (p *Plan) checkLeaderLog(hasStatus bool) error {
	switch {
	case p.hasLeaderLog() && hasStatus:
		return usage("--leader-log has no effect, because the client supports status")
	case p.hasLeaderLog() && p.Pace.NoFailover:
		return usage("--leader-log has no effect with --no-failover")
	}
	return nil
}

// withInferredLeader is for a client that declares no status. Without failover, nothing is inferred: the leader then decides which outage
// is excused.
func (p *Plan) withInferredLeader(s inferred.Client) (_ harness.System, err error) {
	if p.Pace.NoFailover || p.LeaderLog == inferred.Off {
		return s, p.checkLeaderLog(false)
	}

	finder := inferred.NewFinder(s)
	if p.hasLeaderLog() {
		finder.LeaderLog, err = inferred.Compile(p.LeaderLog)
	}
	if err != nil {
		return nil, usage("--leader-log: %w", err)
	}
	return finder, nil
}

func closeSystem(s harness.System) {
	if c, ok := s.(interface{ Close() }); ok {
		c.Close()
	}
}
