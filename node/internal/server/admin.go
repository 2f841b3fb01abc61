package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"raftlab/node"
	"raftlab/node/internal/audit"
	"raftlab/raft"
)

// adminHandler serves the routes for operators and for nodes that join the cluster.
type adminHandler struct {
	*shared
	eventStreams atomic.Int64
	backups      atomic.Int64  // running backups
	keepAlive    time.Duration // interval between keep-alive comments in event streams
	changesMax   int           // bytes that may be written during a backup from memory
}

// accept parses the parameters of a request. accept refuses the request if the node is shutting down.
func (a *adminHandler) accept(x *exchange, allowed ...string) (parameters, *failure) {
	if a.draining.Load() {
		return parameters{}, refusal(node.ErrStopped)
	}
	return parseParameters(x.r, allowed...)
}

// takeSnapshot makes this node write a snapshot now. A follower does not forward the request to the leader, because every node has
// its own snapshots.
func (a *adminHandler) takeSnapshot(x *exchange) *failure {
	p, f := a.accept(x, "timeout")
	if f != nil {
		return f
	}
	ctx, cancel := a.deadline(x, p)
	defer cancel()
	index, err := a.node.TakeSnapshot(ctx)
	taken := err == nil
	switch {
	case taken, errors.Is(err, node.ErrNothingNew):
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return pending("timeout", "the snapshot is still being written; GET /__pyraft/status will show the new snapshot index when it's done")
	case refusal(err) != nil:
		return refusal(err)
	default:
		return unavailable("snapshot_failed", "no snapshot was taken, and the log is unchanged: %v", err)
	}
	a.json(x, http.StatusOK, struct {
		Status string     `json:"status"`
		Index  raft.Index `json:"index"` // index of the last entry that the snapshot covers
		Taken  bool       `json:"taken"` // false: the latest snapshot already covers all applied entries
	}{"ok", index, taken})
	return nil
}

// leaderReply is the reply to POST /__pyraft/leader. It describes the leader after the transfer.
type leaderReply struct {
	Status  string    `json:"status"`
	ID      string    `json:"id"`
	Address string    `json:"address"`
	Term    raft.Term `json:"term"`
	Changed bool      `json:"changed"` // false: this member was already the leader
}

// transfer transfers leadership to another voter, and replies when this node knows the new leader.
func (a *adminHandler) transfer(x *exchange) *failure {
	p, f := a.accept(x, transferParameters...)
	if f != nil {
		return f
	}
	if a.redirects(x, p) {
		return a.sendToLeader(x, p)
	}
	ctx, cancel := a.writeDeadline(x, p)
	defer cancel()
	before := a.node.Status()
	target, f := findMember(before.Configuration, p.to)
	if f != nil {
		return f
	}
	leader, err := a.node.Transfer(ctx, target.ID)
	switch {
	case err != nil:
		return transferFailed(ctx, err)
	case p.to != "" && leader != target.ID:
		return refuse(http.StatusConflict, "other_leader", "the new leader is %s, not %s; a leader with a full disk gives up leadership: check /readyz?verbose on %[2]s",
			nameOf(before.Configuration, leader), target.Address)
	}
	now, ok := a.awaitStatus(ctx, func(s node.Status) bool { return s.Leader == leader && s.LeaderAddress != "" })
	if !ok {
		return pending("timeout", fmt.Sprintf("%s became leader, but this node did not learn its address in time; leadership may have moved again: see GET /__pyraft/status", hexID(leader)))
	}
	setPosition(x, now.Commit, now.Term, now.LeaderAddress)
	a.json(x, http.StatusOK, leaderReply{"ok", hexID(leader), now.LeaderAddress, now.Term, leader != before.Leader})
	return nil
}

// nameOf returns the address of a member, or its id if it has no address here.
func nameOf(c raft.Configuration, id raft.ID) string {
	if m, ok := c.Find(id); ok {
		return m.Address
	}
	return hexID(id)
}

// findMember returns the voter with the given address or id. If `to` is empty, findMember returns an empty Member, and
// Node.Transfer chooses the new leader.
func findMember(c raft.Configuration, to string) (raft.Member, *failure) {
	if to == "" {
		return raft.Member{}, nil
	}
	member, ok := raft.Member{}, false
	if id, err := strconv.ParseUint(to, 16, 64); err == nil && len(to) == 16 {
		member, ok = c.Find(raft.ID(id))
	} else {
		address, f := peerAddress(to)
		if f != nil {
			return member, f
		}
		member, ok = memberAt(c, address)
	}
	switch {
	case !ok:
		return member, refuse(http.StatusNotFound, "no_such_member", "to=%q is not a member; GET /__pyraft/peers lists the members", to)
	case member.Learner:
		return member, refuse(http.StatusConflict, "learner", "%s is a learner, and only a voter can be the leader; it will be promoted once it has caught up", to)
	}
	return member, nil
}

