package launch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/launch/images"
	"raftlab/harness/cluster/process"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/scratch"
	"raftlab/internal/virtual/machine"
)

// This file is about what runs in virtual time without the overlay: services from their images, and a client in any language.

// supervised reports whether the run needs a supervisor.
func (p *Plan) supervised() bool { return p.lab.HasImages() || p.Client != "" && p.GoClient == "" }

// ImageServices returns the services whose images Docker builds or pulls for a run in virtual time.
func (p *Plan) ImageServices() []string { return p.imaged }

// takeImages gives the machines of the plan their images. The runs of one hunt ask Docker only once. Virtual time then begins on the day
// after the last image was built, so that its certificates are valid.
func (p *Plan) takeImages(ctx context.Context, temp string) (map[string]images.Image, error) {
	if len(p.imaged) == 0 {
		return nil, nil
	}
	defer sayIfSlow(ctx, "building and unpacking the images for virtual time; the first time can take minutes").Stop()

	path, err := buildOnce(temp, "images.json", func(to string) error { return p.writeImages(ctx, to) })
	if err != nil {
		return nil, fmt.Errorf("--system %s --backend virtual: %w", p.System, err)
	}

	var all map[string]images.Image
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	if err != nil {
		return nil, err
	}

	for service, image := range all {
		if err := image.Hold(ctx); err != nil {
			return nil, fmt.Errorf("the image of %s: %w", service, err)
		}
		if day := image.Created.UTC().Truncate(24*time.Hour).AddDate(0, 0, 1); p.Date == "" && day.After(p.start) {
			p.start = day
		}
	}

	if err := p.resolveMachines(all); err != nil {
		return nil, err
	}
	p.chooseDisks()
	p.able = control.Remember(virtual.Programs{OldBinary: p.oldBuild(), Lab: p.lab})
	return all, nil
}

// learnImages is takeImages for a plan that is not built.
func (p *Plan) learnImages() error {
	temp, err := scratch.Make()
	if err != nil {
		return err
	}
	_, err = p.takeImages(context.Background(), temp.Path())
	return errors.Join(err, temp.Close())
}

func (p *Plan) writeImages(ctx context.Context, to string) error {
	f := p.adapter.folder
	project, err := readFolder(f, p.spares().asNodes(p.Settings).Profile)
	if err != nil {
		return err
	}
	all, err := images.Get(ctx, project, p.imaged, project.Environment.Values())
	if err != nil {
		return err
	}
	text, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return os.WriteFile(to, text, 0o600)
}

// chooseDisks puts the volumes on simulated disks if the schedule needs them, because each call of a recorded file costs time. As in
// containers, a service of an application gets one only if a fault names it.
func (p *Plan) chooseDisks() {
	p.lab.Disks, p.lab.NoDisks = nil, nil
	for _, m := range p.lab.Machines {
		named := slices.Contains(p.onDisks(), m.Service)
		if m.Container == nil || m.Container.Root == "" {
			continue
		}
		owns := slices.ContainsFunc(m.Volumes(), func(v machine.Mount) bool { return p.lab.Owner(v) == m.Name })
		needed := named || !m.Beside && !p.Application()
		recorded := needed && p.Schedule.BreaksDisks() || p.IgnoreFsync
		switch {
		case owns && recorded:
			p.lab.Disks = append(p.lab.Disks, m.Name)
			for _, v := range m.Volumes() {
				if !v.ReadOnly && p.lab.Owner(v) != m.Name {
					limit := fmt.Sprintf("no disk fault hit %s of %s, because it is shared, or a single file", v.Target, m.Name)
					p.lab.Limits = append(p.lab.Limits, limit)
				}
			}
		case !owns && needed && p.lab.NoDisks == nil:
			p.lab.NoDisks = fmt.Errorf("disk faults hit only volumes, but %s has none of its own; add one for its data", m.Name)
		}
	}
}

// findsPrograms matches the variables with which a client finds its interpreter and its libraries. It gets no others from the user's shell,
// because a seed must repeat its run in another one.
var findsPrograms = regexp.MustCompile(`^(\w*PATH|\w*HOME|\w+_ROOT|VIRTUAL_ENV|LANG)=`)

// clientMachine returns the user's machine, on which a client in any language runs, and the hash of the client if it is a file.
func (p *Plan) clientMachine(temp string) (m machine.Machine, sum string, err error) {
	client, err := p.ClientProgram()
	if err != nil {
		return m, "", err
	}
	m = machine.Machine{Args: client.Command, WorkDir: "/", Container: &machine.Container{Root: "/"}}
	m.Container.UID = uint32(os.Getuid())
	m.Container.GID = uint32(os.Getgid())
	inherited := slices.DeleteFunc(slices.Sorted(slices.Values(os.Environ())), func(v string) bool { return !findsPrograms.MatchString(v) })

	m.Env = slices.Concat(client.Env, inherited, []string{"TMPDIR=/dev/shm"}) // no other directory can change
	if len(m.Args) > 1 {                                                      // the arguments may be relative paths
		m.WorkDir, err = os.Getwd()
	}

	if err != nil || !strings.ContainsRune(m.Args[0], filepath.Separator) {
		return m, "", err
	}
	if m.Args[0], err = filepath.Abs(m.Args[0]); err == nil {
		sum, err = process.HashFile(m.Args[0])
		m.Args = withoutShim(temp, m.Args, m.Env)
	}
	return m, sum, err
}
