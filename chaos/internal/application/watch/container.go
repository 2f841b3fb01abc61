package watch

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

// container is what a Watch knows about one container. Watch.mu guards the fields below `name`. Only its own goroutine writes `state`.
type container struct {
	name string

	usual application.Usual
	job   bool

	// Its process.
	state            containers.State
	restarts         []restart     // by the engine, without those that are usual
	recycled         time.Time     // the latest usual restart
	start            time.Duration // the age of its process when it last showed a new sign of work
	crash            trouble       // its first proven bug, such as SIGSEGV or a runtime error; zero if there was none
	awaitedByCompose time.Duration // its age at the first look, if it was healthy then

	// What the faults have done.
	hit     bool // by a fault since the latest recovery
	struck  bool // a fault stops it, or has stopped it and the lab has not looked since
	revived bool // the lab has started it at the end of the run

	// The result of the looks.
	looked       time.Time // when the latest complete look began
	sight                  // of this look
	since        time.Time // of the symptom, or of its absence
	troubleSince time.Time // of the first of the symptoms that have followed each other
	outages      []outage

	health health
	portBook
	traffic
	messages map[exchange]*exchanged // on the connections that it opens
	log      logBook
}

func newContainer(name string) *container {
	return &container{name: name, portBook: newPortBook(), messages: map[exchange]*exchanged{}}
}

type restart struct {
	at   time.Time
	life time.Duration // of the process that has ended, with the pause of the engine
}

type outage struct {
	from, to time.Time
	symptom  application.Symptom
}

// sight is the result of a look. Its zero value means that all works.
type sight struct {
	symptom application.Symptom
	detail  string
}

func unseen(err error) sight {
	return sight{application.Unseen, "could not be observed: " + humanize.Error(err)}
}

func (c *container) isDown() bool { return c.symptom == application.Down }

// The lab looks more often while it waits for a recovery. The looks during a fault also make the traffic that proves a cut.
const (
	lookEvery     = time.Second
	urgentEvery   = 400 * time.Millisecond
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
		if c.isRecycling(began) && seen.symptom != application.Down {
			seen = c.sight
		}
		c.note(seen, began)
		w.mu.Unlock()

		sleep.For(ctx, urgentEvery)
		if !w.urgent() {
			sleep.For(ctx, lookEvery-urgentEvery)
		}
		w.awaitNextLook(ctx, c)
	}
}

// urgent reports whether something is missing. While the lab only waits whether all stays as it is, it needs no quick looks.
func (w *Watch) urgent() bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.waiting == nil || w.waiting.overtime {
		return false
	}
	hasSymptom := func(c *container) bool { return c.symptom != "" }
	isEarly := time.Since(w.asked) < 2*steady && !w.onDemand()
	return isEarly || slices.ContainsFunc(w.running(), hasSymptom)
}

// isRecycling reports whether the container is in one of its usual restarts, during which a look shows nothing about the faults.
func (c *container) isRecycling(now time.Time) bool {
	ended := c.state.Restarting && c.usual.Recycles(now.Sub(c.state.Started))
	starts := now.Sub(c.recycled) < min(c.usual.Start+steady, c.usual.Life/2)
	return !c.struck && (ended || starts)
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
	c.looked = at
	c.sight = seen
}

func (w *Watch) look(ctx context.Context, c *container, began time.Time) sight {
	limited, cancel := context.WithTimeout(ctx, engineTimeout)
	defer cancel()

	state, err := w.inside.State(limited, c.name)
	if err != nil {
		return unseen(err)
	}
	process := w.lookAtProcess(c, state, began)
	if w.readsLogs() {
		if err := w.readLog(limited, c); err != nil {
			return unseen(err)
		}
	}
	if w.system != nil {
		w.lookAtConnections(limited, c)
		w.lookAtMessages(c)
	}
	if process.symptom != "" || c.job {
		return process
	}

	if seen := w.lookAtHealth(ctx, c, began); seen.symptom != "" || w.system == nil {
		return seen
	}
	if seen := w.lookAtPorts(ctx, c); seen.symptom != "" {
		return seen
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case c.unlinked != nil:
		return sight{}
	case w.baseline == nil:
		return c.awaitExposed(w.patient())
	}
	return c.judgeListeners(w.timeline, w.fleet)
}

