package harness

import _ "embed"

// ClientManual is the page CLIENTS.md, which `raftlab help client` prints on machines without the source.
//
//go:embed CLIENTS.md
var ClientManual string

// ApplicationManual is the page APPLICATIONS.md, which `raftlab help applications` prints.
//
//go:embed APPLICATIONS.md
var ApplicationManual string
