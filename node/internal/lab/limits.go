package lab

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/node/internal/kv"
)

// Limits is the value of --lab-limits: limits that a run of a few seconds can reach. A field that is zero keeps raftd's own limit.
type Limits struct {
	Sessions    int // remembered idempotency keys; all nodes of a cluster need the same number
	Backlog     int // bytes of unapplied entries above which the leader refuses writes
	Requests    int // concurrent requests for keys
	Watches     int // open watches, and reads that wait for min_index
	Connections int // connections to clients
	Disk        int // bytes of the data directory; see Disk
}

// smallRetryWindow replaces upkeep.RetryWindow if Limits.Sessions is set. The lab's clients retry for 5 s.
const smallRetryWindow = 15 * time.Second

// ParseLimits parses a list such as "sessions=40,backlog=4096". The list may be empty.
func ParseLimits(list string) (Limits, error) {
	var l Limits
	if list == "" {
		return l, nil
	}

	fields := map[string]*int{
		"sessions": &l.Sessions, "backlog": &l.Backlog, "requests": &l.Requests, "watches": &l.Watches, "connections": &l.Connections, "disk": &l.Disk,
	}
	for pair := range strings.SplitSeq(list, ",") {
		name, value, _ := strings.Cut(pair, "=")
		field := fields[name]
		number, err := strconv.Atoi(value)
		switch {
		case field == nil:
			return Limits{}, fmt.Errorf("unknown limit %q; the limits are %s", name, strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
		case *field != 0:
			return Limits{}, fmt.Errorf("%s is given twice", name)
		case err != nil || number < 1:
			return Limits{}, fmt.Errorf("%s must be a positive integer, not %q", name, value)
		case name != "disk" && number > math.MaxInt32:
			return Limits{}, fmt.Errorf("%s must be at most %d", name, math.MaxInt32)
		case name == "sessions" && number > kv.SessionsMax:
			return Limits{}, fmt.Errorf("sessions must be at most %d, because no snapshot can hold more", kv.SessionsMax)
		}
		*field = number
	}
	return l, nil
}

// RetryWindow returns how long the cluster recognizes a retry, or zero for the usual time.
func (l Limits) RetryWindow() time.Duration {
	if l.Sessions == 0 {
		return 0
	}
	return smallRetryWindow
}
