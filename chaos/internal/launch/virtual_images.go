package launch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"raftlab/chaos/internal/launch/images"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/scratch"
	"raftlab/internal/virtual/machine"
)

// This file gets the images of the services that run in virtual time without Go source, and gives them disks.

// takeImages gets the images that the machines need, and returns them by service. Only an image shows all volumes of its service, and so
// which disk faults are possible. takeImages therefore updates p.virtual, p.project and p.able.
func (p *Plan) takeImages(ctx context.Context, temp string) (map[string]images.Image, error) {
	if len(p.virtual.imaged) == 0 {
		return nil, nil
	}
	all, err := p.virtual.loadImages(ctx, &p.project, temp)
	if err != nil {
		return nil, err
	}

	p.virtual.chooseDisks(p.project, p.Schedule.BreaksDisks(), p.IgnoreFsync)
	p.able.backend = control.Remember(virtual.Programs{OldBinary: p.programs.oldBuild(), Lab: p.virtual.lab})
	return all, nil
}

// loadImages builds or pulls the images, and reads the machines again. The runs of one hunt ask Docker only once. Virtual time then
// begins on the day after the last image was built, so that its certificates are valid.
func (v *virtualNodes) loadImages(ctx context.Context, pr *userProject, temp string) (map[string]images.Image, error) {
	defer sayIfSlow(ctx, "building and unpacking the images for virtual time; the first time can take minutes").Stop()

	path, err := buildOnce(temp, "images.json", func(to string) error { return v.writeImages(ctx, *pr, to) })
	if err != nil {
		return nil, fmt.Errorf("--system %s --backend virtual: %w", pr.name, err)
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
		if day := image.Created.UTC().Truncate(24*time.Hour).AddDate(0, 0, 1); !v.hasDate && day.After(v.start) {
			v.start = day
		}
	}

	return all, v.read(pr, all)
}

// learnImages calls takeImages for a plan that won't be built, so that a hunt knows which disk faults are possible. It changes the plan in
// the same way.
func (p *Plan) learnImages() error {
	temp, err := scratch.Make()
	if err != nil {
		return err
	}
	_, err = p.takeImages(context.Background(), temp.Path())
	return errors.Join(err, temp.Close())
}

// writeImages has Docker build or pull the images, and writes their descriptions to a file.
func (v *virtualNodes) writeImages(ctx context.Context, pr userProject, to string) error {
	project, err := readFolder(pr.folder, pr.spares().asNodes(pr.ProjectSettings).Profile)
	if err != nil {
		return err
	}
	all, err := images.Get(ctx, project, v.imaged, project.Environment.Values())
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
func (v *virtualNodes) chooseDisks(pr userProject, breaksDisks, ignoresFsync bool) {
	v.lab.Disks, v.lab.NoDisks = nil, nil
	for _, m := range v.lab.Machines {
		named := slices.Contains(pr.onDisks(), m.Service)
		if m.Container == nil || m.Container.Root == "" {
			continue
		}
		owns := slices.ContainsFunc(m.Volumes(), func(volume machine.Mount) bool { return v.lab.Owner(volume) == m.Name })
		needed := named || !m.Beside && !pr.isApplication()
		recorded := needed && breaksDisks || ignoresFsync
		switch {
		case owns && recorded:
			v.lab.Disks = append(v.lab.Disks, m.Name)
			for _, volume := range m.Volumes() {
				if !volume.ReadOnly && v.lab.Owner(volume) != m.Name {
					limit := fmt.Sprintf("no disk fault hit %s of %s, because it is shared, or a single file", volume.Target, m.Name)
					v.lab.Limits = append(v.lab.Limits, limit)
				}
			}
		case !owns && needed && v.lab.NoDisks == nil:
			v.lab.NoDisks = fmt.Errorf("disk faults hit only volumes, but %s has none of its own; add one for its data", m.Name)
		}
	}
}
