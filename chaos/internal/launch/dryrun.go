package launch

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// DryRun returns the error with which Build or the start of the copy would refuse a plan that Resolve has accepted. It builds nothing.
func (p *Plan) DryRun(ctx context.Context) error {
	if err := p.checkSettings(); err != nil {
		return err
	}
	if !p.AsJob() { // the programs of a pod are in its image
		if err := p.programs.checkPrograms(ctx); err != nil {
			return err
		}
	}

	_, isComposed := p.backend.(composeBackend)
	if !isComposed || p.Project != "" || p.Application() { // Resolve has planned the copy of an application
		return nil
	}
	_, err := p.project.planCopy(ctx)
	return err
}

// CheckOut returns an error if no directory can be made below `out`. It leaves none behind.
func CheckOut(out string) error {
	dir := filepath.Clean(out)
	info, err := os.Stat(dir)
	for (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		info, err = os.Stat(dir)
	}

	if err == nil && !info.IsDir() {
		return usage("--out %s: %s is not a directory", out, dir)
	}
	if err == nil {
		var probe string
		probe, err = os.MkdirTemp(dir, ".raftlab-")
		err = cmp.Or(err, os.Remove(probe))
	}
	if err != nil {
		return usage("--out %s: cannot write to %s: %w", out, dir, err)
	}
	return nil
}
