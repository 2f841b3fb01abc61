// Package doctor checks the container engine, kernel, memory and disk of a machine, and reports the effects on runs.
package doctor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/process"
	_ "raftlab/harness/cluster/virtual" // sets machine.CheckSupervisor
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/scratch"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
)

const (
	diskMin   = 1 << 30 // bytes, enough for the logs and data of a few runs
	memoryMin = 1 << 30 // bytes, enough for five nodes, their clients and the checkers
)

// Finding is the result of one check.
type Finding struct {
	Check  string
	Found  string
	Effect string // consequence for runs, such as "a run fails if the disk is full"
	Mend   string // how to fix the problem; empty if there is none
	Fatal  bool   // whether runs in containers are impossible
}

// Examine runs all checks. The directory `out` contains the run directories, and `image` names the container image of the nodes.
func Examine(ctx context.Context, image, out string) []Finding {
	found, err := docker.Describe(ctx)
	var findings []Finding
	if err != nil {
		findings = []Finding{noEngine(err)}
	} else {
		findings = slices.Concat(engine(ctx, found, image), ownKernel().judge(found.Kernel, docker.Local(ctx)))
	}

	if launch.HasProcesses {
		findings = append(findings, processDisks(ctx))
	}
	return append(findings, virtualTime(ctx), supervisor(), resources(), freeDisk(out), leftovers(ctx, out))
}

// tried turns the error of a check into a finding. The effect of the finding is `works` if err is nil, and otherwise `fails`.
func tried(check string, err error, works, fails, mend string) Finding {
	if err != nil {
		return Finding{Check: check, Found: humanize.Error(err), Effect: fails, Mend: mend}
	}
	return Finding{Check: check, Found: "works", Effect: works}
}

func noEngine(err error) Finding {
	f := Finding{Check: "Docker", Found: humanize.Error(err), Effect: "runs cannot start nodes", Mend: "fix the reported error", Fatal: true}
	if launch.HasProcesses {
		f.Effect = "runs can start nodes only as local processes"
	}
	if errors.Is(err, unix.ECONNREFUSED) {
		f.Mend = "start Docker 20.10 or newer, enable the Podman socket, or set DOCKER_HOST"
	}
	return f
}

func engine(ctx context.Context, found docker.Description, name string) []Finding {
	cgroup := Finding{Check: "cgroup", Found: fmt.Sprintf("v%s, driver %s", found.CgroupVersion, found.CgroupDriver), Effect: "containers can be paused"}
	if found.CgroupDriver == "none" {
		cgroup.Effect, cgroup.Mend = "pause faults are skipped, so runs with pause faults are UNKNOWN", "if Docker is rootless, use cgroup v2 and systemd"
	}
	findings := []Finding{{Check: "Docker", Found: fmt.Sprintf("%s, API %s", found.Version, found.API), Effect: "the daemon is reachable"}, cgroup}
	findings = append(findings, snap(found.Root, os.TempDir())...)
	name, image, err := findImage(ctx, name)
	if err != nil {
		mend := "fix the reported error"
		if errors.As(err, new(docker.ImageMissing)) {
			mend = "make image"
		}
		return append(findings, Finding{Check: "image", Found: humanize.Error(err), Effect: "nodes cannot run in containers; their network and disks were not checked", Mend: mend, Fatal: true})
	}
	id := strings.TrimPrefix(image.ID, "sha256:")
	options := docker.Options{RunID: "doctor-" + rand.Text(), AgentImage: name}
	network := tried("nftables", docker.CheckNetwork(ctx, options), "containers can be partitioned", "containers cannot be partitioned",
		"use a kernel with nf_tables, and a Docker daemon that grants NET_ADMIN")
	network.Fatal = network.Mend != ""
	return append(findings, Finding{Check: "image", Found: name + " " + id[:min(len(id), 12)], Effect: "nodes run this image"},
		reach(ctx, options), network, privateCopy(ctx, options),
		tried("container disks", docker.CheckDisks(ctx, options), "disk faults work in containers", "runs with disk faults in containers exit with code 3",
			"run modprobe fuse on the Docker host; the daemon must grant /dev/fuse and SYS_ADMIN to containers"))
}

// findImage returns the name and the description of the nodes' image. It builds that of raftd, as a run does.
func findImage(ctx context.Context, name string) (_ string, image docker.Image, err error) {
	if name == launch.NodeImage {
		name, err = docker.RaftdImage(ctx, ".")
	}
	if err == nil {
		image, err = docker.FindImage(ctx, name)
	}
	return name, image, err
}

