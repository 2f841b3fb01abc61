package launch

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/virtual/overlay"
)

// DryRun returns the error with which Build or the start of the copy would refuse a plan that Resolve has accepted. It builds nothing.
func (p *Plan) DryRun(ctx context.Context) error {
	if err := p.checkSettings(); err != nil {
		return err
	}
	if !p.AsJob() { // the programs of a pod are in its image
		if err := p.checkPrograms(ctx); err != nil {
			return err
		}
	}

	_, isComposed := p.backend.(composeBackend)
	if !isComposed || p.Project != "" || p.Application() { // Resolve has planned the copy of an application
		return nil
	}
	_, err := p.planCopy(ctx)
	return err
}

// checkPrograms returns an error if a program, package or image that the request names does not exist.
func (p *Plan) checkPrograms(ctx context.Context) error {
	for _, named := range []struct {
		flag, value string
		check       func(ctx context.Context, flag, value string) error
	}{
		{"--binary", p.Binary, checkBinary}, {"--binary-old", p.OldBinary, checkBinary},
		{"--image", p.Image, p.checkImage}, {"--image-old", p.OldImage, p.checkImage},
		{"--go", p.Go, p.checkPackages}, {"--go-old", p.OldGo, p.checkPackage}, {"--go-client", p.GoClient, p.checkPackage},
	} {
		if named.value == "" {
			continue
		}
		if err := named.check(ctx, named.flag, named.value); err != nil {
			return err
		}
	}
	return nil
}

func checkBinary(_ context.Context, flag, path string) error { return executable(flag, path) }

func (p *Plan) checkImage(ctx context.Context, flag, name string) error {
	if name == p.adapter.image || docker.Available(ctx) != nil { // a run builds the first, and reports the second
		return nil
	}
	if _, err := docker.FindImage(ctx, name); err != nil {
		return usage("%s: %w", flag, err)
	}
	return nil
}

func (p *Plan) checkPackages(ctx context.Context, flag, text string) error {
	all, err := packagesOf(text)
	for _, named := range all {
		err = cmp.Or(err, p.checkPackage(ctx, flag, named.pkg))
	}
	return err
}

func (p *Plan) checkPackage(ctx context.Context, flag, name string) error {
	if strings.Contains(name, "@") { // only a download shows whether a release exists
		return nil
	}
	program, _, err := p.located(ctx, overlay.Program{Package: name})
	if err == nil {
		_, err = overlay.Packages(ctx, program)
	}
	if err != nil {
		return usage("%s %s: %w", flag, name, err)
	}
	return nil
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
