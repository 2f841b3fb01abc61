package control

import (
	"context"
	"syscall"
	"time"
)

// StopRule says how a platform stops a process cleanly: it sends Signal, and SIGKILL if the process still runs after Grace.
type StopRule struct {
	Signal syscall.Signal
	Grace  time.Duration // negative if the platform waits for ever
}

// Stopper is a Killer whose nodes declare how they are stopped, as with stop_signal and stop_grace_period in a compose file. A fault
// with signal=TERM follows this rule. Other clusters get SIGTERM.
type Stopper interface {
	StopRule(ctx context.Context, node string) (StopRule, error)
}
