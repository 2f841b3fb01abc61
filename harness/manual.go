package harness

import _ "embed"

// ClientManual is the page docs/reference/client.md, which `raftlab help client` prints on machines without the source.
//
//go:embed docs/reference/client.md
var ClientManual string

// ApplicationManual is the page docs/guides/applications.md, which `raftlab help applications` prints.
//
//go:embed docs/guides/applications.md
var ApplicationManual string

// ScheduleManual is the page docs/reference/schedules.md, which `raftlab help schedule` prints.
//
//go:embed docs/reference/schedules.md
var ScheduleManual string
