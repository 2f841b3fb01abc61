package application

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/containers"
	"raftlab/internal/sleep"
)

// container is what a Watch knows about one container. Watch.mu guards the fields below `name`. Only its own goroutine writes them, except
// those about faults.
type container struct {
	name string

	state    containers.State
	born     time.Time // its start time when all services had started
	job      bool
	usual    map[int]Answer // by port
	struck   bool           // a fault stops it, or has stopped it and the lab has not looked since
	revived  bool           // the lab has started it at the end of the run
	stops    []outage       // by faults
	restarts []time.Time    // by the engine
	log      errorLog

	looked       time.Time // when the latest complete look began
	symptom      Symptom   // empty if this look has found none
	detail       string
	since        time.Time // of the symptom, or of its absence
	troubleSince time.Time // of the first of the symptoms that have followed each other
	outages      []outage

	schemes map[int]scheme // by port; only for those of which the lab knows whether they want TLS

	checked time.Time // when the latest health check began
	sick    sight     // its result
	passed  bool      // it has ever passed
	useless string    // why the check does not count: how it has failed from the start
}

type outage struct {
	from, to time.Time
	symptom  Symptom
}

// sight is the result of a look. Its zero value means that all works.
type sight struct {
	symptom Symptom
	detail  string
}

func unseen(err error) sight { return sight{Unseen, "could not be observed: " + humanize.Error(err)} }

// The lab looks more often while it waits for a recovery. The looks during a fault also make the traffic that proves a cut.
const (
	lookEvery     = time.Second
	urgentEvery   = 400 * time.Millisecond
	checkEvery    = 2 * time.Second // a health check starts a process in the container
	engineTimeout = 30 * time.Second
)

// follow looks at the container until the end of ctx.
func (w *Watch) follow(ctx context.Context, c *container) {
	for ctx.Err() == nil && !c.job {
		began := time.Now()
		seen := w.look(ctx, c, began)
		if ctx.Err() != nil {
			return
		}
		w.mu.Lock()
		c.note(seen, began)
		w.mu.Unlock()
		sleep.For(ctx, urgentEvery)
		if !w.urgent() {
			sleep.For(ctx, lookEvery-urgentEvery)
		}
	}
}

func (c *container) note(seen sight, at time.Time) {
	if seen.symptom != c.symptom || c.since.IsZero() {
		if c.symptom != "" {
			c.outages = append(c.outages, outage{c.since, at, c.symptom})
		} else {
			c.troubleSince = at
		}
		c.since = at
	}
	c.looked, c.symptom, c.detail = at, seen.symptom, seen.detail
}

func (w *Watch) look(ctx context.Context, c *container, began time.Time) sight {
	limited, cancel := context.WithTimeout(ctx, engineTimeout)
	defer cancel()
	state, err := w.inside.State(limited, c.name)
	if err == nil && w.readsLogs() {
		err = w.readLog(limited, c)
	}
	if err != nil {
		return unseen(err)
	}
	if seen := w.lookAtProcess(c, state, began); seen.symptom != "" || c.job {
		return seen
	}
	if seen := w.lookAtHealth(ctx, c, began); seen.symptom != "" || w.system == nil {
		return seen
	}
	return w.lookAtPorts(ctx, c)
}

func (w *Watch) readLog(ctx context.Context, c *container) error {
	return w.inside.Lines(ctx, c.name, c.log.read, func(line containers.Line) {
		w.mu.Lock()
		defer w.mu.Unlock()
		c.log.add(line, w.firstFault)
	})
}

// jobName matches the names of services that usually end by themselves.
var jobName = regexp.MustCompile(`(?i)migrat|(^|[-_.])(init|setup|seed(er)?|bootstrap|create\w*|import|fixtures|configurator|` +
	`collectstatic|install|prepare|prestart|provision|flyway|liquibase|alembic)($|[-_.\d])`)

// toolName matches the names of services that only lend their image to a load. Their own command may fail.
var toolName = regexp.MustCompile(`(?i)(^|[-_.])(\w*tests?|tester|specs?|e2e|load\w*|bench\w*|k6|locust|curl|client|cli|tools?)($|[-_.\d])`)

// jobPatience is the longest wait for the end of a container that looks like a job.
const jobPatience = time.Minute

func (w *Watch) lookAtProcess(c *container, state containers.State, began time.Time) sight {
	w.mu.Lock()
	defer w.mu.Unlock()
	restarted := !c.state.Started.IsZero() && !state.Started.Equal(c.state.Started) && !c.struck && !c.revived
	if restarted {
		c.restarts = append(c.restarts, state.Started)
	}
	c.state = state
	if c.struck && w.striking == 0 && w.healed.Before(began) {
		c.struck = false
	}
	likeJob := state.Once || jobName.MatchString(c.name)
	switch learning := w.learning(); {
	case state.Paused:
		return sight{Paused, "is paused"}
	case state.Restarting:
		return sight{Restarts, fmt.Sprintf("restarts again and again; its last exit code was %d", state.Exit)}
	case !state.Running && learning && w.hostsLoad(state.Service) && toolName.MatchString(c.name):
		c.job = true
	case !state.Running && learning && state.Exit == 0 && (len(state.Ports) == 0 || likeJob):
		c.job = true
	case !state.Running && state.Exit == 0 && w.system != nil && (w.firstFault.IsZero() || !state.Policy && len(state.Ports) == 0):
		return sight{Down, `has ended with exit code 0, and nothing starts it again (if it is a job, give it restart: "no")`}
	case !state.Running && state.Policy:
		return sight{Down, fmt.Sprintf("has ended with exit code %d, and its restart policy does not start it again", state.Exit)}
	case !state.Running:
		return sight{Down, fmt.Sprintf("has ended with exit code %d, and has no restart policy", state.Exit)}
	case restarted:
		return sight{Restarts, "restarts again and again"}
	case learning && !state.Healthy && len(state.Ports) == 0 && likeJob && time.Since(state.Started) < jobPatience:
		return sight{starting, "looks like a job, and has not ended yet"}
	}
	return sight{}
}

