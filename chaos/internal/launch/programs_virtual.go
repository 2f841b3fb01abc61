package launch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"raftlab/chaos/mutants"
	"raftlab/harness/cluster/process"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/host/carried"
	"raftlab/internal/host/ownsource"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
)

// buildVirtual compiles the Go programs of the nodes for virtual time, with the old build if the schedule upgrades them.
func (ps programs) buildVirtual(ctx context.Context, s *setup, b *virtual.Programs, upgrades bool) (err error) {
	if pkg := cmp.Or(ps.Go, ps.adapter.program); pkg != "" {
		s.tested["go"] = pkg
	}
	if strings.Contains(ps.Go, "=") {
		err = ps.buildEach(ctx, s, b.Lab.Machines)
	} else if s.tested["go"] != "" {
		b.Binary, s.tested["sha256"], err = ps.buildGo(ctx, s, "new", overlay.Program{Package: ps.Go, Cover: ps.Cover}, ps.planted)
	}
	if err != nil {
		return err
	}

	if upgrades {
		if b.OldBinary, s.tested["sha256_old"], err = ps.buildGo(ctx, s, "old", overlay.Program{Package: ps.OldGo}, nil); err != nil {
			return err
		} else if s.tested["sha256_old"] == s.tested["sha256"] {
			return usage("--go-old %s is the same binary as %s, but an upgrade needs two different builds", ps.OldGo, s.tested["go"])
		}
	}

	return nil
}

// buildEach compiles the package of each service that --go names.
func (ps programs) buildEach(ctx context.Context, s *setup, all []machine.Machine) (err error) {
	named, _ := packagesOf(ps.Go) // resolve has checked the text
	for i := range all {
		m := &all[i]
		if pkg := named.of(m.Service); pkg != "" && err == nil {
			role := fmt.Sprint("service", slices.IndexFunc(named, func(n namedPackage) bool { return n.pkg == pkg }))
			m.Program, s.tested["sha256_"+m.Service], err = ps.buildGo(ctx, s, role, overlay.Program{Package: pkg}, nil)
		}
	}
	return err
}

// buildGo builds a package for virtual time. Without a package, it builds the program of the adapter.
func (ps programs) buildGo(ctx context.Context, s *setup, role string, program overlay.Program,
	planted *mutants.Mutant) (path, sum string, err error) {
	dir := filepath.Join(s.temp.Path(), role)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", "", err
	}
	compile := func(to string) error { return ps.compileGo(ctx, program, planted, to) }
	path, err = buildOnce(s.temp.Path(), filepath.Join(role, cmp.Or(ps.adapter.program, "node")), compile)
	if err != nil {
		return "", "", err
	}
	sum, err = hashOnce(s.temp.Path(), role, path)
	return path, sum, err
}

// hashOnce returns the SHA-256 of a program that buildOnce has built. To read it in each run would take a twentieth of a short run.
func hashOnce(own, role, program string) (string, error) {
	file, err := buildOnce(own, role+".sha256", func(to string) error {
		sum, err := process.HashFile(program)
		if err != nil {
			return err
		}
		return os.WriteFile(to, []byte(sum), 0o644)
	})
	if err != nil {
		return "", err
	}
	sum, err := os.ReadFile(file)
	return string(sum), err
}

// compileGo writes a program for virtual time to the file `to`. Outside a clone, raftd comes from the binaries that raftlab embeds.
func (ps programs) compileGo(ctx context.Context, program overlay.Program, planted *mutants.Mutant, to string) error {
	_, inClone := ownsource.CloneAround(".")
	isPlainRaftd := program.Package == "" && !program.Cover && planted == nil && ps.adapter.program == carried.Node
	if isPlainRaftd && !inClone {
		if content, err := carried.Read(carried.VirtualNode, runtime.GOARCH); err == nil {
			return os.WriteFile(to, content, 0o755)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	program, root, err := ps.located(ctx, program)
	if err != nil {
		return err
	}
	if program.Replace, err = patched(planted, root, filepath.Dir(to)); err != nil {
		return err
	}
	return overlay.Build(ctx, program, to)
}

// located adds where and how the go command finds a program. For the program of the adapter, it also returns the root of raftlab's source.
func (ps programs) located(ctx context.Context, program overlay.Program) (_ overlay.Program, root string, err error) {
	if f := ps.adapter.folder; f != nil {
		program.Dir = f.Dir
	}
	if ps.adapter.program == carried.Node {
		program.Flags = []string{"-tags", "lab"}
	}
	if program.Package == "" {
		if root, err = ps.sourceRoot(ctx); err != nil {
			return program, "", fmt.Errorf("cannot compile %s: %w, or pass --go", ps.adapter.program, err)
		}
		program.Dir = filepath.Join(root, ps.adapter.module)
		program.Package = ps.adapter.pkg
	}
	return program, root, nil
}

// sourceRoot returns the folder of raftlab's source. A planted bug and a system in a module of its own need a clone.
func (ps programs) sourceRoot(ctx context.Context) (string, error) {
	_, inClone := ownsource.CloneAround(".")
	if inClone || ps.planted != nil || ps.adapter.pkg != RaftdPackage {
		return mutants.ModuleRoot(".")
	}
	source, err := ownsource.Find(ctx)
	return source.Dir, err
}

// patched writes the files that a mutant changes to dir, and returns them by the paths of their originals.
func patched(m *mutants.Mutant, root, dir string) (map[string]string, error) {
	if m == nil {
		return nil, nil
	}
	path, err := m.Overlay(root, dir)
	if err != nil {
		return nil, err
	}
	var list struct{ Replace map[string]string }
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	return list.Replace, err
}
