package kv

import "sync"

// sessionsByKey finds the session of an idempotency key. The keys are random, so a hash table is several times as fast as a tree.
//
// All copies of a state share it. That is safe, because a snapshot reads only sessions.byIndex, and the copy that Store.applyAside changes
// becomes the state. It has a lock, because that copy changes without Store.mu.
type sessionsByKey struct {
	mu  sync.Mutex
	all map[string]*session
}

func (s *sessionsByKey) Get(key string) (found *session, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, ok = s.all[key]
	return found, ok
}

func (s *sessionsByKey) Set(key string, n *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[key] = n
}

func (s *sessionsByKey) Delete(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, key)
}
