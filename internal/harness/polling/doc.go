// Package polling asks all nodes of a cluster for their state, and waits until they are ready or have a leader.
package polling
