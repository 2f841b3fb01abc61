package control

import (
	"errors"
	"strings"

	"raftlab/internal/disk/diskfault"
)

// ErrOption means that the user has set an option to a wrong value, such as the name of a node that does not exist.
var ErrOption = errors.New("invalid option")

// Refusal is an ErrOption whose text is complete. It is for a project that the lab won't run as it is, although no value in it is wrong.
type Refusal string

func (r Refusal) Error() string { return string(r) }
func (Refusal) Unwrap() error   { return ErrOption }

// Question is the error of a system whose replies mean more than the user has declared. The history has no result for their operations, so
// a violation still counts. A run that the question has kept from starting has a wrong option.
type Question struct {
	Why string `json:"why"`
	// Unknown is the value of the field `unknown` below http or grpc that settles it, as items in YAML. It may be empty.
	Unknown  []string `json:"unknown,omitempty"`
	IsOfGRPC bool     `json:"grpc,omitempty"`
}

func (q Question) Unwrap() error { return ErrOption }
func (q Question) Error() string { return ErrOption.Error() + ": " + q.String() }

func (q Question) String() string {
	if len(q.Unknown) == 0 {
		return q.Why
	}
	return q.Why + " · for refusals and timeouts, add this under " + q.Below() + ": unknown: " + YAMLList(q.Unknown)
}

// Below returns the field of x-raftlab that has the field `unknown`.
func (q Question) Below() string {
	if q.IsOfGRPC {
		return "grpc"
	}
	return "http"
}

// YAMLList returns a single item as it is, and otherwise a list.
func YAMLList(items []string) string {
	if len(items) == 1 {
		return items[0]
	}
	return "[" + strings.Join(items, ", ") + "]"
}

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
