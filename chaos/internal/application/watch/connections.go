package watch

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sets"
)

// traffic is what the lab knows about the connections of a container.
type traffic struct {
	links    []*link                          // to other services, sorted
	sockets  map[socket]containers.Connection // at the latest poll
	polled   time.Time
	unlinked error // of the latest poll
}

// socket identifies a connection at one of its ends.
type socket struct {
	peer             netip.Addr
	accepted         bool
	port, clientPort int
}

// link is the connections of a container to one port of a service. It uses them if it opens one, or if bytes cross one.
type link struct {
	server string
	port   int

	uses     usage
	standing usage         // only the bytes on a connection that was open at the poll before
	firstAge time.Duration // of the process, at the first use
	back     time.Time     // the first use after the latest heal
	excused  bool          // this run does not wait for it, and reports a suspicion instead

	open       bool      // a connection is established
	openSince  time.Time // without a break
	keptSince  time.Time // since then, each poll has found a connection of the poll before
	openBefore bool      // one was established before the faults of this group
}

// usage says when a link was used.
type usage struct {
	rhythm
	loaded rhythm    // since the load began
	after  time.Time // the latest use was between this poll and `last`
}

// since reports whether there was a use after a time, and not only in the first moments, when old answers may still arrive.
func (u usage) since(t time.Time) bool { return !u.after.Before(t) && u.last.Sub(t) >= steady }

// usage returns the uses that count for a habit.
func (l *link) usage(habit application.Habit) usage {
	if habit.Standing {
		return l.standing
	}
	return l.uses
}

// link returns the link to a port, and adds it if it is new. It needs w.mu.
func (c *container) link(server string, port int) *link {
	i, found := slices.BinarySearchFunc(c.links, link{server: server, port: port}, func(l *link, wanted link) int {
		return cmp.Or(cmp.Compare(l.server, wanted.server), cmp.Compare(l.port, wanted.port))
	})
	if !found {
		c.links = slices.Insert(c.links, i, &link{server: server, port: port})
	}
	return c.links[i]
}

func (l *link) heldSince(t time.Time) bool { return l.open && l.openSince.Before(t) }

