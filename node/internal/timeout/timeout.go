// Package timeout has the time limit that requests and the probes of readiness share.
package timeout

import "time"

// Default is the timeout of a request that names none. A probe stands for such a request. With a shorter limit, slow disks would make all
// nodes unready together, although their requests succeed.
const Default = 5 * time.Second

// Max is the longest timeout that a request may name.
const Max = 60 * time.Second
