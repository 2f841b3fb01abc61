package launch

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"raftlab/chaos/mutants"
	"raftlab/harness/cluster/process"
	"raftlab/internal/host/carried"
	"raftlab/internal/host/origin"
	"raftlab/internal/host/ownsource"
)

// findBinary returns the path of the node program. With --mutant, findBinary compiles raftd with the planted bug.
// New builds are written to `scratch`.
func (ps programs) findBinary(ctx context.Context, scratch string) (string, error) {
	switch {
	case ps.planted != nil:
		return ps.buildMutant(ctx, scratch)
	case ps.Binary != "":
		return ps.Binary, executable("--binary", ps.Binary)
	}
	return ps.adapter.ownBinary(ctx, scratch)
}

func (ps programs) buildMutant(ctx context.Context, scratch string) (string, error) {
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		return "", fmt.Errorf("--mutant %s: %w", ps.Mutant, err)
	}
	return buildOnce(scratch, "raftd", func(path string) error { return ps.planted.Build(ctx, root, path) })
}

// findOldBinary returns the program that the nodes run before the fault `upgrade`, and adds it to s.tested.
func (ps programs) findOldBinary(ctx context.Context, s *setup) (string, error) {
	path := ps.OldBinary
	if path == "" {
		var err error
		if path, err = ps.adapter.ownBinary(ctx, s.temp.Path()); err != nil {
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

func (a adapter) compile(ctx context.Context, dir string) (string, error) {
	if a.pkg == "" {
		return "", usage("--system %s needs --image or --binary", a.name)
	}
	if a.pkg == RaftdPackage {
		return buildOnce(dir, a.program, func(path string) error { return compileRaftd(ctx, path) })
	}

	root, err := mutants.ModuleRoot(".") // Go does not fetch the modules inside of ours
	if err != nil {
		return "", fmt.Errorf("cannot compile %s: %w, or pass --binary", a.program, err)
	}
	return buildOnce(dir, a.program, func(path string) error { return mutants.GoBuild(ctx, filepath.Join(root, a.module), path, a.pkg) })
}

func compileRaftd(ctx context.Context, path string) error {
	defer sayIfSlow(ctx, "compiling raftd; later runs only recompile what changed").Stop()

	from, err := origin.OfRaftd(ctx, ".")
	if err != nil {
		return fmt.Errorf("cannot compile raftd: %w", err)
	}
	binary, err := from.Binary(ctx, carried.Node, runtime.GOOS, runtime.GOARCH)
	if err != nil {
		return err
	}
	return os.WriteFile(path, binary, 0o755)
}

// RaftdPackage is the source of raftd, relative to the root of the module.
const RaftdPackage = "./node/cmd/raftd"
