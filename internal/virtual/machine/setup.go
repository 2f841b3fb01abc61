// Package machine describes the machines of a run in virtual time, and the trace that they leave. The commands of raftlab fill in a Setup
// from a compose file, and package harness/cluster/virtual executes it.
package machine

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"raftlab/internal/backend/egress"
)

// Setup is what the commands of raftlab say to the backend virtual.Programs, beyond its options.
type Setup struct {
	// Machines replaces the nodes n1, n2, ... and System.Spec, if it is not empty.
	Machines []Machine
	// Limits has a sentence for each part of the project that Machines lacks. The verdict names them.
	Limits []string
	// Each node gets Args after its own arguments. Env replaces its variables of the same names.
	Args, Env []string
	// Client is the program that Spawn starts.
	Client Machine
	// Twins has, by service, a machine without a program, for the load of an application and for the invariants of a job.
	Twins map[string]Machine
	// Subnet, if it is valid, has the addresses that the lab chooses.
	Subnet netip.Prefix
	// Egress has the rules for connections that leave a compose project. It is nil without one.
	Egress *egress.Rules
	// Application says that all machines are nodes, and that the start does not wait until they are ready.
	Application bool
	// Disks names the machines with a Container whose own volumes are on their simulated disks. A Go program has all its files there.
	Disks []string
	// NoDisks, if set, says why no fault can hit the disks.
	NoDisks error
	// StopAt, if not zero, is the time since the start of the cluster at which all nodes print their stacks, and end.
	StopAt time.Duration
	// IgnoreFsync lets each fsync succeed without an effect on the disk.
	IgnoreFsync bool
	Hardware    Hardware

	// Abort, if set, is called when the backend cannot continue the run.
	Abort func()
	// Halted, if set, reports whether the run must end now. The backend then kills all processes, and is broken by a Halt. A context
	// cannot do this, because its end arrives in virtual time, which a busy loop stops and a flood slows down.
	Halted func() bool

	// The backend sets these fields.
	Spawn func(name string, stderr io.Writer) (stdin io.WriteCloser, stdout io.Reader, kill func() (state string), err error)
	Trace Trace
}

// Hardware says how slow the disks and the network are for the whole run, without any fault. The zero value is fast.
type Hardware struct {
	SyncTime time.Duration // added to each fsync
	Latency  time.Duration // mean of all links, in one direction
	// Each connection carries so many bytes per second in each direction: between nodes, and between a client and a node.
	Bandwidth, ClientBandwidth int
}

// ErrAborted is the cause with which Setup.Abort ends the context of a run. That is no interrupt by the user.
var ErrAborted = errors.New("virtual time cannot continue the run")

// Halt says that Setup.Halted, or the endless loop of a node, has ended a run.
type Halt struct {
	At       time.Time
	Loop     string        // names the process that was computing without a wait, if any
	Computed time.Duration // the CPU time of that loop; zero for an image, which may well compute for seconds
	Endless  bool          // the loop itself has ended the run
}

// LostNode says that the backend could not continue the process of a node.
type LostNode struct{ Cause error }

func (l LostNode) Error() string { return l.Cause.Error() }
func (l LostNode) Unwrap() error { return l.Cause }

func (h Halt) Error() string { return cmp.Or(h.Loop, "the run was interrupted") }

// CheckSupervisor returns nil if machines with a Container can run here, and otherwise what to do. Package virtual sets it.
var CheckSupervisor func() error

// HasImages reports whether a service or a load runs from an image.
func (s *Setup) HasImages() bool {
	return len(s.Twins) > 0 || slices.ContainsFunc(s.Machines, func(m Machine) bool { return m.Container != nil })
}

// Owner returns the only machine that has a volume, if that can write to it and it is a directory. Only then can it be on a simulated disk.
func (s *Setup) Owner(volume Mount) (name string) {
	for _, m := range s.Machines {
		for _, other := range m.Volumes() {
			if other.Name != volume.Name {
				continue
			}
			if name != "" || other.ReadOnly {
				return ""
			}
			name = m.Name
		}
	}

	if info, err := os.Stat(volume.Source); err == nil && !info.IsDir() {
		return ""
	}
	return name
}

