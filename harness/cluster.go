package harness

import (
	"context"
	"errors"
	"io"
	"syscall"
	"time"

	"raftlab/harness/diskfault"
	"raftlab/harness/wallclock"
)

// ErrUnsupported means that the system, the backend or this machine lacks a capability that a fault or a check needs.
var ErrUnsupported = errors.New("not supported")

// ErrOption means that the user has set an option to a wrong value, such as the name of a node that does not exist.
var ErrOption = errors.New("wrong option")

// ErrInUse means that another run tests these nodes, or may still be testing them.
var ErrInUse = errors.New("another run uses these nodes")

// EnvironmentError says why the platform that runs the nodes was too slow. The system under test is not the cause.
type EnvironmentError string

func (e EnvironmentError) Error() string { return string(e) }

// ErrEnvironment means that a machine or its container engine did not answer in time.
const ErrEnvironment = EnvironmentError("the container engine did not answer in time; the machine may be overloaded")

// ErrBrokenDisk means that the simulated disk could not complete a power cut. After this error, lost durable data may be the
// fault of the lab, not of the store.
var ErrBrokenDisk = diskfault.ErrBroken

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

// Sweeper is a Cluster that can search for what it has left behind. For other clusters, "nothing left behind" is not checked.
type Sweeper interface {
	// Leftovers returns the names of the processes, containers and files that remain after Close.
	Leftovers(ctx context.Context) ([]string, error)
}

