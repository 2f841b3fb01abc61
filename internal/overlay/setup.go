package overlay

import (
	"io"
	"time"
)

// Setup is what the commands of raftlab say to the backend virtual.Programs, beyond its options.
type Setup struct {
	// Machines replaces the nodes n1, n2, ... and System.Spec, if it is not empty.
	Machines []Machine
	// Each node gets Args after its own arguments. Env replaces its variables of the same names.
	Args, Env []string
	// Client is the program that Spawn starts; its field Program is empty if there is none.
	Client Machine
	// StopAt, if not zero, is the time since the start of the cluster at which all nodes print their stacks, and end.
	StopAt time.Duration
	// IgnoreFsync lets each fsync succeed without an effect on the disk.
	IgnoreFsync bool

	// Abort, if set, is called when the backend cannot continue the run.
	Abort func()

	// The backend sets these fields.
	Spawn func(name string, stderr io.Writer) (stdin io.WriteCloser, stdout io.Reader, kill func() (state string), err error)
	Trace Trace
}

// Machine is what a process finds at its start.
type Machine struct {
	Name     string
	Hostname string   // default: Name
	Aliases  []string // further names of the machine in the network
	Port     int      // at which clients reach it

	Program   string   // real path; the backend sets it for nodes
	Args, Env []string // Args begins with the name of the program
	WorkDir   string
	Dirs      []string          // exist at the first start
	Files     map[string][]byte // by path; each start finds them, unless the program has renamed another file to the path
}
