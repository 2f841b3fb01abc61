package watch

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sets"
)

// This file follows the TCP connections of a container, and checks after a heal that those of the baseline are in use again. It changes
// the traffic of the polled container and of its clients, and notes in the timeline when a link is new. The check may add a suspicion.

// traffic is what the lab knows about the connections of a container.
type traffic struct {
	links       []*link                          // to other services, sorted
	sockets     map[socket]containers.Connection // at the latest poll
	socketsRead time.Time
	socketsErr  error // of the latest poll
}

// socket identifies a connection at one of its ends.
type socket struct {
	peer             netip.Addr
	accepted         bool
	port, clientPort int
}

// link is all connections of a container to one port of a service. The link is used when a connection opens, or bytes cross one.
type link struct {
	server string
	port   int

	uses      usage
	standing  usage         // only the bytes on a connection that was open at the poll before
	firstAge  time.Duration // of the process, at the first use
	back      time.Time     // the first use after the latest heal
	tolerated bool          // this run does not wait for it, and reports a suspicion instead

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

// since reports whether the link was used after t. The use must come at least `steady` after t, because replies to old requests may still
// arrive until then.
func (u usage) since(t time.Time) bool { return !u.after.Before(t) && u.last.Sub(t) >= steady }

// usage returns the uses that count for a habit: only the traffic on long-lived connections if the habit is Standing, and otherwise all.
func (l *link) usage(habit application.Habit) usage {
	if habit.Standing {
		return l.standing
	}
	return l.uses
}

// link returns the link to a port, and adds it if it is new.
func (c *container) link(server string, port int) *link {
	i, found := slices.BinarySearchFunc(c.links, link{server: server, port: port}, func(l *link, wanted link) int {
		return cmp.Or(cmp.Compare(l.server, wanted.server), cmp.Compare(l.port, wanted.port))
	})
	if !found {
		c.links = slices.Insert(c.links, i, &link{server: server, port: port})
	}
	return c.links[i]
}

func (c *container) linkOf(habit application.Habit) *link { return c.link(habit.Server, habit.Port) }

func (l *link) heldSince(t time.Time) bool { return l.open && l.openSince.Before(t) }

// noteConnections compares the connections of a container with those of the last poll. A short connection stays in the table of the end
// that has closed it first, so the table of a server also shows what its clients did.
func (c *container) noteConnections(connections []containers.Connection, f fleet, t *timeline, now time.Time) {
	sockets := make(map[socket]containers.Connection, len(connections))
	open := map[*link]bool{}
	kept := map[*link]bool{}

	for _, connection := range connections {
		peer := f.containerAt(connection.Peer)
		if peer == nil || peer.service == c.service {
			continue
		}
		id := socket{connection.Peer, connection.Accepted, connection.Port, connection.ClientPort}
		before, known := c.sockets[id]
		sockets[id] = connection

		if connection.Accepted {
			if !known && !connection.Open {
				peer.noteUse(peer.link(c.service, connection.Port), t, c.socketsRead, now)
			}
			continue
		}
		l := c.link(peer.service, connection.Port)
		open[l] = open[l] || connection.Open
		kept[l] = kept[l] || (before.Open && connection.Open)
		hasGrown := connection.Bytes > before.Bytes
		if !known || hasGrown {
			c.noteUse(l, t, c.socketsRead, now)
		}
		if hasGrown && before.Open && connection.Open {
			l.standing.note(t, c.socketsRead, now)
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
	c.socketsRead = now
}

// noteUse notes that the container has used a link since the poll at `after`.
func (c *container) noteUse(l *link, t *timeline, after, now time.Time) {
	if l.uses.count == 0 {
		t.lastNews = now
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

// silenceMax returns the longest pause that is normal for something with this period.
func silenceMax(every time.Duration) time.Duration { return 2*every + steady }

// checkConnections reports whether the container has resumed each connection that it uses regularly without faults. If another replica may
// have taken a link over, it adds a suspicion and marks the link as tolerated, instead of returning a trouble.
//
// A connection that only the load uses is expected to be idle while the load is paused or failing; the load has a check of its own.
func (c *container) checkConnections(m moment, report *findings) (found condition) {
	for _, habit := range c.usual.Habits {
		l := c.linkOf(habit)
		if habit.Every == 0 || habit.Loaded == m.isQuiet() || l.tolerated {
			continue
		}

		uses := l.usage(habit)
		inTime := c.polled.Sub(uses.last) <= silenceMax(habit.Every)
		if habit.Loaded && m.loadFails {
			found.skipped = found.skipped || !inTime
			continue
		}

		from := later(m.since, m.quiet)
		isHit := c.hit || m.hasHitServer(l)
		isQuick := habit.Every <= m.timeLimit/3 // a slow timer on another link is missed when it is overdue
		awaited := isHit || m.concerns(c) && isQuick || m.fault == 0
		servesLoad := habit.Loaded && m.onDemand() && !uses.after.Before(from) // the wait without the load follows
		if inTime && (!awaited || uses.since(from) || servesLoad) {
			if habit.Held && isHit { // a slow timer on another link is no time of recovery
				found.since = later(found.since, l.back)
			}
			continue
		}

		// The requests of the load may all go to another replica.
		lately := later(from, c.polled.Add(-silenceMax(habit.Every)-steady))
		if m.takenOver(c, habit, lately, habit.Loaded) {
			continue
		}

		found.missing = "has not used " + habit.String() + " again"
		switch {
		case c.polled.Before(m.signDeadline(c).Add(2 * habit.Every)):
		case habit.Loaded && c.polled.Sub(m.waitBegan) < min(m.timeLimit, timeLimitMin)+2*habit.Every:
			// The load may have paused until this wait.
		case m.isServer(c) && m.takenOver(c, habit, lately, true):
			l.tolerated = true
			report.suspect(m.fault, c.name, "no longer uses its connection to "+habit.String()+", but another replica does; "+
				"either its clients prefer that replica, or its consumer is dead; add an invariant in this service to find out")
		default:
			found.trouble = c.disconnected(m, habit)
			return found
		}
	}
	return found
}

// disconnected returns the trouble of a container that no longer uses a connection of its baseline.
func (c *container) disconnected(m moment, habit application.Habit) trouble {
	if c.socketsErr != nil {
		blind := unseen(c.socketsErr)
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
			isReplica := client != c && client.service == c.service && l.server == habit.Server
			wasStandby := theirs.Every == 0
			hasNewRole := !known && (client == c || l.server == c.service)
			if hasNewRole || (isReplica && (wasStandby || byAnyReplica)) {
				return true
			}
		}
	}
	return false
}

// lostClients returns the services that have stopped calling a container whose own traffic has ceased. They may be the real cause of its
// trouble; see application.Trouble. The result is empty for a subscription or a blocking read, which depends on no caller.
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
			callsByItself := habit.Server == c.service && habit.Every > 0 && !habit.Loaded
			last := client.linkOf(habit).usage(habit).last
			if callsByItself && c.polled.Sub(last) > silenceMax(habit.Every) {
				services = sets.With(services, client.service)
			}
		}
	}
	return services
}
