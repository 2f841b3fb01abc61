package docker

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/testcontainers/testcontainers-go"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

var _ control.Stopper = (*Containers)(nil)

// StopRule returns what `docker stop` does: the STOPSIGNAL of the image or stop_signal, and then SIGKILL after stop_grace_period.
func (c *Containers) StopRule(ctx context.Context, name string) (rule control.StopRule, err error) {
	n, err := c.node(name)
	if err != nil {
		return rule, err
	}
	inspected, err := c.engine.inspect(ctx, n.id())
	if err != nil {
		return rule, fmt.Errorf("docker: inspect %s: %w", name, late(err))
	}
	config := inspected.Config
	rule.Grace = containers.UsualGrace
	if config.StopTimeout != nil {
		rule.Grace = time.Duration(*config.StopTimeout) * time.Second
	}
	rule.Signal, err = containers.ParseSignal(cmp.Or(config.Labels[labelStopSignal], config.StopSignal, "SIGTERM"))
	return rule, err
}

// labelStopSignal has the signal for a clean stop of a container that killOnStop has changed.
const labelStopSignal = "raftlab.stop-signal"

// killOnStop makes SIGKILL the stop signal of a container, so that Stop of testcontainers is a crash. Even with a timeout of zero, the
// daemon sends the stop signal first, and after SIGTERM a leader could still hand over.
func (e *engine) killOnStop(ctx context.Context, r *testcontainers.ContainerRequest) error {
	image, err := e.findImage(ctx, r.Image)
	if err != nil {
		return err
	}

	configure := r.ConfigModifier
	r.ConfigModifier = func(config *container.Config) {
		configure(config)
		config.Labels[labelStopSignal] = cmp.Or(config.StopSignal, image.stopSignal, "SIGTERM")
		config.StopSignal = "SIGKILL"
	}
	return nil
}

// signalText is the reverse of containers.ParseSignal. It prefers the name, because the engine may run on a system with other numbers.
func signalText(signal syscall.Signal) string {
	return cmp.Or(unix.SignalName(signal), strconv.Itoa(int(signal)))
}
