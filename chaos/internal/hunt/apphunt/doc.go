// Package apphunt is the hunt of an application, which goes through a list. Package ledger has its rules. This package starts the copies
// (listing.go, copies.go) and the control (control.go), reads their records (tries.go), and describes their failures (findings.go).
//
// A first run without faults shows the services, their connections and the steps of each request, and package applist makes the list from
// these. A connection that appears later joins the list. In containers, the hunt runs as many copies as fit the machine (room.go). After
// its last entry, a copy is watched for a while, because a crash loop or a backlog can show late.
//
// A new log line, a restart, a missing message, and lost or doubled work are only weak signs. Such a sign counts only if the control, a
// copy without faults, lacks it at the same age. A write that varies in the control is not expected of any request.
//
// A failed check that depends on a service which is down or answers wrongly is a consequence, and is not judged. An invariant always has a
// finding of its own. So has lost or doubled work, unless the service that does this work has failed, or needs one that has.
//
// If a project fails in virtual time without any fault, the hunt repeats this failure in containers. If the project works there, the
// verdict is ENVIRONMENT. The hunt repeats no other finding in containers; `raftlab replay RUN --ordinary` does that.
package apphunt
