package launch

import (
	"context"
	"fmt"
	"os"
	"runtime"

	"github.com/spf13/pflag"

	"raftlab/harness/cluster/process"
	"raftlab/internal/harness/control"
)

// HasProcesses reports whether this machine can run nodes as local processes. Only tests change it.
var HasProcesses = runtime.GOOS == "linux"

// processBackend runs the nodes as local processes.
type processBackend struct{ ownNodes }

func (processBackend) name() string { return "process" }

func (processBackend) title() string { return "Local processes" }

func (processBackend) register(f *Flags, s *pflag.FlagSet) {
	s.StringVar(&f.Binary, "binary", "", "node binary, for --backend process")
	s.StringVar(&f.OldBinary, "binary-old", "",
		"older binary that the nodes start with and the upgrade fault replaces, for --backend process")
}

func (processBackend) accepts() []flagRule {
	return []flagRule{
		{flag: "binary", selects: true, other: "image"},
		{flag: "binary-old", selects: true, other: "image-old"},
		{flag: "mutant"},
	}
}

func (processBackend) resolve(p *Plan) (control.Able, error) {
	if p.programs.planted != nil && p.Binary != "" {
		return nil, usage("--mutant can't be used with --binary, because raftlab compiles the planted bug from source")
	}
	return process.Backend{DiskAgent: diskAgent(), OldBinary: p.programs.oldBuild()}, nil
}

func (processBackend) build(ctx context.Context, p *Plan, s *setup) error {
	binary, err := p.programs.findBinary(ctx, s.temp.Path())
	if err != nil {
		return err
	}

	sum, err := process.HashFile(binary) // identifies the program even if a later build replaces the file
	if err != nil {
		return err
	}
	s.tested = map[string]string{"binary": binary, "sha256": sum}
	what := binary
	if p.Binary == "" && p.adapter.name == raftd.name {
		what = DescribeRaftd(ctx, ".")
	}
	s.build = fmt.Sprintf("%s, sha256 %.12s", what, sum)

	var options process.Options
	if p.Schedule.Upgrades() {
		if options.OldBinary, err = p.programs.findOldBinary(ctx, s); err != nil {
			return err
		}
	}
	if p.Schedule.BreaksDisks() {
		options.DiskAgent = diskAgent()
	}
	s.system = p.opener.open("", binary)
	s.backend = process.Backend{Options: options}
	return nil
}

// diskAgent returns the command that simulates the disk of a node, which is a command of this program.
func diskAgent() []string {
	self, err := os.Executable()
	if err != nil {
		return nil
	}
	return []string{self}
}
