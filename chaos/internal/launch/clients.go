package launch

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"raftlab/chaos/internal/record/inferred"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// clients decides what executes the operations of a system: the user's client program, the requests in the http or grpc field of x-raftlab,
// or else the system's own adapter. The value never changes.
type clients struct {
	ClientSettings
	program     program.Options // see Plan.ClientProgram
	workload    workload.Workload
	isDescribed bool // see Plan.Described
	noFailover  bool
}

// connect adds the client program in --client, if any, to the system. The program writes its standard error to client.log.
func (c clients) connect(system harness.System, dir *harness.RunDir,
	broken context.CancelCauseFunc) (_ harness.System, disconnect func(), err error) {
	if c.isDescribed {
		system, err = c.withDescription(system)
		return system, func() { closeSystem(system) }, err
	}
	if c.Client == "" {
		return system, func() {}, nil
	}
	log, err := os.Create(dir.Path("client.log"))
	if err != nil {
		return nil, nil, err
	}
	c.program.Stderr = log
	c.program.Broken = func(err error) { broken(brokenClient{err}) }
	if system, err = c.around(system); err != nil {
		return nil, nil, errors.Join(err, log.Close())
	}
	return system, func() {
		closeSystem(system)
		log.Close()
	}, nil
}

// around returns the system with its operations executed by the client program or the described requests. Without either, it returns the
// system itself.
func (c clients) around(system harness.System) (harness.System, error) {
	if c.isDescribed {
		return c.withDescription(system)
	}
	if c.Client == "" && c.LeaderLog != "" {
		return nil, usage("--leader-log has no effect without a client program")
	}
	if c.Client == "" {
		return system, nil
	}
	options := c.program

	options.Functions = c.workload.Functions
	reportsLeader := false
	if c.Functions != "" {
		options.Functions = nil
		for name := range strings.SplitSeq(c.Functions, ",") {
			function := linearizability.Kind(strings.TrimSpace(name))
			if function == program.Status {
				reportsLeader = true
				continue
			}
			has := func(w workload.Workload) bool {
				return slices.Contains(slices.Concat(w.Functions, w.Optional), function)
			}
			// One list serves all workloads that the client can run.
			if function != harness.Peek && !has(c.workload) && !slices.ContainsFunc(workload.All(), has) {
				return nil, usage("--functions: workload %q has no operation %q, and neither does any other workload", c.workload.Name, function)
			}
			options.Functions = append(options.Functions, function)
		}
		if !slices.ContainsFunc(options.Functions, func(f linearizability.Kind) bool { return f != harness.Peek }) {
			// --functions status means all functions of the workload, and status
			options.Functions = slices.Concat(c.workload.Functions, options.Functions)
		}
	}

	s, err := program.New(system, options)
	if err != nil {
		return nil, err
	}
	if reportsLeader {
		return &program.LeaderSystem{System: s}, c.checkLeaderLog(true)
	}
	return c.withInferredLeader(s)
}

func (c clients) hasLeaderLog() bool { return c.LeaderLog != "" && c.LeaderLog != inferred.Off }

func (c clients) checkLeaderLog(hasStatus bool) error {
	switch {
	case c.hasLeaderLog() && hasStatus:
		return usage("--leader-log has no effect, because the client supports status")
	case c.hasLeaderLog() && c.noFailover:
		return usage("--leader-log has no effect with --no-failover")
	}
	return nil
}

// withInferredLeader wraps a client that reports no status, so that the lab infers the leader from logs or writes. It infers nothing for a
// system without failover, because there a wrong guess would change which outages are tolerated.
func (c clients) withInferredLeader(s inferred.Client) (_ harness.System, err error) {
	if c.noFailover || c.LeaderLog == inferred.Off {
		return s, c.checkLeaderLog(false)
	}

	finder := inferred.NewFinder(s)
	if c.hasLeaderLog() {
		finder.LeaderLog, err = inferred.Compile(c.LeaderLog)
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
