package launch

import (
	"encoding/json"
	"strings"
	"time"

	"raftlab/chaos"
	"raftlab/harness"
)

// Settings determine what a run tests. The lab stores the settings in run.json, from which `raftlab replay` reads them.
type Settings struct {
	System    string  `json:"system"`
	Workload  string  `json:"workload"`
	Level     string  `json:"level,omitempty"` // isolation level that the system promises; empty: strict-serializable
	Model     string  `json:"model,omitempty"` // separated by commas; a workload has the first one that fits it
	Backend   string  `json:"backend"`
	Nodes     int     `json:"nodes"`
	Clients   int     `json:"clients"` // zero in this and the next four fields: the load of the schedule
	Keys      int     `json:"keys"`
	Rate      float64 `json:"rate"`
	AtLeader  int     `json:"at_leader"`
	ValueSize int     `json:"value_size,omitempty"`

	ProgramSettings
	ClientSettings
	ProjectSettings
	WatchSettings

	NodeArgs string `json:"node-args,omitempty"` // separated by spaces, like NodeEnv
	NodeEnv  string `json:"node-env,omitempty"`
	Date     string `json:"date,omitempty"`

	Deployment string `json:"deployment,omitempty"` // of raftd; see package deployment

	IgnoreFsync bool `json:"ignore-fsync,omitempty"`

	Selector      string `json:"selector,omitempty"`
	Namespace     string `json:"namespace,omitempty"`
	PowerOff      string `json:"power-off,omitempty"`
	PowerOn       string `json:"power-on,omitempty"`
	InCluster     string `json:"in-cluster,omitempty"` // image of the pod that executes the run
	DeleteVolumes bool   `json:"delete-volumes,omitempty"`
	TokenFile     string `json:"token-file,omitempty"`

	ClientCommands string `json:"client-commands,omitempty"` // separated by commas

	NotPromised string `json:"not-promised,omitempty"` // separated by commas; see scope.Exceptions
	Promised    string `json:"promised,omitempty"`     // separated by commas; see chaos.Test
	Exits       string `json:"exits,omitempty"`        // see chaos.Test
	Harmless    string `json:"harmless,omitempty"`     // see chaos.Test
	Autopilot   bool   `json:"autopilot,omitempty"`    // see chaos.Test

	KeepGoing        bool          `json:"keep-going,omitempty"`
	OperationTimeout time.Duration `json:"operation_timeout_ns,omitempty"`

	Pace   harness.Pace `json:"pace,omitzero"`
	Bounds chaos.Bounds `json:"bounds,omitzero"`

	// For a folder: the settings that came from x-raftlab and from the command line, separated by spaces. See declared.go.
	Declared string `json:"declared"`
	Typed    string `json:"typed,omitempty"`
}

// ProgramSettings say what the nodes run, and which Go package the client is.
type ProgramSettings struct {
	Image     string `json:"image,omitempty"`
	Binary    string `json:"binary,omitempty"`
	OldImage  string `json:"image-old,omitempty"`
	OldBinary string `json:"binary-old,omitempty"`
	Mutant    string `json:"mutant,omitempty"`
	Go        string `json:"go,omitempty"`
	OldGo     string `json:"go-old,omitempty"`
	GoClient  string `json:"go-client,omitempty"`
	Cover     bool   `json:"cover,omitempty"`
}

// ClientSettings say how the clients send their operations.
type ClientSettings struct {
	Client    string `json:"client,omitempty"`
	Functions string `json:"functions,omitempty"`  // separated by commas; empty: all functions of the workload
	LeaderLog string `json:"leader-log,omitempty"` // see inferred.Compile
}

// ProjectSettings select a compose project and its nodes.
type ProjectSettings struct {
	Compose  string `json:"compose,omitempty"`
	Project  string `json:"project,omitempty"`
	Services string `json:"services,omitempty"` // separated by commas; empty: all services
	Port     int    `json:"port,omitempty"`
	Ports    string `json:"ports,omitempty"`    // ports of nodes with different ports, such as db*=5432,etcd*=2379
	Profile  string `json:"profile,omitempty"`  // separated by commas
	CopyMax  int    `json:"copy-max,omitempty"` // in bytes
}

// WatchSettings say how the lab watches an application: see application.System.
type WatchSettings struct {
	Probe       string        `json:"probe,omitempty"`
	Outside     string        `json:"outside,omitempty"` // separated by commas
	StartWithin time.Duration `json:"start_within_ns,omitempty"`
	Baseline    string        `json:"baseline,omitempty"` // a file
	IdleMin     time.Duration `json:"idle_min_ns,omitempty"`
}

// Read sets the settings from the options in run.json.
func (s *Settings) Read(options map[string]any) error {
	text, err := json.Marshal(options)
	if err == nil {
		err = json.Unmarshal(text, s)
	}
	if _, hasOrigins := options["declared"]; !hasOrigins {
		s.inferOrigins(options)
	}
	s.NodeArgs = strings.ReplaceAll(s.NodeArgs, "--lab-small-limits", "--lab-limits=sessions=40,backlog=4096") // in the runs of 0.4.0
	return err
}

// Request is all that a command must say to get a run. NewFlags returns the defaults. A hunt passes it to its runs as JSON.
type Request struct {
	Settings
	ExactAtLeader  bool // Settings.AtLeader counts even if it is zero
	ExactValueSize bool // a hunt draws no other size, even if Settings.ValueSize is zero
	// Without the next fields, the lines `workload` and `nodes` of ScheduleFile replace the values in Settings.
	ExactWorkload, ExactNodes bool

	// The schedule comes from Faults, or else from ScheduleFile, or else from Scenario.
	Faults       string
	For          time.Duration // length of a schedule of Faults
	ScheduleFile string
	Scenario     string
	Seed         string // a number; empty: the seed in ScheduleFile, or a random one

	StopAt time.Duration // in virtual time; zero: never

	Out string // directory in which the run directory is made
	// Reused is true if the settings also serve other schedules. They may then name an old build that this schedule does not need.
	Reused bool
	// Listed is true if the run is one of several that a command lists in a table.
	Listed bool
	// PorcupineSteps is passed to the checker as linearizability.Options.PorcupineSteps.
	PorcupineSteps int64

	// Texts has the values of the flags in which Settings have stars for a secret. No file gets them.
	Texts map[string]string `json:"-"`

	fuse string // path of the FUSE device in tests; empty: /dev/fuse
}

// Limits of the settings.
const (
	NodesMin, NodesMax = 1, 9
	CountMax           = 10_000
)