// Adopter is a Cluster whose nodes may have run before the test, so that they can contain the keys of earlier runs.
type Adopter interface {
	// Started reports whether the lab has started the nodes.
	Started() bool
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

// AssertionsVariable is an environment variable of the nodes. Its value is the path of the file to which the Antithesis
// SDK writes assertions. The SDKs for some languages empty this file when a process starts, so a Cluster must save the content
// before a restart, or set another path.
const AssertionsVariable = "ANTITHESIS_SDK_LOCAL_OUTPUT"

// Asserter is a Cluster that sets AssertionsVariable for its nodes.
type Asserter interface {
	// Assertions returns the assertions that all processes of the node have written, including processes that have ended.
	Assertions(ctx context.Context, node string) ([]byte, error)
}

type Killer interface {
	Kill(ctx context.Context, node string, signal syscall.Signal) error
}

// Restarter is a Killer on a platform that restarts a node automatically after its process has ended.
type Restarter interface {
	// Restart sends a signal that ends the process, waits until another process runs, and returns the final state of the old
	// process.
	Restart(ctx context.Context, node string, signal syscall.Signal) (ended Probe, err error)
	// Grace returns how long Restart waits for the end of a process after SIGTERM. Then Restart sends SIGKILL.
	Grace(node string) time.Duration
}

// Replacer is a Cluster whose platform can replace nodes at any time, for example when an administrator drains a machine.
type Replacer interface {
	// Replaced returns the start time of the process in the replacement of the node. If the platform has not replaced the node,
	// or the process has restarted since then, Replaced returns the zero time.
	Replaced(node string) time.Time
}

// Forwarder is a Cluster that may have to forward the connections of clients, because the clients cannot reach the nodes
// directly.
type Forwarder interface {
	// Interruptions returns the intervals in which clients could not connect to a running node because the cluster did not
	// forward their connections. The times in the result are relative to `began`.
	Interruptions(began time.Time) []Interval
}

// Machines is a Cluster that can drain and turn off the machines on which its nodes run.
type Machines interface {
	Machine(ctx context.Context, node string) (string, error)
	// Drain makes a machine refuse new nodes, and moves the given nodes to other machines.
	Drain(ctx context.Context, machine string, nodes []string) error
	Undrain(ctx context.Context, machine string) error
	// PowerOff ends everything that runs on a machine, at once.
	PowerOff(ctx context.Context, machine string) error
	// PowerOn turns a machine on, and returns when its nodes run again.
	PowerOn(ctx context.Context, machine string) error
}

// Pauser can stop a node's process without ending it.
type Pauser interface {
	Pause(ctx context.Context, node string) error
	Resume(ctx context.Context, node string) error
}

// NetworkPauser is a Pauser that reports whether Pause stops only the network of a node, while its code and its timers continue.
type NetworkPauser interface {
	Pauser
	PausesOnlyNetwork() bool
}

// Memory describes how much memory a node uses, according to the kernel.
type Memory struct {
	Used   uint64 // bytes, including the page cache
	Scarce uint64 // how often the present process of the node needed more memory than its limit
	// Killed is the time at which the kernel first killed the node for lack of memory since the last call of LimitMemory with a
	// limit. Killed is zero if the kernel has not killed the node.
	Killed time.Time
}

type Limiter interface {
	LimitCPU(ctx context.Context, node string, cpus float64) error // 0: no limit
	// Throttled returns how often the node had to wait because it had used up its CPU limit.
	Throttled(ctx context.Context, node string) (uint64, error)
	// LimitMemory limits the memory of a node. Zero means no limit. If the node already uses more than the limit, the kernel
	// tries to free memory. If this fails, LimitMemory returns an error with cgroup v1, and the kernel kills the node with cgroup
	// v2.
	LimitMemory(ctx context.Context, node string, bytes uint64) error
	Memory(ctx context.Context, node string) (Memory, error)
}

// ClockChanger is a Cluster that can change the wall clock of a node. Timeouts do not change, because programs measure them with
// the monotonic clock.
type ClockChanger interface {
	// SetClock sets the difference between the clock of a node and the correct time, in whole seconds. Zero corrects the clock.
	SetClock(ctx context.Context, node string, by time.Duration) error
	// ClockUse returns how often the processes of the node have read the changed clock, and whether one waits for a time of it.
	ClockUse(ctx context.Context, node string) (ClockUse, error)
}

// ClockUse contains the number of reads by the process that has read the clock most often. The field Waits is true if a process of the
// node has told the kernel to wait until a time of the wall clock.
type ClockUse = wallclock.Use

// Link is the network connection between two nodes in one direction.
type Link struct{ From, To string }

// ClientSide stands for the clients in a Link: Link{ClientSide, "n2"} carries requests to n2.
const ClientSide = "clients"

// Separated is implemented by clusters of local processes. The method Separated returns true if each node has its own network
// namespace, and false if the nodes connect to each other through Node.PeerProxy.
type Separated interface{ Separated() bool }

// Networker can cut links between nodes. A cut does not stop the traffic between clients and nodes.
type Networker interface {
	// Cut stops all traffic on the given links until the returned Cut is healed. Cuts may overlap: a link opens when the last Cut
	// that contains it is healed. If the method returns a Cut together with an error, some of the links may be cut. The caller
	// must then heal the returned Cut.
	Cut(ctx context.Context, links []Link) (Cut, error)
	// Restore heals every Cut.
	Restore(ctx context.Context) error
}

// ClientCutter is a Cluster that can cut clients off from nodes. For other clusters, the lab puts a proxy between the clients and the
// nodes.
type ClientCutter interface {
	CutClients(ctx context.Context, nodes []string) (Cut, error)
}

// Cut is a set of links that one call of Networker.Cut has cut. The methods of Cut are safe for concurrent use.
type Cut interface {
	// Dropped returns for each link how much traffic the Cut has stopped so far. With containers, Dropped counts packets. With
	// local processes, Dropped counts chunks of bytes and connections. After a call of Heal, Dropped returns only the links that
	// are still cut because Heal failed.
	Dropped(ctx context.Context) (map[Link]uint64, error)
	// Heal opens the links that no other active Cut contains. The caller may call Heal again, for example after an error.
	Heal(ctx context.Context) error
}

// Build names one of the two builds of a store that an Upgrader can run.
type Build string

const (
	NewBuild Build = "new" // the build that System.Spec selects
	OldBuild Build = "old" // an older build, set in the options of the backend
)

// Upgrader is a Cluster whose nodes can change between two builds of the store. If there is an old build, all nodes run
// it at the start of the cluster.
type Upgrader interface {
	// SetBuild selects the build for all later starts of the node. The node must not be running.
	SetBuild(ctx context.Context, node string, b Build) error
	// RunningBuild returns the build that the node runs now, according to the kernel or the container engine. The
	// second result is the SHA-256 of the executable, or the id of the image. If the node runs neither the old nor the
	// new build, the returned Build is empty.
	RunningBuild(ctx context.Context, node string) (b Build, program string, err error)
}

type (
	Disk         = diskfault.Faults
	PowerCut     = diskfault.PowerCut
	DiskCounters = diskfault.Counters
	Flip         = diskfault.Flip
)

// Disker can inject disk faults. Disk faults need a simulated disk, which must exist before the node starts.
type Disker interface {
	SetDisk(ctx context.Context, node string, d Disk) error
	// CutPower simulates a power cut: it kills the nodes, and then removes from their disks the data that was not fsynced.
	// Start restarts a node with the remaining data.
	CutPower(ctx context.Context, nodes []string, c PowerCut) error
	// DiskCounters returns the counters of the node's disk, also after the node has ended.
	DiskCounters(ctx context.Context, node string) (DiskCounters, error)
}

// Shape describes the faults of a link, such as loss and delay. The zero Shape changes nothing.
type Shape struct {
	Loss      float64 // probability that a packet is lost, from 0 to 1
	Reorder   float64 // probability that a packet overtakes the packets that are still delayed, from 0 to 1
	Duplicate float64 // probability that a packet is sent twice, from 0 to 1
	Delay     time.Duration
	Jitter    time.Duration // maximum deviation from Delay; does not reorder packets
	Rate      uint64        // bytes per second for each direction of each link; 0 means no limit
	// Grow is the time in which the delay rises evenly from zero to its full length; 0 means at once.
	Grow time.Duration
	// Hold keeps all packets until the heal, and then delivers them in order.
	Hold bool

	// Reset is the probability that a packet with data resets its TCP connection, from 0 to 1. Both ends get the error ECONNRESET.
	Reset float64
	// EndAfter ends each TCP connection after this many bytes of data in one direction; 0 means no limit. The receiver gets these bytes and
	// then the end of the stream, and the sender gets the error ECONNRESET. Earlier data of a connection that already exists does not count.
	EndAfter uint64
	// Spread makes Delay and EndAfter the means of random values. A connection then ends for the receiver with a reset or with the end of the
	// stream. It needs the ability SpreadFaults.
	Spread bool
	// Port selects the packets from or to this TCP or UDP port. The other packets on the link pass as usual. 0 selects all packets.
	Port uint16

	// Names selects the answers of name servers (DNS over UDP) about these names, such as `db1,etcd*`. Only links from NameServers have them.
	Names string
	// Answer changes these answers: `nxdomain` and `servfail` are errors, `other` gives the address of another node, and an IP address replaces
	// the right one. If Answer is empty, the answers stay as they are.
	Answer string
}

// Grown returns the part of a delay that applies if the Shaping began `age` ago: see Grow.
func (s Shape) Grown(delay, age time.Duration) time.Duration {
	if age >= s.Grow {
		return delay
	}
	return time.Duration(float64(delay) * float64(age) / float64(s.Grow))
}

// NameServers stands for the name servers of a node in a Link: Link{NameServers, "n2"} carries their answers to n2.
const NameServers = "name servers"

// Shaper can delay, lose, reorder, duplicate and slow down what nodes send to each other.
type Shaper interface {
	// Shape applies the faults in s to the given links until the returned Shaping is healed. A link may have several Shapings and
	// Cuts at the same time. If the method returns a Shaping together with an error, some of the links may have the faults. The
	// caller must then heal the returned Shaping.
	Shape(ctx context.Context, links []Link, s Shape) (Shaping, error)
}

// Shaping is the effect of one call of Shaper.Shape. The methods of Shaping are safe for concurrent use.
type Shaping interface {
	// Passed returns, for each link, how many packets were lost, delayed or otherwise changed so far. After a call of Heal,
	// Passed returns only the links that still have the faults because Heal failed.
	Passed(ctx context.Context) (map[Link]Passed, error)
	// Heal ends the Shaping. Packets that are already delayed still arrive after Heal. The caller may call Heal again,
	// for example after an error.
	Heal(ctx context.Context) error
}

// Passed counts the packets on one link while a Shaping is active. With local processes, a packet is a chunk of bytes.
type Passed struct {
	Packets    uint64 // all packets that were sent on the link, except Overflowed
	Bytes      uint64
	Overflowed uint64 // number of packets that were lost because the queue of the lab was full
	Lost       uint64 // number of lost packets; the backend `process` delivers their data later, like a TCP retransmission
	Reordered  uint64
	Duplicated uint64
	Released   uint64        // number of packets that were forwarded after their delay
	Held       time.Duration // sum of the measured delays of all packets
	Reset      uint64        // number of connections that were reset
	Ended      uint64        // number of connections that ended after Shape.EndAfter bytes
	Changed    uint64        // number of answers of name servers that were changed
	Longest    time.Duration // longest measured delay of a packet
}

func (p Passed) Add(q Passed) Passed {
	return Passed{p.Packets + q.Packets, p.Bytes + q.Bytes, p.Overflowed + q.Overflowed, p.Lost + q.Lost, p.Reordered + q.Reordered,
		p.Duplicated + q.Duplicated, p.Released + q.Released, p.Held + q.Held, p.Reset + q.Reset, p.Ended + q.Ended, p.Changed + q.Changed,
		max(p.Longest, q.Longest)}
}
