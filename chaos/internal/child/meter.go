package child

import (
	"context"
	"os"
	"os/exec"
	"time"
)

// MeterInterval is the time between two calls of a Meter.
const MeterInterval = 500 * time.Millisecond

// Meter receives the CPU time of a program so far: while it runs, and after its end. This includes its processes, but no containers.
// The result says whether Run must kill the program.
type Meter func(used time.Duration) (kill bool)

type meterKey struct{}

// Metered returns a context with which Run calls the meter.
func Metered(ctx context.Context, meter Meter) context.Context {
	return context.WithValue(ctx, meterKey{}, meter)
}

// MeterOf returns nil unless the context is from Metered.
func MeterOf(ctx context.Context) Meter {
	meter, _ := ctx.Value(meterKey{}).(Meter)
	return meter
}

func waitMetered(ctx context.Context, command *exec.Cmd) error {
	meter := MeterOf(ctx)
	if meter == nil {
		return command.Wait()
	}

	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()

	var used time.Duration
	for {
		select {
		case <-time.After(MeterInterval):
			used = max(used, TreeCPU(os.DirFS("/proc"), command.Process.Pid))
			if meter(used) {
				_ = command.Process.Kill() // it may have ended
			}
		case err := <-ended:
			if state := command.ProcessState; state != nil { // wait4(2) lacks the children of a killed program
				meter(max(used, state.UserTime()+state.SystemTime()))
			}
			return err
		}
	}
}
