// Package lab has the hooks that the test tool raftlab needs inside a node: a clock that can be changed, and a state machine that
// records its writes and can be slowed down. Handler makes both available over HTTP. Limits and Disk make the node small, and package budgets asserts
// that it keeps its limits.
//
// Only builds of raftd with the build tag lab contain package lab.
package lab
