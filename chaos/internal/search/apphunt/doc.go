// Package apphunt is the hunt of an application, which goes through a list. Package ledger has its rules. This package starts the copies
// (listing.go, copies.go) and the control (control.go), reads their records (tries.go), and describes their failures (findings.go).
package apphunt
