package httpkv

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"raftlab/linearizability"
)

// seen is what the replies have shown about the description of a store. A description that does not fit must end in an error, and not in
// a finding.
type seen struct {
	mu sync.Mutex

	working map[linearizability.Kind]bool // a get has returned a value, or a write was confirmed
	unread  map[string]bool               // the keys that were written before any get has returned a value

	hasMissing bool    // a get has shown that its key does not exist
	valueless  replies // to gets of the keys in unread
	unclear    replies // to other gets, with no value, and no declared meaning

	statuses replies         // since the first confirmed write
	paths    map[string]bool // the names of the paths that a status has had
	roles    map[string]bool
}

// replies counts the replies of one kind, and keeps the last.
type replies struct {
	count int
	last  reply
}

func (r *replies) add(got reply) {
	r.count++
	r.last = got
}

// misfitsMin is the number of replies that show a wrong description. Fewer can come from a node that starts.
const misfitsMin = 10

func put[K comparable](set *map[K]bool, key K) {
	if *set == nil {
		*set = map[K]bool{}
	}
	(*set)[key] = true
}

func (s *seen) noteWorking(kind linearizability.Kind) {
	s.mu.Lock()
	defer s.mu.Unlock()

	put(&s.working, kind)
	if kind == linearizability.Get {
		s.unread = nil
	}
}

func (s *seen) hasWorked(kind linearizability.Kind) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.working[kind]
}

func (s *seen) noteWrite(op linearizability.Operation) {
	s.mu.Lock()
	defer s.mu.Unlock()

	put(&s.working, op.Kind)
	if op.Kind == linearizability.Delete {
		delete(s.unread, op.Key)
	} else if !s.working[linearizability.Get] {
		put(&s.unread, op.Key)
	}
}

// isUnreadYet reports whether the key was written, while no get of any key has returned a value.
func (s *seen) isUnreadYet(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unread[key]
}

func (s *seen) noteMissing() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasMissing = true
}

func (s *seen) noteUnreadable(key string, got reply) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.unread[key] {
		s.valueless.add(got)
	} else {
		s.unclear.add(got)
	}
}

func (s *seen) noteStatus(got reply, role string, paths []string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.working[linearizability.Put] {
		s.statuses.add(got)
	}
	put(&s.roles, role)
	for _, name := range paths {
		put(&s.paths, name)
	}
}

// Proven reports whether a get has returned a value, which shows that Requests and Replies fit the store. The lab waits for this before a fault,
// because it could not tell a store that the fault has stopped from a wrong description.
func (s *System) Proven() bool { return s.Replies == nil || s.seen.hasWorked(linearizability.Get) }

// checkSeen returns an error if the replies so far show that a field is wrong.
func (s *System) checkSeen() error {
	seen := &s.seen
	seen.mu.Lock()
	defer seen.mu.Unlock()

	hasRead := seen.working[linearizability.Get]
	if !hasRead && seen.valueless.count >= misfitsMin {
		return s.wrong(s.blamedForValue(seen.valueless.last), "no get has returned the value of a confirmed put, so either this field is "+
			"wrong, or the store does not apply its writes (see the logs of the nodes); a node replied: %s", seen.valueless.last)
	}
	if hasRead && !seen.hasMissing && seen.unclear.count >= misfitsMin {
		return s.wrong(string(missing), "it has matched no reply, but gets have found no value; a node replied: %s", seen.unclear.last)
	}
	if seen.statuses.count < misfitsMin {
		return nil
	}

	if lacking := s.lackingPath(seen.paths); lacking != nil {
		return s.wrong(lacking.name, "no status has a fitting value at %s; a node replied: %s", lacking.path, seen.statuses.last)
	}
	roles := slices.Sorted(maps.Keys(seen.roles))
	if !seen.roles["leader"] && slices.ContainsFunc(roles, isUnknownRole) {
		return s.wrong("role", "the nodes have the roles %q, and none is the leader; a node replied: %s", roles, seen.statuses.last)
	}
	return nil
}

// blamedForValue names the field that is probably wrong if this is the reply to the get of a key that exists.
func (s *System) blamedForValue(got reply) string {
	if got.isSuccess() && s.Paths.Value != "" {
		return "value"
	}
	return "get"
}

// lackingPath returns the first path of the status that is not among those found, or nil. A young node has no snapshot to report.
func (s *System) lackingPath(found map[string]bool) *namedPath {
	for _, p := range s.Paths.ofStatus() {
		if p.path != "" && p.name != "snapshot" && !found[p.name] {
			return &p
		}
	}
	return nil
}

func isUnknownRole(role string) bool {
	return role != "" && role != "follower" && role != "learner" && !strings.Contains(role, "candidate")
}
