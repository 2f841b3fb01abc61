package launch

import (
	"cmp"
	"context"
	"strings"

	"raftlab/chaos/mutants"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/virtual/overlay"
)

// programs finds or builds what the nodes run: a binary, an image, or a Go program for virtual time. It never changes; what it has
// built goes into the setup of a run.
type programs struct {
	ProgramSettings
	adapter adapter
	planted *mutants.Mutant // nil without --mutant
}

// oldBuild returns the program or image that the nodes run before the fault `upgrade`, or an empty string. With --mutant, this is raftd
// without the planted bug.
func (ps programs) oldBuild() string {
	if old := cmp.Or(ps.OldBinary, ps.OldImage, ps.OldGo); old != "" || ps.planted == nil {
		return old
	}
	return raftd.program
}

// checkPrograms returns an error if a program, package or image that the request names does not exist.
func (ps programs) checkPrograms(ctx context.Context) error {
	for _, named := range []struct {
		flag, value string
		check       func(ctx context.Context, flag, value string) error
	}{
		{"--binary", ps.Binary, checkBinary}, {"--binary-old", ps.OldBinary, checkBinary},
		{"--image", ps.Image, ps.checkImage}, {"--image-old", ps.OldImage, ps.checkImage},
		{"--go", ps.Go, ps.checkPackages}, {"--go-old", ps.OldGo, ps.checkPackage}, {"--go-client", ps.GoClient, ps.checkPackage},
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

func (ps programs) checkImage(ctx context.Context, flag, name string) error {
	if name == ps.adapter.image || docker.Available(ctx) != nil { // a run builds the first, and reports the second
		return nil
	}
	if _, err := docker.FindImage(ctx, name); err != nil {
		return usage("%s: %w", flag, err)
	}
	return nil
}

func (ps programs) checkPackages(ctx context.Context, flag, text string) error {
	all, err := packagesOf(text)
	for _, named := range all {
		err = cmp.Or(err, ps.checkPackage(ctx, flag, named.pkg))
	}
	return err
}

func (ps programs) checkPackage(ctx context.Context, flag, name string) error {
	if strings.Contains(name, "@") { // only a download shows whether a release exists
		return nil
	}
	program, _, err := ps.located(ctx, overlay.Program{Package: name})
	if err == nil {
		_, err = overlay.Packages(ctx, program)
	}
	if err != nil {
		return usage("%s %s: %w", flag, name, err)
	}
	return nil
}
