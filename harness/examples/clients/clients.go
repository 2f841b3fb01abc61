// Package clients serves the lab. Users begin at package chaos/chaostest.
//
// It contains client programs for raftlab: see harness/docs/reference/client.md. `raftlab init` copies one of them into the folder of the user.
package clients

import "embed"

//go:embed *.py go/client.go library/client.go library/resp.go library/client.py
var Files embed.FS
