package harness

import (
	"context"
	"errors"
	"io"
	"time"
)

// ErrUnsupported means that the system, the backend or this machine lacks a capability that a fault or a check needs.
var ErrUnsupported = errors.New("not supported")

// Cluster is a set of running nodes. The backends of the lab return one. Its methods are safe for concurrent use.
type Cluster interface {
	// Backend returns the name of the backend, such as "docker" or "process".
	Backend() string
	Nodes() []Node
	// Endpoint returns the host:port at which the lab reaches the node. This address may change when the node restarts.
	Endpoint(ctx context.Context, node string) (string, error)
	// Start restarts a killed node. The node keeps its data.
	Start(ctx context.Context, node string) error
	// Probe reads the state of the node's process from the kernel or from the container engine.
	Probe(ctx context.Context, node string) (Probe, error)
	// Log copies everything that the node has written to stdout and stderr since its first start.
	Log(ctx context.Context, node string, w io.Writer) error
	// Close stops and removes everything that the cluster created, including network rules.
	Close(ctx context.Context) error
}

// Backend starts clusters, for example as local processes or in containers.
type Backend interface {
	// Start returns when every node is ready. If Start fails, it copies the logs of the nodes into the run directory, and
	// removes everything that it has created.
	Start(ctx context.Context, system System, nodes int, run *RunDir) (Cluster, error)
}

type Probe struct {
	State   ProcessState
	PID     int       // zero if there is no process
	Started time.Time // start time of this process; zero if there is no process
	// Container is the id of the container, if the backend creates a new container for each process of the node.
	Container string `json:",omitempty"`
	Exit      int    // only if State is Exited: the exit code, or 128 + the signal
	// Ran counts how often a thread of the process got a CPU. Ran does not grow while the process is paused. Ran is zero if
	// the backend cannot count this.
	Ran uint64
}

// Same reports whether p and q are states of the same process.
func (p Probe) Same(q Probe) bool {
	return p.PID == q.PID && p.Started.Equal(q.Started) && p.Container == q.Container
}

type ProcessState string

const (
	Running ProcessState = "running"
	Paused  ProcessState = "paused"
	Exited  ProcessState = "exited"
)
