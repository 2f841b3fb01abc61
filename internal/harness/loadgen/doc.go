// Package loadgen lets many clients execute the operations of a workload, and records each operation before it is sent.
// Begin with [StartLoad].
package loadgen