// reach connects to a container, as clients connect to a node.
func reach(ctx context.Context, options docker.Options) Finding {
	err := docker.CheckReach(ctx, options)
	f := tried("container network", err, "the lab can reach containers", "the lab cannot reach containers", "fix the reported error")
	f.Fatal = err != nil
	return f
}

// snap warns if the engine keeps its data where snaps do, and the lab writes compose files to /tmp.
func snap(engineRoot, temp string) []Finding {
	if !projectcopy.Within(engineRoot, "/var/snap") || !projectcopy.Within(temp, "/tmp") {
		return nil
	}
	return []Finding{{Check: "snap", Found: "Docker has a private /tmp", Effect: "an application's private copy cannot start",
		Mend: projectcopy.SnapAdvice}}
}

func virtualTime(ctx context.Context) Finding {
	release, err := overlay.Release(ctx)
	f := tried("virtual time", err, "--backend virtual can build Go programs", "--backend virtual cannot build Go programs", "use "+overlay.Needs())
	if err == nil {
		f.Found = release + ", " + runtime.GOOS + "/" + runtime.GOARCH
	}
	return f
}

// supervisor checks the user namespaces and ptrace, with which virtual time runs images and clients in any language.
func supervisor() Finding {
	return tried("virtual time, images", machine.CheckSupervisor(), "--backend virtual can run images, and clients in any language",
		"--backend virtual runs only Go programs built from source", "fix the reported error, or use containers")
}

func processDisks(ctx context.Context) Finding {
	self, err := os.Executable()
	if err == nil {
		err = process.CheckDisks(ctx, []string{self})
	}
	return tried("process disks", err, "disk faults work on local processes", "runs with disk faults on local processes exit with code 3",
		"modprobe fuse, and run as root or allow user namespaces")
}

// resources reports the CPUs and the available memory. With too few CPUs or too little memory, elections can happen without a
// fault.
func resources() Finding {
	f := Finding{Check: "CPUs and memory", Effect: "enough for five nodes", Found: humanize.Count(runtime.NumCPU(), "CPU")}
	info, _ := os.ReadFile("/proc/meminfo") // this file exists only on Linux
	available := uint64(memoryMin)
	for line := range strings.Lines(string(info)) {
		if _, err := fmt.Sscanf(line, "MemAvailable: %d kB", &available); err == nil {
			available <<= 10
			f.Found += fmt.Sprintf(", %.1f GiB available", float64(available)/(1<<30))
			break
		}
	}
	if available < memoryMin {
		f.Effect, f.Mend = "the kernel may kill nodes", "close other programs, or use --nodes 3 and fewer --clients"
	} else if runtime.NumCPU() < 2 {
		f.Effect, f.Mend = "late heartbeats may cause elections without a fault", "close other programs, or use --nodes 3 and --rate 50"
	}
	return f
}

func freeDisk(out string) Finding {
	var stat unix.Statfs_t
	if unix.Statfs(out, &stat) != nil && unix.Statfs(".", &stat) != nil {
		return Finding{Check: "free disk", Found: "unknown", Effect: "a run fails if the disk is full"}
	}
	free := freeBytes(&stat)
	f := Finding{Check: "free disk", Found: fmt.Sprintf("%.1f GiB", float64(free)/(1<<30)), Effect: "enough for many runs"}
	if free < diskMin {
		f.Effect, f.Mend = "a run may fill the disk and fail", fmt.Sprintf("delete old runs in %s, or use --out on another disk", strings.TrimSuffix(out, "/"))
	}
	return f
}

// leftovers reports what killed runs have left behind: containers, and faults that were not healed.
func leftovers(ctx context.Context, out string) Finding {
	var found []string
	left, err := docker.Abandoned(ctx)
	if err != nil && !errors.Is(err, docker.ErrUnavailable) {
		found = append(found, humanize.Error(err))
	}
	if len(left) > 0 {
		found = append(found, "containers of "+strings.Join(left, ", "))
	}
	journals, _ := fault.Journals(out)
	open := 0
	for _, path := range journals {
		run, err := scratch.Hold(filepath.Dir(path))
		if errors.Is(err, scratch.ErrInUse) {
			continue // the run is still active, and heals its faults itself
		}
		if err == nil {
			_ = run.Release()
		}
		if entries, err := fault.Unfinished(path); err == nil {
			open += len(entries)
		}
	}
	if open > 0 {
		found = append(found, humanize.Count(open, "fault")+" not healed, recorded in "+out)
	}
	if len(found) > 0 {
		return Finding{Check: "leftovers", Found: strings.Join(found, "; "), Effect: "left behind by killed runs",
			Mend: ownname.Command() + " clean"}
	}
	return Finding{Check: "leftovers", Found: "none", Effect: "nothing to clean up"}
}
