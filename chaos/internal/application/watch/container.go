package watch

import (
	"regexp"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/backend/containers"
)

// This file has what the lab knows about one container. Its methods change only that container.

// container is the observations of one container, and its part of the baseline. The observer writes its fields, except where a comment names
// another part. Only the container's own goroutine writes `service` and `state`, so that goroutine may read them without
// the lock.
type container struct {
	name    string
	service string            // empty before the first poll
	usual   application.Usual // its part of the baseline, set by the learner
	job     bool              // it has done its work, and exited before the first fault

	// Its process.
	state            containers.State
	restarts         []restart     // by its restart policy, without those that are usual
	recycled         time.Time     // the latest usual restart
	start            time.Duration // the age of its process when it last showed a new sign of work
	awaitedByCompose time.Duration // its age at the first poll, if it was healthy then

	// What the lab has done to it, set by the fleet and the Watch.
	hit     bool // by a fault since the latest recovery
	stopped bool // a fault stops it, or has stopped it and the lab hasn't polled it since
	revived bool // the lab has started it at the end of the run

	// The result of the polls.
	polled       time.Time // when the latest complete poll began
	observation            // of this poll
	since        time.Time // of the symptom, or of its absence
	troubleSince time.Time // of the first symptom in an unbroken series
	outages      []outage

	crashes crashBook
	health  health
	portBook
	traffic
	messages map[exchange]*exchanged // on the connections that it opens
	log      logBook
}

func newContainer(name string) *container {
	return &container{name: name, ports: map[int]application.Port{}, plain: map[int]bool{}, messages: map[exchange]*exchanged{}}
}

// restart is one restart of a container by its restart policy.
type restart struct {
	at   time.Time
	life time.Duration // of the process that has exited, including the Docker daemon's pause
}

// outage is a past period with one symptom.
type outage struct {
	from, to time.Time
	symptom  application.Symptom
}

// observation is the result of a poll. Its zero value means that all works.
type observation struct {
	symptom application.Symptom
	detail  string
}

// unseen is the observation of a poll that has failed.
func unseen(err error) observation {
	return observation{application.Unseen, "could not be observed: " + humanize.Error(err)}
}

func (c *container) isDown() bool { return c.symptom == application.Down }

// hasExitedByItself reports whether the container is down although no fault stops it.
func (c *container) hasExitedByItself() bool { return c.isDown() && !c.stopped }

func (c *container) connectsTo(server *container) bool {
	return slices.ContainsFunc(c.links, func(l *link) bool { return l.server == server.service })
}

// note records the result of a poll that began at a time.
func (c *container) note(seen observation, at time.Time) {
	if seen.symptom != c.symptom || c.since.IsZero() {
		if c.symptom != "" {
			c.outages = append(c.outages, outage{c.since, at, c.symptom})
		} else {
			c.troubleSince = at
		}
		c.since = at
	}
	c.polled = at
	c.observation = seen
}

// isRecycling reports whether the container is in one of its usual restarts, during which a poll shows nothing about the faults.
func (c *container) isRecycling(now time.Time) bool {
	ended := c.state.Restarting && c.usual.Recycles(now.Sub(c.state.Started))
	starts := now.Sub(c.recycled) < min(c.usual.Start+steady, c.usual.Life/2)
	return !c.stopped && (ended || starts)
}

func (c *container) hasRunSince(t time.Time) bool {
	return c.state.Running && !c.state.Started.After(t)
}

// restartsSince returns the restarts since a time that aren't part of the baseline.
func (c *container) restartsSince(t time.Time) []restart {
	i, _ := slices.BinarySearchFunc(c.restarts, t, func(r restart, t time.Time) int { return r.at.Compare(t) })
	return c.restarts[i:]
}

// jobName matches the names of services that usually exit by themselves.
var jobName = regexp.MustCompile(`(?i)migrat|(^|[-_.])(init|setup|seed(er)?|bootstrap|create\w*|import|fixtures|configurator|` +
	`collectstatic|install|prepare|prestart|provision|flyway|liquibase|alembic)($|[-_.\d])`)

// toolName matches the names of services that only lend their image to a load. Their own command may fail.
var toolName = regexp.MustCompile(`(?i)(^|[-_.])(\w*tests?|tester|specs?|e2e|load\w*|bench\w*|k6|locust|curl|client|cli|tools?)($|[-_.\d])`)

func (c *container) looksLikeJob() bool { return c.state.Once || jobName.MatchString(c.name) }

// crashTroubles returns a trouble for each distinct crash.
func (c *container) crashTroubles() (all []trouble) {
	for _, crash := range c.crashes.all() {
		t := c.trouble(application.Crashes, crash.detail, crash.at)
		t.Crash = crash.name
		all = append(all, t)
	}
	return all
}

func (c *container) hasCrashed() bool { return len(c.crashes.all()) > 0 }

// trouble returns a trouble of this container.
func (c *container) trouble(symptom application.Symptom, detail string, since time.Time) trouble {
	return trouble{Service: c.service, Container: c.name, Symptom: symptom, Detail: detail, since: since}
}
