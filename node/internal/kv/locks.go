package kv

import (
	"strings"

	"raftlab/node/internal/lockqueue"
)

// role is what its write has declared an expiring key to be. A permanent key is always plain data.
type role uint8

const (
	// roleUnstated belongs to a write without Head.Explicit. From format.Explicit on, no such write has the form of a contender, so a key
	// that has it is a lock from before the upgrade.
	roleUnstated role = iota
	roleData
	roleContender
	// roleGuarded is a contender that a write with Head.Guarded has stored. It is protected from all writes, also from those without a head:
	// no log below format.Guarded has such a key, so none replays differently.
	roleGuarded
)

// LockRefusal says why a write did not take effect, although its conditions held: its lock would have had two holders. Zero means no refusal.
type LockRefusal uint8

const (
	// TokenLost refuses a write with a token that its key does not have. The writer would overtake the holder.
	TokenLost LockRefusal = iota + 1
	// TokenDropped refuses a write that would take the token from a contender. The lock would pass on, and its holder would not know.
	TokenDropped
)

func (i *Item) role() role {
	if i == nil || i.timer == nil {
		return roleUnstated
	}
	return i.timer.role
}

// LockToken returns the fencing token of a key that is a contender of a lock or an election, or 0; see package lockqueue. The item may be nil.
func LockToken(key string, item *Item) uint64 {
	switch {
	case item == nil || item.timer == nil || item.role() == roleData:
		return 0
	case item.role() == roleUnstated && !lockqueue.HasContenderForm(key, item.Value):
		return 0
	}
	return item.storedToken()
}

func (i *Item) storedToken() uint64 { return lockqueue.Token(i.Value, uint64(i.ModIndex), i.TTL()) }

// roleOf returns the role of an expiring item that a command with this head writes over `old`, which may be nil.
func (h Head) roleOf(key string, item, old *Item) role {
	if !h.Explicit {
		return roleUnstated
	}

	isContender := h.marks(key, item) || keepsToken(key, item, old)
	switch {
	case !isContender:
		return roleData
	case h.Guarded || old.role() == roleGuarded:
		return roleGuarded
	}
	return roleContender
}

// marks reports whether this head declares an item to be a contender.
func (h Head) marks(key string, item *Item) bool {
	return h.Lock && item.timer != nil && lockqueue.HasContenderForm(key, item.Value)
}

// keepsToken reports whether `old` is a contender, and the item that replaces it stores its token.
func keepsToken(key string, item, old *Item) bool {
	held := LockToken(key, old)
	return held != 0 && item.storedToken() == held && lockqueue.HasContenderForm(key, item.Value)
}

// mayMeanLock reports whether a write that declares no role would keep a lock if its key still had the token.
func (h Head) mayMeanLock(key string, item *Item, keepTTL bool, names *lockNames) bool {
	wantsExpiry := item.timer != nil || keepTTL
	return h.LockNames && !h.Break && wantsExpiry && lockqueue.HasContenderForm(key, item.Value) && names.mayInclude(key)
}

// lockRefusal checks a command with this head that writes an item over `old`. Both may be nil: a delete is never refused.
func (h Head) lockRefusal(key string, item, old *Item, keepTTL bool, names *lockNames) LockRefusal {
	isEnforced := h.Guarded || old.role() == roleGuarded
	if item == nil || !isEnforced {
		return 0
	}

	isKept := keepsToken(key, item, old)
	claimsPlace := h.marks(key, item) || h.mayMeanLock(key, item, keepTTL, names)
	switch {
	case isKept && h.Break && h.LockNames: // after the key has expired, the same request stores plain data, so it must never keep a lock
		return TokenDropped
	case isKept:
		return 0
	case claimsPlace && !lockqueue.IsFirstValue(item.Value):
		return TokenLost
	case LockToken(key, old) != 0 && !h.Break:
		return TokenDropped
	}
	return 0
}

// keeps reports whether a DeletePrefix of a transaction with this head leaves a key alone. The item may be nil.
func (h Head) keeps(key string, item *Item) bool {
	switch {
	case !h.Strict || item == nil:
		return false
	case !h.Explicit && item.role() == roleUnstated: // format.Strict keeps any expiring JSON with a token, and its logs must replay alike
		return strings.Contains(key, "/") && item.storedToken() != 0
	}
	return LockToken(key, item) != 0
}
