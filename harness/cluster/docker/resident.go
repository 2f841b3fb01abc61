package docker

import (
	"context"
	"path"
	"slices"
	"sync"

	"github.com/moby/moby/api/types/container"

	"raftlab/harness/cluster/links"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// This file runs checks through residents. A resident is a process of `agent execute` that stays in the container of a service, because a
// `docker exec` costs more than most checks. The engine starts it as it would start a check, so its children have the same user, variables,
// directory and privileges. The kernel kills it when process 1 ends (pid_namespaces(7)).
//
// After each start of a container, the engine runs the checks until one has passed. An earlier resident could take the id that a stale PID
// file names, and the service would then refuse to start.

// residentPath avoids the word "agent", for which the health check of a service may search among the processes.
const residentPath = containers.SpareDir + "/.lab"

const (
	// idleResidentsMax limits what stays in a container after many checks at the same time.
	idleResidentsMax = 4
	// residentMemoryMin is the lowest memory limit of a container beside which a few megabytes do not matter.
	residentMemoryMin = 256 << 20
	// notExecuted is the exit code that `agent execute` reports for a program that it cannot start.
	notExecuted = 127
)

// residents are those of one container. Each of them runs one program at a time.
type residents struct {
	install sync.Once

	mu        sync.Mutex
	installed bool // the container has residentPath
	evicted   bool // for the rest of the run

	// These fields last until the container restarts.
	started string // the start time of the container
	passed  bool   // a check has passed
	refused bool   // a resident has failed to start
	idle    []*links.Session
}

// PrepareChecks makes the health checks that the lab runs itself cheaper, where that is possible. If the first check did this, it could miss
// its timeout.
func (c *Containers) PrepareChecks(ctx context.Context) {
	in := &inside{c: c}
	_ = control.Parallel(in.Names(), func(name string) error { // a check reports an engine that fails
		found, err := in.inspect(ctx, name)
		if err == nil && hasHealthCheck(found) {
			c.installResident(ctx, name, found)
		}
		return err
	})
}

// installResident copies the agent into a container, unless this belongs to the user. After a failure, the engine starts each check.
func (c *Containers) installResident(ctx context.Context, name string, found container.InspectResponse) {
	n, err := c.node(name)
	isCopy := found.Config.Labels[composeProject] == ProjectName(c.runID)
	if err != nil || !isCopy || !toleratesResident(found) {
		return
	}

	r := &n.residents
	r.install.Do(func() {
		agent, err := c.readAgent(ctx)
		if err == nil {
			to, prefix := spareDestination(found)
			err = c.engine.give(ctx, found.ID, to, file{path.Join(prefix, path.Base(residentPath)), 0o755, agent})
		}

		r.mu.Lock()
		defer r.mu.Unlock()
		r.installed = err == nil
	})
}

// toleratesResident reports whether a further process leaves a container as it is, and ends together with its service.
func toleratesResident(found container.InspectResponse) bool {
	host := found.HostConfig
	sharesProcesses := host.PidMode.IsHost() || host.PidMode.IsContainer()
	countsThreads := host.PidsLimit != nil && *host.PidsLimit > 0 ||
		slices.ContainsFunc(host.Ulimits, func(limit *container.Ulimit) bool { return limit.Name == "nproc" })
	lacksMemory := host.Memory > 0 && host.Memory < residentMemoryMin
	hasDisk := found.Config.Labels[labelDisk] != "" // its mount may come after the resident has entered its working directory

	return !sharesProcesses && !countsThreads && !lacksMemory && !hasDisk
}

// The method `run` returns false if the engine must run the program. The engine thus also says why a program cannot start, or why a
// container can run none.
func (r *residents) run(ctx context.Context, session *links.Session, started string, args []string) (containers.Output, bool) {
	out, err := askToExecute(ctx, session, containers.Request{Args: args})
	usable := err == nil && ctx.Err() == nil // the end of ctx closes the connection
	if !usable || !r.keep(session, started) {
		session.Close()
	}
	return out, err == nil && out.Exit != notExecuted
}

// takeResident returns an idle or a new resident, or nil. `started` is empty if the container can have none now.
func (in *inside) takeResident(ctx context.Context, n *node) (session *links.Session, started string) {
	r := &n.residents
	if !r.allowed() {
		return nil, ""
	}

	gate := in.c.engine.gate(n.id())
	gate.RLock()
	defer gate.RUnlock()

	found, err := in.inspect(ctx, n.name)
	if err != nil || found.State.Status != container.StateRunning { // a paused resident would not answer
		return nil, ""
	}
	started = found.State.StartedAt

	session, mayStart := r.take(started)
	if session != nil || !mayStart {
		return session, started
	}

	session, err = in.c.engine.converseAs(ctx, "", found.ID, residentPath, "execute")
	if err != nil && ctx.Err() == nil {
		r.refuse(started)
	}
	return session, started
}

func (r *residents) allowed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.installed && !r.evicted
}

func (r *residents) take(started string) (session *links.Session, mayStart bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.started != started {
		r.closeIdle()
		r.started = started
		r.passed = false
		r.refused = false
	}
	if len(r.idle) > 0 {
		session = r.idle[0]
		r.idle = r.idle[1:]
	}
	return session, r.passed && !r.refused
}

func (r *residents) notePass(started string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.started == started {
		r.passed = true
	}
}

func (r *residents) refuse(started string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.started == started {
		r.refused = true
	}
}

// keep returns false if the resident is not needed any more.
func (r *residents) keep(session *links.Session, started string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	needed := !r.evicted && r.started == started && len(r.idle) < idleResidentsMax
	if needed {
		r.idle = append(r.idle, session)
	}
	return needed
}

// evict ends the idle residents now, and the others after their programs. A fault that measures all processes of a container calls it first,
// so that a resident does not supply its evidence.
func (r *residents) evict() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.evicted = true
	r.closeIdle()
}

// closeIdle needs r.mu.
func (r *residents) closeIdle() {
	for _, session := range r.idle {
		session.Close()
	}
	r.idle = nil
}
