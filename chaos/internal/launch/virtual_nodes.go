package launch

import (
	"cmp"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"raftlab/chaos/internal/launch/images"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/machine"
)

// virtualNodes are the machines of a run in virtual time. They are read from the project twice: when the plan is resolved, and again
// when their images exist. Each reading also tells the project which services run, and what a run copies.
type virtualNodes struct {
	packages         string // the value of --go
	hasDate          bool   // the user has chosen the day on which time begins
	hasForeignClient bool   // the client is no Go package

	lab          *machine.Setup // nil unless the run is in virtual time
	start        time.Time
	leftOut      []string // the services that do not run
	imaged       []string // the services that need their images
	fromContexts []string // see machines.Result
}

// read sets the machines from the project, and stores the services and the planned copy in pr. The error lists every reason why virtual
// time can't run the project.
func (v *virtualNodes) read(pr *userProject, built map[string]images.Image) error {
	result, err := readMachines(pr.folder, pr.ProjectSettings, v.packages, built)
	if err = cmp.Or(err, obstaclesOf(result)); err != nil {
		return usage("--system %s --backend virtual: %w", pr.name, err)
	}

	v.lab.Machines = result.Machines
	v.lab.Twins = result.Twins
	v.lab.Subnet = result.Subnet
	v.lab.Egress = &result.Egress
	v.lab.Limits = result.Limits
	v.leftOut = result.LeftOut
	v.imaged = result.Imaged
	v.fromContexts = result.FromContexts

	pr.services = nil
	for _, m := range result.Machines {
		pr.services = append(pr.services, m.Service)
	}
	pr.services = slices.Compact(pr.services)

	if err := v.planCopy(pr, result.Tools); err != nil {
		return usage("--system %s: %w", pr.name, err)
	}
	return nil
}

// planCopy sets pr.copied for the machines in virtual time, and tells their mounts which directories they need not copy.
func (v *virtualNodes) planCopy(pr *userProject, leftOut []projectcopy.Omission) error {
	views := map[string][]projectcopy.View{} // by the folder
	var copies []*machine.Mount
	for _, m := range slices.AppendSeq(slices.Clone(v.lab.Machines), maps.Values(v.lab.Twins)) {
		if m.Container == nil {
			continue
		}
		var targets []string
		for _, mount := range m.Container.Mounts {
			targets = append(targets, mount.Target)
		}
		for i, mount := range m.Container.Mounts {
			if copiesUserFiles(mount) {
				views[mount.Source] = append(views[mount.Source], projectcopy.View{Target: mount.Target, Mounts: targets})
				copies = append(copies, &m.Container.Mounts[i])
			}
		}
	}

	plan := projectcopy.Plan{Services: pr.services, LeftOut: leftOut, Limits: slices.Clone(v.lab.Limits)}
	run, _ := filepath.Abs(filepath.Join(pr.out, "run")) // without it, the copy is only larger
	for _, dir := range slices.Sorted(maps.Keys(views)) {
		folder := projectcopy.NewFolder(dir, views[dir], run)
		plan.Folders = append(plan.Folders, folder)
		for _, mount := range copies {
			if mount.Source == dir {
				mount.Without = folder.Without
			}
		}
	}
	for _, omission := range leftOut {
		v.lab.Limits = append(v.lab.Limits, omission.Limit())
	}

	pr.copied = &plan
	return projectcopy.Measure(plan.Folders, int64(pr.CopyMax))
}

// nodeNames returns the nodes of a folder in virtual time.
func (v *virtualNodes) nodeNames() (nodes []string) {
	for _, m := range v.lab.Machines {
		if !m.Beside && !m.Spare {
			nodes = append(nodes, m.Name)
		}
	}
	return nodes
}

// supervised reports whether the run has programs that aren't compiled for virtual time: images, or a client in another language. These run
// under a supervisor that intercepts their system calls.
func (v *virtualNodes) supervised() bool { return v.lab.HasImages() || v.hasForeignClient }

// spawn starts the client program in the cluster that runs now.
func (v *virtualNodes) spawn(name string, stderr io.Writer) (io.WriteCloser, io.Reader, func() string, error) {
	return v.lab.Spawn(name, stderr)
}

// checkLeftOut refuses a fault that is aimed at a service that virtual time does not run.
func (v *virtualNodes) checkLeftOut(d *draft) error {
	absent := map[string]control.Bystander{}
	for _, name := range v.leftOut {
		absent[name] = control.Bystander{Why: "virtual time leaves out all but the nodes if `go` is one package; " +
			"write go: {SERVICE: PACKAGE}"}
	}
	return d.avoids(absent, v.nodeNames())
}
