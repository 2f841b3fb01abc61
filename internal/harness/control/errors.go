package control

import (
	"errors"

	"raftlab/internal/disk/diskfault"
)

// ErrOption means that the user has set an option to a wrong value, such as the name of a node that does not exist.
var ErrOption = errors.New("invalid option")

// ErrInUse means that another run tests these nodes, or may still be testing them.
var ErrInUse = errors.New("another run is using these nodes")

// EnvironmentError says why the platform that runs the nodes was too slow. The system under test is not the cause.
type EnvironmentError string

func (e EnvironmentError) Error() string { return string(e) }

// ErrEnvironment means that a machine or its container engine did not answer in time.
const ErrEnvironment = EnvironmentError("the Docker daemon did not respond in time; the machine may be overloaded")

// ErrBrokenDisk means that the simulated disk could not complete a power cut. After this error, lost durable data may be the
// fault of the lab, not of the store.
var ErrBrokenDisk = diskfault.ErrBroken