// transferFailed maps an error of Transfer to a reply. The status is 504 if the chosen member may still become leader.
func transferFailed(ctx context.Context, err error) *failure {
	switch {
	case errors.Is(err, node.ErrNoTarget):
		return &failure{status: http.StatusConflict, code: "no_target", message: "the leader has not heard from any other voter within an election timeout", retry: true}
	case errors.Is(err, raft.ErrUnknownMember):
		return refuse(http.StatusNotFound, "no_such_member", "the target member was just removed from the cluster")
	case errors.Is(err, node.ErrTransferFailed):
		return pending("transfer_failed", "the target voter did not become leader within an election timeout, but still might: see GET /__pyraft/status")
	}
	return writeFailed(ctx, err)
}

const statusPollInterval = 5 * time.Millisecond

// awaitStatus waits until done(status) is true. awaitStatus returns the last status, and false if ctx ended first.
func (a *adminHandler) awaitStatus(ctx context.Context, done func(node.Status) bool) (node.Status, bool) {
	tick := time.NewTicker(statusPollInterval)
	defer tick.Stop()
	for {
		status := a.node.Status()
		if done(status) {
			return status, true
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return status, false
		}
	}
}

const (
	// backupsMax is the maximum number of backups that one node serves at a time. Each running backup keeps its snapshot file on
	// the disk, even after a newer snapshot has replaced this file.
	backupsMax = 4
	// backupTimeout limits the time to write the snapshot for a backup.
	backupTimeout = time.Hour
	// backupWriteTimeout ends a backup if the client stops reading.
	backupWriteTimeout = time.Minute
)

// serveBackup sends the file of a snapshot that contains every write acknowledged before the request. A follower sends its own
// snapshot, not the leader's. The query parameter `timeout` does not limit the download. It limits how long the node waits for
// a majority to confirm that the node is up to date.
func (a *adminHandler) serveBackup(x *exchange) *failure {
	p, f := a.accept(x, "timeout", "consistency")
	if f != nil {
		return f
	}
	if x.r.Method == http.MethodHead {
		return a.describeBackup(x, p)
	}
	audit.Want(x, &a.backups, 1, backupsMax)
	if a.backups.Add(1) > backupsMax {
		a.backups.Add(-1)
		return tooMany("this node is already serving %d backups; retry later, or try another node", backupsMax)
	}
	defer a.backups.Add(-1)
	control := http.NewResponseController(x)
	// The deadlines of the HTTP server are too short for a backup. backupWriter sets a new deadline for each write.
	if err := errors.Join(control.SetReadDeadline(time.Time{}), control.SetWriteDeadline(time.Time{})); err != nil {
		return unavailable("backup_failed", "cannot stream a backup over this connection: %v; use HTTP/1.1", err)
	}
	ctx, cancel := context.WithTimeout(x.r.Context(), backupTimeout)
	defer cancel()
	file, f := a.openBackup(ctx, x, p)
	if f != nil {
		return f
	}
	defer file.Close()
	h := x.Header()
	h["Content-Type"] = []string{"application/octet-stream"}
	h["Content-Length"] = []string{strconv.FormatInt(file.size, 10)}
	setPosition(x, file.at.Index, file.at.Term, a.node.Status().LeaderAddress)
	x.WriteHeader(http.StatusOK)
	if _, err := io.Copy(backupWriter{a, x, control}, io.LimitReader(file, file.size)); err != nil {
		a.log.Warn("backup ended early", "client", x.r.RemoteAddr, "index", file.at.Index, "error", err)
		panic(http.ErrAbortHandler) // aborts the connection, so that the client notices the incomplete backup
	}
	a.log.Info("backup sent", "client", x.r.RemoteAddr, "index", file.at.Index, "bytes", file.size)
	return nil
}

// describeBackup answers HEAD. It leaves out the length, which only a new snapshot would show (RFC 9110 §9.3.2).
func (a *adminHandler) describeBackup(x *exchange, p parameters) *failure {
	if p.stale || hasLostFiles(a.node.Status()) {
		f := a.admitStale(x, p)
		if f != nil {
			return f
		}
	} else {
		ctx, cancel := a.deadline(x, p)
		defer cancel()
		_, err := a.node.ReadIndex(ctx)
		if err != nil {
			return backupFailed(err)
		}
	}

	x.setHeader("Content-Type", typeBinary)
	x.WriteHeader(http.StatusOK)
	return nil
}