// lookAtHealth executes the health check itself. The engine needs three intervals of 30 s by default until it calls a container unhealthy.
func (w *Watch) lookAtHealth(ctx context.Context, c *container, began time.Time) sight {
	w.mu.Lock()
	stale := c.checked.Before(w.asked) || c.checked.Before(c.state.Started) || w.waiting && c.sick.symptom != ""
	w.mu.Unlock()
	if c.state.HealthCheck == nil || !stale && began.Sub(c.checked) < checkEvery {
		return c.sick
	}
	// The time that the engine needs to start the check must not count against it.
	limited, cancel := context.WithTimeout(ctx, c.state.HealthTimeout+answerTimeout)
	defer cancel()
	out, err := w.inside.Run(limited, c.name, c.state.HealthCheck)
	w.mu.Lock()
	defer w.mu.Unlock()
	c.checked, c.sick = began, sight{}
	switch {
	case err != nil && limited.Err() != nil:
		c.sick = sight{Unhealthy, fmt.Sprintf("does not finish its health check within %v", c.state.HealthTimeout)}
	case err != nil:
		c.sick = unseen(err)
	case out.Exit != 0:
		c.sick = sight{Unhealthy, "fails its health check with " + exitText(out)}
	default:
		c.passed, c.useless = true, ""
	}
	hopeless := lacksProgram.MatchString(out.Stderr+out.Stdout) || c.state.Unhealthy && time.Since(w.began) > closedPatience
	if c.sick.symptom == Unhealthy && !c.passed && (c.useless != "" || hopeless && w.learning()) {
		c.useless, c.sick = c.sick.detail, sight{}
	}
	return c.sick
}

// lacksProgram matches what dash, BusyBox, bash and runc say about a program that the image lacks, such as curl.
var lacksProgram = regexp.MustCompile(`(?m)sh: .*: (command )?not found$|executable file not found`)

// exitText returns the exit code, and the end of what a program has said.
func exitText(out containers.Output) string {
	said := strings.TrimSpace(out.Stderr)
	if said == "" {
		said = strings.TrimSpace(out.Stdout)
	}
	lines := strings.Split(said, "\n")
	return strings.TrimSuffix(fmt.Sprintf("exit code %d: %s", out.Exit, shorten(strings.Join(lines[max(0, len(lines)-2):], " "))), ": ")
}

// At the start, the lab waits so long for a service whose published ports are all closed, or answer with errors. Such ports may be normal.
const (
	closedPatience = time.Minute
	errorPatience  = 20 * time.Second
)

func (w *Watch) lookAtPorts(ctx context.Context, c *container) (seen sight) {
	w.mu.Lock()
	learning, usual := w.learning(), maps.Clone(c.usual)
	w.mu.Unlock()
	var ports []Port
	for _, port := range c.state.Ports {
		if !learning && usual[port] == closed {
			continue
		}
		endpoint, err := w.inside.Endpoint(ctx, c.name, port)
		if err != nil {
			return unseen(err)
		}
		how := cmp.Or(c.schemes[port], plain)
		if !learning && !usual[port].isHTTP() {
			how = connect
		}
		answer := w.ask(ctx, endpoint, how)
		if learning && c.schemes[port] == connect && answer.mayWantTLS() {
			answer = w.tryTLS(ctx, c, port, endpoint, answer)
		}
		if !learning && !answer.asGoodAs(usual[port]) {
			return sight{Refuses, fmt.Sprintf("%s at port %d; before the faults, it was: %s", answer, port, usual[port])}
		}
		if answer == silent { // some servers wait for their own protocol
			answer = max(open, usual[port])
		}
		usual[port] = answer
		ports = append(ports, Port{Number: port, Answer: answer})
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.learning() {
		return sight{}
	}
	c.usual = usual
	port, waits := unserved(ports)
	patience := closedPatience
	if (port.Answer.isHTTP() || c.state.HealthCheck != nil) && !port.Answer.ofProxy() {
		patience = errorPatience
	}
	if waits && time.Since(w.began) < patience {
		return sight{starting, fmt.Sprintf("%s at port %d", port.Answer, port.Number)}
	}
	return sight{}
}

// tryTLS finds out whether a port speaks HTTPS, and returns the better of its two answers.
func (w *Watch) tryTLS(ctx context.Context, c *container, port int, endpoint string, without Answer) Answer {
	with := w.ask(ctx, endpoint, secure)
	if with.isHTTP() || with == silent { // the handshake has worked
		c.schemes[port] = secure
		return with
	}
	if with == open && without == open { // otherwise, the server may still be starting, or wait for its certificate
		c.schemes[port] = plain
	}
	return without
}
