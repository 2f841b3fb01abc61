// Package kv is the replicated state machine of raftd: an ordered map from keys to values. The result of Apply depends only
// on the entry and the state. Therefore nodes that applied the same log have the same map and the same Hash.
//
// The Store also remembers idempotency keys, so that a retried command takes effect once; see SessionsMax. Keys can expire (see Tick), and
// an Observer learns of each change.
package kv