func backupFailed(err error) *failure {
	const staleAdvice = "; if the majority is lost, GET " + backupPath + "?consistency=stale backs up this node's data, which may lack the latest writes"

	switch f := refusal(err); {
	case f != nil && f.code == noLeader:
		f.message += staleAdvice
		return f
	case f != nil:
		return f
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return &failure{status: http.StatusServiceUnavailable, code: "timeout", retry: true,
			message: "timed out waiting for a majority to confirm that this node is up to date; start the nodes that are down, or retry" + staleAdvice}
	}
	return unavailable("snapshot_failed", "this node could not write the backup's snapshot: %v; free up disk space, or try another node", err)
}

// backupWriter sets a deadline for each write, and returns an error once the node is shutting down.
type backupWriter struct {
	a       *adminHandler
	x       *exchange
	control *http.ResponseController
}

func (w backupWriter) Write(b []byte) (int, error) {
	if w.a.draining.Load() {
		return 0, node.ErrStopped
	}
	if err := w.control.SetWriteDeadline(time.Now().Add(backupWriteTimeout)); err != nil {
		return 0, err
	}
	return w.x.Write(b)
}

const (
	eventStreamsMax = 64
	// eventKeepAlive is the interval at which the node writes a comment to the stream. The comments keep proxies from closing an
	// idle stream, and show whether the client is still connected.
	eventKeepAlive    = 10 * time.Second
	eventWriteTimeout = 10 * time.Second
)

// eventReply is the JSON data of an event of the type "raft".
type eventReply struct {
	Number   uint64    `json:"number"` // the first event after the start of the process has number 1
	Time     time.Time `json:"time"`
	Sentence string    `json:"sentence"`
}

// serveEvents streams new events of this node as server-sent events. The event "raft" contains a sentence about one step of Raft on
// this node. The event "lost" contains the number of events that were dropped because the client was too slow. The event "end" is the
// last event before the node shuts down. The node keeps no old events, so Last-Event-ID has no effect.
func (a *adminHandler) serveEvents(x *exchange) *failure {
	if _, f := parseParameters(x.r); f != nil {
		return f
	}
	audit.Want(x, &a.eventStreams, 1, eventStreamsMax)
	if a.eventStreams.Add(1) > eventStreamsMax {
		a.eventStreams.Add(-1)
		return tooMany("%d clients are already subscribed to this node's events", eventStreamsMax)
	}
	defer a.eventStreams.Add(-1)
	x.Header()["Content-Type"] = []string{typeEvents}
	if x.r.Method == http.MethodHead {
		x.WriteHeader(http.StatusOK)
		return nil
	}
	// Subscribe before sending the header, because a client expects all events after the header.
	events, cancel := a.node.Subscribe()
	defer cancel()
	stream := eventStream{x: x, control: http.NewResponseController(x)}
	// The deadlines of the HTTP server are too short for an event stream, so each write has its own deadline.
	if err := stream.control.SetReadDeadline(time.Time{}); err != nil {
		panic(fmt.Sprintf("server: events: %v", err))
	}
	keepAlive := time.NewTicker(a.keepAlive)
	defer keepAlive.Stop()
	stream.send(": this stream carries only new events\n\n")
	ctx, end := context.WithCancel(x.r.Context())
	defer end()
	defer a.tokens.guardStream(x.r, operate, "", end)()
	var last uint64
	for stream.err == nil {
		select {
		case event, ok := <-events:
			if !ok {
				stream.send("event: end\ndata: {}\n\n")
				return nil
			}
			if last != 0 && event.Number > last+1 {
				stream.send(fmt.Sprintf("event: lost\ndata: {\"lost\":%d}\n\n", event.Number-last-1))
			}
			last = event.Number
			data, err := json.Marshal(eventReply{event.Number, event.Time, event.Sentence}) // contains no newline
			if err != nil {
				panic(fmt.Sprintf("server: marshal an event: %v", err))
			}
			stream.send(fmt.Sprintf("id: %d\nevent: raft\ndata: %s\n\n", event.Number, data))
		case <-keepAlive.C:
			stream.send(": keep-alive\n\n")
		case <-a.drained:
			stream.send("event: end\ndata: {}\n\n")
			return nil
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// eventStream writes server-sent events. An error means that the client has disconnected or stopped reading.
type eventStream struct {
	x       *exchange
	control *http.ResponseController
	err     error
}

func (e *eventStream) send(text string) {
	if e.err == nil {
		e.err = e.control.SetWriteDeadline(time.Now().Add(eventWriteTimeout))
	}
	if e.err == nil {
		_, e.err = e.x.Write([]byte(text))
	}
	if e.err == nil {
		e.err = e.control.Flush()
	}
}