// lookAtConnections reads the sockets of a container. One without an address shares those of another.
func (w *Watch) lookAtConnections(ctx context.Context, c *container) {
	if c.state.Paused {
		return
	}

	var connections []containers.Connection
	var listening []int
	var err error
	if c.state.Running && len(c.state.Addresses) > 0 {
		connections, err = w.inside.Connections(ctx, c.name)
		if err == nil {
			listening, err = w.inside.Listening(ctx, c.name)
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	c.unlinked = err
	if err != nil {
		return
	}

	if c.noteListeners(listening) {
		w.showsSign(c, !c.polled.IsZero())
	}
	c.noteConnections(connections, w.fleet, &w.timeline, time.Now())
	w.suspicions = slices.DeleteFunc(w.suspicions, suspicion.cleared)
}

// noteConnections compares the connections of a container with those of the last poll. A short connection stays in the table of the end
// that has closed it first, so the table of a server also shows what its clients did.
func (c *container) noteConnections(connections []containers.Connection, f fleet, t *timeline, now time.Time) {
	sockets := make(map[socket]containers.Connection, len(connections))
	open := map[*link]bool{}
	kept := map[*link]bool{}

	for _, connection := range connections {
		peer := f.containerAt(connection.Peer)
		if peer == nil || peer.state.Service == c.state.Service {
			continue
		}
		id := socket{connection.Peer, connection.Accepted, connection.Port, connection.ClientPort}
		before, known := c.sockets[id]
		sockets[id] = connection

		if connection.Accepted {
			if !known && !connection.Open {
				peer.noteUse(peer.link(c.state.Service, connection.Port), t, c.polled, now)
			}
			continue
		}
		l := c.link(peer.state.Service, connection.Port)
		open[l] = open[l] || connection.Open
		kept[l] = kept[l] || (before.Open && connection.Open)
		hasGrown := connection.Bytes > before.Bytes
		if !known || hasGrown {
			c.noteUse(l, t, c.polled, now)
		}
		if hasGrown && before.Open && connection.Open {
			l.standing.note(t, c.polled, now)
		}
	}

	for _, l := range c.links {
		if open[l] && !l.open {
			l.openSince = now
		}
		if !kept[l] {
			l.keptSince = now
		}
		l.open = open[l]
	}
	c.sockets = sockets
	c.polled = now
}

// noteUse notes that the container has used a link since the poll at `after`.
func (c *container) noteUse(l *link, t *timeline, after, now time.Time) {
	if l.uses.count == 0 {
		t.novelty = now
		if !after.IsZero() { // otherwise the connection may be much older
			l.firstAge = now.Sub(c.state.Started)
		}
	}

	l.uses.note(t, after, now)
	if l.back.Before(t.healed) && !after.Before(t.healed) {
		l.back = now
	}
}

func (u *usage) note(t *timeline, after, now time.Time) {
	u.add(now)
	u.after = later(u.after, after)
	if !t.loadBegan.IsZero() {
		u.loaded.add(now)
	}
}

// silenceMax returns for how long a container may leave out what it does with this period.
func silenceMax(every time.Duration) time.Duration { return 2*every + steady }

// judgeConnections waits until the container uses each connection again that it used again and again without faults. One that only the
// load uses is rightly idle while the load pauses, or fails before it gets there. The load has a check of its own.
// The second result has the links for which the run should wait no more.
func (c *container) judgeConnections(m moment) (found condition, excused []suspicion) {
	for _, habit := range c.usual.Habits {
		l := c.link(habit.Server, habit.Port)
		if habit.Every == 0 || habit.Loaded == m.isQuiet() || l.excused {
			continue
		}

		uses := l.usage(habit)
		if habit.Loaded && m.loadFails {
			found.skipped = found.skipped || c.looked.Sub(uses.last) > silenceMax(habit.Every)
			continue
		}
		from := later(m.since, m.quiet)
		isStruck := c.hit || m.hasHitServer(l)
		isQuick := habit.Every <= m.bound/3 // a slow timer on another link is missed when it is overdue
		awaited := isStruck || m.concerns(c) && isQuick || m.fault == 0
		servesLoad := habit.Loaded && m.onDemand && !uses.after.Before(from) // the wait without the load follows
		inTime := c.looked.Sub(uses.last) <= silenceMax(habit.Every)
		if inTime && (!awaited || uses.since(from) || servesLoad) {
			if habit.Held && isStruck { // a slow timer on another link is no time of recovery
				found.since = later(found.since, l.back)
			}
			continue
		}

		// The requests of the load may all go to another replica.
		lately := later(from, c.looked.Add(-silenceMax(habit.Every)-steady))
		if m.takenOver(c, habit, lately, habit.Loaded) {
			continue
		}

		found.missing = "has not used " + habit.String() + " again"
		switch {
		case c.looked.Before(m.signLimit(c).Add(2 * habit.Every)):
		case habit.Loaded && c.looked.Sub(m.asked) < min(m.bound, boundMin)+2*habit.Every: // the load may have paused until this wait
		case m.isServer(c) && m.takenOver(c, habit, lately, true):
			excused = append(excused, c.excuse(l, m.fault, "no longer uses its connection to "+habit.String()+", but another replica does; "+
				"either its clients prefer that replica, or its consumer is dead; add an invariant in this service to find out"))
		default:
			found.trouble = c.disconnected(m, habit)
			return found, excused
		}
	}
	return found, excused
}

func (c *container) disconnected(m moment, habit application.Habit) trouble {
	if c.unlinked != nil {
		blind := unseen(c.unlinked)
		return c.trouble(blind.symptom, blind.detail, m.groupBegan)
	}

	when := "without faults"
	if habit.Loaded {
		when = "under the load and without faults"
	}
	detail := fmt.Sprintf("no longer uses its connection to %s; %s, it does so at least every %v",
		habit, when, max(habit.Every.Round(time.Second), time.Second))
	sign := application.Sign{Server: habit.Server, Port: habit.Port}
	return m.weakTrouble(application.Disconnected, detail, m.groupBegan, sign)
}

// takenOver reports whether the work of a habit has gone elsewhere since a time. That is correct after a failover. If `byAnyReplica` is
// false, a replica counts only if it was a standby.
func (f fleet) takenOver(c *container, habit application.Habit, since time.Time, byAnyReplica bool) bool {
	for _, client := range f.running() {
		for _, l := range client.links {
			if l.port != habit.Port || !l.usage(habit).since(since) {
				continue
			}

			theirs, known := client.usual.Habit(l.server, l.port)
			isReplica := client != c && client.state.Service == c.state.Service && l.server == habit.Server
			wasStandby := theirs.Every == 0
			hasNewRole := !known && (client == c || l.server == c.state.Service)
			if hasNewRole || (isReplica && (wasStandby || byAnyReplica)) {
				return true
			}
		}
	}
	return false
}

// lostClients returns the field of a trouble. A subscription or a blocking read is no echo of any call.
func (f fleet) lostClients(c *container, t application.Trouble) (services []string) {
	isSilent := t.Sign != nil && (t.Symptom == application.Disconnected || t.Symptom == application.Stalls)
	if !isSilent {
		return nil
	}
	ask, _ := c.usual.Ask(t.Sign.Server, t.Sign.Ask, t.Sign.Shape)
	if ask.Waits {
		return nil
	}

	for _, client := range f.running() {
		for _, habit := range client.usual.Habits {
			callsByItself := habit.Server == c.state.Service && habit.Every > 0 && !habit.Loaded
			last := client.link(habit.Server, habit.Port).usage(habit).last
			if callsByItself && c.looked.Sub(last) > silenceMax(habit.Every) {
				services = sets.Union(services, []string{client.state.Service})
			}
		}
	}
	return services
}
