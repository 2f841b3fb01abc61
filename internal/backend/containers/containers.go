// Package containers describes what the lab can see and do inside the containers of a compose project. The backend implements Containers, and
// the test of an application uses it.
package containers

import (
	"context"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// Host is a cluster whose nodes and services are the containers of a compose project.
type Host interface {
	Inside() Containers
}

// Containers takes the names that the cluster gives to its containers, such as db or api-2. All times are on the clock of the lab.
type Containers interface {
	// Names returns all containers of the project, also those that have ended.
	Names() []string
	State(ctx context.Context, name string) (State, error)
	// Endpoint returns the host:port at which the lab reaches a published port now.
	Endpoint(ctx context.Context, name string, port int) (string, error)
	// Run executes a program in the container. An error means that its exit code is not known.
	Run(ctx context.Context, name string, args []string) (Output, error)
	// Lines calls `each` for the lines that the container has logged after a time.
	Lines(ctx context.Context, name string, after time.Time, each func(Line)) error
	// Connections returns the TCP connections of a running container, without those on loopback and without attempts that have not
	// succeeded. One that has ended in the last minute is still listed, at least by the end that closed it first. Linux forgets a
	// connection at once after a reset, and a container forgets all at a restart.
	Connections(ctx context.Context, name string) ([]Connection, error)
	// Listening returns the sorted TCP ports on which a running container listens at an address that is not loopback.
	Listening(ctx context.Context, name string) ([]int, error)
	// Provide copies those files and directories of `dir` into the working directory of the container that are missing there.
	Provide(ctx context.Context, name, dir string, paths []string) error
	// Twin starts an idle container with the image, variables, volumes and networks of another one, and calls Provide for it. No fault
	// hits a twin. It ends with the project.
	Twin(ctx context.Context, name, dir string, paths []string) (Twin, error)
	// Displace gives a container that has ended other addresses for its next start. Nothing else changes those of a Movable one.
	Displace(ctx context.Context, name string) error
	// Double returns a second container of a service, which does not run. The first call for a name creates it.
	Double(ctx context.Context, name string) (Double, error)
}

// State is what the engine knows about a container.
type State struct {
	Service         string // in the compose file
	Running, Paused bool
	Restarting      bool // the process has ended, and the engine waits before it starts the next one
	Policy          bool // the container has a restart policy
	Once            bool // the compose file suggests that it is a job: see OnceLabel
	Exit            int
	Started         time.Time
	Addresses       []netip.Addr
	Movable         bool  // the lab chooses its addresses
	Ports           []int // published TCP ports, as the container sees them
	Exposed         []int // TCP ports of `expose`, and of EXPOSE in its image
	Declared        []int // only those of `expose`: see DeclaredLabel

	HealthCheck       []string // program and arguments; nil without a check
	HealthTimeout     time.Duration
	HealthStartPeriod time.Duration
	HealthRetries     int
	Healthy           bool // according to the engine
	Unhealthy         bool // the check has failed for longer than its start period and its retries allow
	HealthEnded       bool // the engine checks no more, so Healthy says only that a check has passed once
}

// OnceLabel marks a container whose service looks like a job in the compose file.
const OnceLabel = "raftlab.once"

// DeclaredLabel has the field `expose` of a service, with spaces between its elements. The engine merges them with EXPOSE of the image.
const DeclaredLabel = "raftlab.expose"

// TCPPorts returns the single TCP ports among elements of `expose`.
func TCPPorts(exposed []string) (ports []int) {
	for _, text := range exposed {
		port, err := strconv.Atoi(strings.TrimSuffix(text, "/tcp"))
		if err == nil {
			ports = append(ports, port)
		}
	}
	return ports
}

// Output is the result of a program.
type Output struct {
	Exit   int    `json:"exit"`
	Stdout string `json:"stdout,omitempty"`
	Stderr string `json:"stderr,omitempty"`
}

// OutputMax is the number of bytes of each stream that an Output keeps.
const OutputMax = 64 << 10

// Kept is a writer that keeps the first OutputMax bytes.
type Kept struct{ text []byte }

func (k *Kept) Write(b []byte) (int, error) {
	k.text = append(k.text, b[:min(len(b), OutputMax-len(k.text))]...)
	return len(b), nil
}

func (k *Kept) String() string { return string(k.text) }

// Line is a line of a log, without its line break.
type Line struct {
	At   time.Time
	Text string
}

// Connection is a TCP connection, as one of its ends sees it.
type Connection struct {
	Peer       netip.Addr `json:"peer"`
	Accepted   bool       `json:"accepted,omitempty"` // the peer is the client
	Port       int        `json:"port"`               // of the server's end
	ClientPort int        `json:"client_port"`
	Open       bool       `json:"open,omitempty"` // established now at this end

	// Bytes is the payload that this end has received, plus the payload that the peer has acknowledged. So keepalives, retransmissions
	// and writes into a dead connection do not count. It is 0 if the kernel does not tell, as in TIME_WAIT.
	Bytes uint64 `json:"bytes,omitempty"`
}

// Twin executes programs beside a service.
type Twin interface {
	// Open returns a Shell. Several of them work at the same time.
	Open(ctx context.Context) (Shell, error)
}

// Shell executes one program after the other. If ctx ends, the program is killed, and the Shell is closed.
type Shell interface {
	Run(ctx context.Context, r Request) (Output, error)
	Close()
}

// Request is a line for `agent execute`.
type Request struct {
	Args []string `json:"args"`
	Env  []string `json:"env,omitempty"` // beside the variables of the container
}

// AgentVersion is the output of `agent version`. Raise it with each change of a command that the lab needs, so that it refuses a stale image.
const AgentVersion = "5"
