package launch

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/pflag"

	"raftlab/chaos/mutants"
	"raftlab/harness/cluster/process"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownsource"
)

// HasProcesses reports whether this machine can run nodes as local processes. Only tests change it.
var HasProcesses = runtime.GOOS == "linux"

// processBackend runs the nodes as local processes.
type processBackend struct{ ownNodes }

func (processBackend) name() string  { return "process" }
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
	if p.planted != nil && p.Binary != "" {
		return nil, usage("--mutant can't be used with --binary, because raftlab compiles the planted bug from source")
	}
	return process.Backend{Options: process.Options{DiskAgent: diskAgent(), OldBinary: p.oldBuild()}}, nil
}

func (processBackend) build(ctx context.Context, p *Plan, s *setup) error {
	binary, err := p.findBinary(ctx, s.temp.Path())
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

	old, err := p.findOldBinary(ctx, s)
	if err != nil {
		return err
	}

	options := process.Options{OldBinary: old}
	if p.Schedule.BreaksDisks() {
		options.DiskAgent = diskAgent()
	}
	s.system = p.open("", binary)
	s.backend = process.Backend{Options: options}
	return nil
}

// findBinary returns the path of the node program. With --mutant, findBinary compiles raftd with the planted bug.
// New builds are written to `scratch`.
func (p *Plan) findBinary(ctx context.Context, scratch string) (string, error) {
	switch {
	case p.planted != nil:
		return p.buildMutant(ctx, scratch)
	case p.Binary != "":
		return p.Binary, executable("--binary", p.Binary)
	}
	return p.adapter.ownBinary(ctx, scratch)
}

func (p *Plan) buildMutant(ctx context.Context, scratch string) (string, error) {
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		return "", fmt.Errorf("--mutant %s: %w", p.Mutant, err)
	}
	return buildOnce(scratch, "raftd", func(path string) error { return p.planted.Build(ctx, root, path) })
}

// OwnRaftd returns the path of a raftd with the hooks for the lab. It may write the program to `scratch`.
func OwnRaftd(ctx context.Context, scratch string) (string, error) {
	return raftd.ownBinary(ctx, scratch)
}

// ownBinary returns the default of --binary. A binary beside raftlab may be outdated, so raftd comes from there only if there is no source.
func (a adapter) ownBinary(ctx context.Context, scratch string) (string, error) {
	beside := besideLab(a.program)
	if a.name != raftd.name && beside != "" {
		return beside, nil
	}

	binary, err := a.compile(ctx, scratch)
	if errors.Is(err, ownsource.ErrNotFound) && beside != "" {
		return beside, nil
	}
	return binary, err
}

// besideLab returns the path of a binary in the directory of raftlab, or an empty string if there is none.
func besideLab(name string) string {
	self, err := os.Executable()
	path := filepath.Join(filepath.Dir(self), name)
	if err != nil || executable("", path) != nil {
		return ""
	}
	return path
}

func executable(flag, path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return usage("%s %s does not exist; pass the path to the node binary", flag, path)
	case err != nil:
		return usage("%s: %w", flag, err)
	case info.IsDir() || info.Mode()&0o111 == 0:
		return usage("%s %s is not an executable", flag, path)
	}
	return nil
}

// findOldBinary returns the program that the nodes run before the fault `upgrade`, and adds it to s.tested. Without such a fault,
// it returns an empty string.
func (p *Plan) findOldBinary(ctx context.Context, s *setup) (string, error) {
	if !p.Schedule.Upgrades() {
		return "", nil
	}

	path := p.OldBinary
	if path == "" {
		var err error
		if path, err = p.adapter.ownBinary(ctx, s.temp.Path()); err != nil {
			return "", err
		}
	} else if err := executable("--binary-old", path); err != nil {
		return "", err
	}

	sum, err := process.HashFile(path)
	if err != nil {
		return "", fmt.Errorf("the old build: %w", err)
	}
	if sum == s.tested["sha256"] {
		return "", usage("--binary-old %s is the same binary as %s, but an upgrade needs two different builds", path, s.tested["binary"])
	}
	s.tested["binary_old"] = path
	s.tested["sha256_old"] = sum
	return path, nil
}

// diskAgent returns the command that simulates the disk of a node, which is a command of this program.
func diskAgent() []string {
	self, err := os.Executable()
	if err != nil {
		return nil
	}
	return []string{self}
}
