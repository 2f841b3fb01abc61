package steps

import (
	"context"
	"time"
)

// This file has the data of the fault second-copy.

// Replicas is Processes with the parts of `docker stop`.
type Replicas interface {
	Processes
	// Signal sends the stop signal of a container. `grace` is the time after which the engine would kill it.
	Signal(ctx context.Context, container string) (grace time.Duration, err error)
	HasEnded(ctx context.Context, container string) bool
}

// SecondCopy is what a service has shown with two containers.
type SecondCopy struct {
	Number  int    `json:"fault"` // in the schedule
	Service string `json:"service"`
	Replica string `json:"replica"`         // the container that the lab stops
	Added   bool   `json:"added,omitempty"` // by the lab, for the time of the fault
	// Unpromised means that the service may be meant to run alone, so that each failure is only a suspicion.
	Unpromised bool `json:"unpromised,omitempty"`

	Held  int    `json:"held,omitempty"` // number of the writes that one container has waited for, while the other went on
	Stops []Stop `json:"stops,omitempty"`
	// Drops means that each of StopsMax stops has dropped a request, and that the same request succeeds without a stop.
	Drops bool `json:"drops,omitempty"`
}

// StopsMax stops in a row must drop a request. One may meet a connection that the server has not accepted yet.
const StopsMax = 3

// Stop is one stop of a replica.
type Stop struct {
	Busy   bool   `json:"busy,omitempty"`   // the replica worked on a request
	Late   bool   `json:"-"`                // it had answered before the backend confirmed the signal
	Killed bool   `json:"killed,omitempty"` // it has outlived its grace period
	Caller string `json:"caller,omitempty"` // the service that waited for its answer, or Load
	// Dropped is the problem of that request, if it has failed, and the replica has given no answer or an error.
	Dropped string `json:"dropped,omitempty"`
	Lines   []Line `json:"lines,omitempty"` // of a dropped request
}
