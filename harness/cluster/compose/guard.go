package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
)

// This file keeps a private copy from reaching anything outside itself, however it learns the address.

const (
	gateVolume = "raftlab-gate"
	gatesName  = "gates.yaml"
)

// guard is the docker.Guard of a copy, with what turns its reports into errors.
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
		if name, isGuarded := p.access.GuardedAs(service); isGuarded {
			gates[service] = containers.Gate(name)
		} else if hasTap {
			gates[service] = containers.Gate(containers.GateOpen)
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
	started, err := docker.StartGuard(ctx, nodes, c.project+"_"+gateVolume, projectcopy.Guard(p.project, p.keepsPorts()))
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
func (c *Cluster) Blocked(ctx context.Context) error {
	if c.guard == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	report, err := c.guard.Report(ctx)
	if err != nil {
		return fmt.Errorf("compose: the guard of the copy doesn't answer: %w", err)
	}
	return c.guard.refuse(report)
}

// refuse returns an error if the guard has blocked a service, or couldn't have.
func (g *guard) refuse(report containers.GuardReport) error {
	isLabsFault := func(b containers.Blocked) bool {
		_, misled := g.misled.Load(b.Host)
		return misled
	}
	refusal := g.access.RefuseBlocked(slices.DeleteFunc(report.Blocked, isLabsFault))
	if report.Failure != "" {
		refusal = errors.Join(refusal, g.access.RefuseUnguarded(report.Failure))
	}
	if refusal != nil {
		return control.Refusal(refusal.Error())
	}
	return nil
}

// Shape notes the address in a wrong DNS answer. The guard blocks it like any other, but the node is not to blame.
func (c *Cluster) Shape(ctx context.Context, links []control.Link, shape control.Shape) (control.Shaping, error) {
	if c.guard != nil {
		c.guard.misled.Store(shape.Answer, true)
	}
	return c.Containers.Shape(ctx, links, shape)
}