// jobName matches the names of services that usually end by themselves.
var jobName = regexp.MustCompile(`(?i)migrat|(^|[-_.])(init|setup|seed(er)?|bootstrap|create\w*|import|fixtures|configurator|` +
	`collectstatic|install|prepare|prestart|provision|flyway|liquibase|alembic)($|[-_.\d])`)

// toolName matches the names of services that only lend their image to a load. Their own command may fail.
var toolName = regexp.MustCompile(`(?i)(^|[-_.])(\w*tests?|tester|specs?|e2e|load\w*|bench\w*|k6|locust|curl|client|cli|tools?)($|[-_.\d])`)

func (w *Watch) lookAtProcess(c *container, state containers.State, began time.Time) sight {
	w.mu.Lock()
	defer w.mu.Unlock()

	restarted := w.noteRestart(c, state)
	c.state = state
	if c.struck && w.striking == 0 && w.healed.Before(began) {
		c.struck = false
	}

	switch {
	case state.Paused:
		return sight{application.Paused, "is paused"}
	case state.Restarting:
		return sight{application.Restarts, fmt.Sprintf("keeps restarting; its last exit code was %d", state.Exit)}
	case !state.Running:
		return w.lookAtEnded(c)
	case restarted:
		return sight{application.Restarts, "keeps restarting"}
	case w.awaitsEnd(c):
		return sight{application.Starting, "looks like a job and has not exited yet"}
	}
	return sight{}
}

// noteRestart reports whether the engine has restarted the container since the last look, and not as usual. It needs w.mu.
func (w *Watch) noteRestart(c *container, state containers.State) bool {
	isNew := !c.state.Started.IsZero() && !state.Started.Equal(c.state.Started)
	if !isNew || c.struck || c.revived {
		return false
	}

	r := restart{at: state.Started, life: state.Started.Sub(c.state.Started)}
	usual := c.usual.Recycles(r.life)
	if usual {
		c.recycled = r.at
	}
	if len(c.restarts) < 2 {
		w.novelty = time.Now()
	}
	if !usual || w.fixed.IsZero() {
		c.restarts = append(c.restarts, r)
	}
	return !usual
}

func (c *container) looksLikeJob() bool { return c.state.Once || jobName.MatchString(c.name) }

// awaitsEnd reports whether no fault may begin until the container has ended. It needs w.mu.
func (w *Watch) awaitsEnd(c *container) bool {
	if w.baseline != nil {
		return w.fixed.IsZero() && slices.Contains(w.baseline.Jobs, c.name)
	}
	serves := c.state.Healthy || len(c.state.Ports) > 0 || len(c.listening) > 0
	return w.patient() && c.looksLikeJob() && !serves
}

// lookAtEnded decides whether a container that has ended is a job. It needs w.mu.
func (w *Watch) lookAtEnded(c *container) sight {
	state := c.state
	isTool := w.hostsLoad(state.Service) && toolName.MatchString(c.name)
	hasFinished := state.Exit == 0 && (len(state.Ports) == 0 || c.looksLikeJob())
	if w.baseline != nil && !slices.Contains(w.baseline.Jobs, c.name) {
		hasFinished = hasFinished && time.Since(w.began) >= w.baseline.Watched // in another copy, it still ran at this age
	}

	switch {
	case w.fixed.IsZero() && (isTool || hasFinished):
		c.job = true
		w.novelty = time.Now()
		return sight{}
	case c.struck:
		return sight{application.Down, "is stopped by the fault"}
	case state.Exit == 0 && !state.Policy:
		return sight{application.Down, "exited with code 0, and nothing restarts it"}
	case state.Policy:
		return sight{application.Down, fmt.Sprintf("exited with code %d, and its restart policy does not restart it", state.Exit)}
	}
	return sight{application.Down, fmt.Sprintf("exited with code %d and has no restart policy", state.Exit)}
}

func (w *Watch) hostsLoad(service string) bool {
	return w.system != nil && slices.ContainsFunc(w.system.Load, func(c application.Command) bool { return c.Service == service })
}

// restartsSince returns the restarts by the engine that are not usual.
func (c *container) restartsSince(t time.Time) []restart {
	i, _ := slices.BinarySearchFunc(c.restarts, t, func(r restart, t time.Time) int { return r.at.Compare(t) })
	return c.restarts[i:]
}