// OnDisk reports whether a mount is on the simulated disk of its owner.
func (s *Setup) OnDisk(m Mount) bool { return m.Kind == Volume && slices.Contains(s.Disks, s.Owner(m)) }

// Machine is what a process finds at its start.
type Machine struct {
	Name     string
	Hostname string   // default: Name
	Aliases  []string // further names of the machine in the network
	DNSNames []string // names that /etc/hosts lacks, because they contain the name of a folder, on which a seed should not depend
	Port     int      // at which clients reach it

	Service   string     // in the compose file
	Beside    bool       // it is no node, so it has no clients, and gets faults only by its name
	Spare     bool       // it starts only when a fault adds it as a new node
	IP        netip.Addr // zero if the lab chooses it
	Published []int      // TCP ports
	Exposed   []int      // TCP ports of `expose`, and of EXPOSE in its image
	Declared  []int      // only those of `expose`
	Restart   Restart
	Once      bool       // the compose file suggests that it is a job
	Hosts     []string   // further lines of /etc/hosts
	Container *Container // nil for a Go program with the overlay

	// The first start waits until the machines in After have started, those in AfterHealthy are healthy, and those in AfterSuccess have
	// ended with the exit code 0. There must be no cycle.
	After, AfterHealthy, AfterSuccess []string
	// HealthEvery is the interval of the health check of a Go program, which passes if the machine is ready. Without a check, a ready
	// machine is healthy.
	HealthEvery time.Duration

	Program   string   // real path of the Go program; by default that of the backend
	Args, Env []string // Args begins with the name of the program
	WorkDir   string
	Dirs      []string          // exist at the first start
	Files     map[string][]byte // by path; each start finds them, unless the program has renamed another file to the path
}

// Volumes returns the mounts of this kind.
func (m Machine) Volumes() []Mount {
	if m.Container == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(m.Container.Mounts), func(mount Mount) bool { return mount.Kind != Volume })
}

// Health returns the check that the machine executes, or nil.
func (m Machine) Health() *Health {
	if m.Container == nil {
		return nil
	}
	return m.Container.Health
}

// Restart says when a machine starts again after its process has ended by itself.
type Restart struct {
	OnFailure, OnSuccess bool
	Attempts             int // zero means no limit
}

// Container describes a machine that runs any program, under the supervisor. Such a machine has Mounts instead of Dirs and Files.
type Container struct {
	Root       string // real directory with the files of the image, which no run changes; "/" for a client from the user's folder
	UID, GID   uint32
	Groups     []uint32
	Mounts     []Mount
	Health     *Health // nil without a check
	Init       bool    // the first process passes signals to the program, and collects orphans
	StopSignal syscall.Signal
	StopGrace  time.Duration
}

// Mount is a file or directory that hides what the image has at a path.
type Mount struct {
	Target   string
	ReadOnly bool
	Kind     MountKind
	Source   string // real path of what it contains at first; empty for nothing
	Name     string // of a Volume; mounts with the same name have the same files

	Without []string // directories below Source that stay empty in a Volume, as relative paths

	// Of a Text.
	Content []byte
	Mode    fs.FileMode
}

// MountKind says where the content of a Mount lies.
type MountKind int

const (
	Volume   MountKind = iota // begins as a copy of the source, and survives a restart
	Provided                  // a copy of the source, whose files any user can execute
	Bound                     // the source itself, which cannot change
	Text                      // a file with the content
	Tmpfs                     // a directory that each start finds empty
)

// Health is a health check: https://docs.docker.com/reference/dockerfile/#healthcheck
type Health struct {
	Args                                          []string
	Interval, Timeout, StartPeriod, StartInterval time.Duration
	Retries                                       int
}
