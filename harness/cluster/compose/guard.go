package compose

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/egress"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
)

// This file keeps a private copy from reaching anything outside itself, however it learns the address.

const (
	gateVolume = "raftlab-gate"
	gatesName  = "gates.yaml"
)

// guard is the docker.Guard of a copy, with what the lab needs to read its reports.
type guard struct {
	*docker.Guard
	access projectcopy.HostAccess
	misled sync.Map // has each address that a dns fault has put into an answer
}

var _ control.Confined = (*Cluster)(nil)

// gates returns the words that precede the command of each service that the guard or the tap must know.
func (p *privateCopy) gates(hasTap bool) map[string][]string {
	gates := map[string][]string{}
	for _, service := range p.Services {
		if hasTap || p.access.IsGuarded(service) {
			gates[service] = containers.Gate(service)
		}
	}
	return gates
}

// gatesFile returns a compose file in which each service of the copy begins with its gate. The error is docker.ImageMissing if Compose must
// first pull or build an image, which has the rest of the command.
func (c *Cluster) gatesFile(ctx context.Context, copied *types.Project, gates map[string][]string) ([]byte, error) {
	if len(gates) == 0 {
		return nil, nil
	}

	services := object{}
	for name, gate := range gates {
		config := copied.Services[name]
		image, err := docker.FindImage(ctx, cmp.Or(config.Image, c.project+c.command.separator()+name))
		if err != nil {
			return nil, err
		}
		services[name] = gated(config, image, gate)
	}
	return yaml.Marshal(object{"services": services, "volumes": object{gateVolume: object{}}})
}

// gated returns the fields that put a gate before the command of a service. It combines the service and its image as the daemon does
// (merge in daemon/commit.go of Moby).
func gated(config types.ServiceConfig, image docker.Image, gate []string) object {
	entrypoint := config.Entrypoint
	command := config.Command
	if len(entrypoint) == 0 && len(command) == 0 {
		command = image.Cmd
	}
	if entrypoint == nil {
		entrypoint = image.EntryPoint
	}
	if slices.Equal(entrypoint, []string{""}) {
		entrypoint = nil
	}

	literals := func(words []string) (escaped []string) {
		for _, word := range words {
			escaped = append(escaped, literal(word))
		}
		return escaped
	}
	return object{
		"entrypoint": literals(slices.Concat(gate, entrypoint)),
		"command":    literals(command),
		"volumes":    []object{{"type": types.VolumeTypeVolume, "source": gateVolume, "target": containers.GateDir, "read_only": true}},
	}
}

// startGuard must follow the last change of the networks, and precede the start of the first container.
func (c *Cluster) startGuard(ctx context.Context, p *privateCopy, nodes docker.Adoption) error {
	gated := slices.Collect(maps.Keys(p.gates(c.hasTap())))
	started, err := docker.StartGuard(ctx, nodes, c.project+"_"+gateVolume, gated, p.access.Guard(p.keepsPorts()))
	if err != nil {
		return fmt.Errorf("compose: guard the copy: %w", err)
	}
	c.guard = &guard{Guard: started, access: p.access}

	if c.hasTap() {
		if err := started.StartTap(ctx, c.listener); err != nil {
			c.listener.Tapped(nil, err)
		}
	}
	return nil
}

func (c *Cluster) hasTap() bool { return c.options.Application && c.listener != nil }

// Blocked implements control.Confined.
func (c *Cluster) Blocked(ctx context.Context) (egress.Question, error) {
	if c.guard == nil {
		return egress.Question{}, nil
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	report, err := c.guard.Report(ctx)
	if err != nil {
		return egress.Question{}, fmt.Errorf("compose: %w", err)
	}
	return c.guard.read(report)
}

// read returns the attempts of the services, or an error if the guard couldn't have blocked them.
func (g *guard) read(report containers.GuardReport) (egress.Question, error) {
	if report.Failure != "" {
		return egress.Question{}, control.Refusal(g.access.RefuseUnguarded(report.Failure).Error())
	}

	report.Attempts = slices.DeleteFunc(report.Attempts, func(a egress.Attempt) bool {
		_, isLabsFault := g.misled.Load(a.Host)
		return isLabsFault
	})
	return report.Question, nil
}

// Shape notes the address in a wrong DNS answer. The guard blocks it like any other, but the node is not to blame.
func (c *Cluster) Shape(ctx context.Context, links []control.Link, shape control.Shape) (control.Shaping, error) {
	if c.guard != nil {
		c.guard.misled.Store(shape.Answer, true)
	}
	return c.Containers.Shape(ctx, links, shape)
}
