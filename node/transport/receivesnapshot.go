package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"raftlab/node/internal/wire"
	"raftlab/raft"
)

// receiving describes a snapshot transfer that is arriving at this node.
type receiving struct {
	term   raft.Term
	cancel context.CancelCauseFunc
	done   chan struct{}
}

var errSuperseded = errors.New("transport: the snapshot transfer was superseded by a newer one")

// ServeSnapshot passes a received snapshot to the node, and answers when the node has stored the snapshot durably.
func (t *Transport) ServeSnapshot(w http.ResponseWriter, r *http.Request) {
	if !t.attached() || !t.begin() {
		t.cfg.Refuse(w, r, http.StatusServiceUnavailable, ErrClosed.Error())
		return
	}
	defer t.running.Done()
	in := &inbound{address: r.Header.Get(headerAddress)}
	status, reason := t.identify(r, in)
	switch {
	case r.Method != http.MethodPost:
		w.Header().Set("Allow", http.MethodPost)
		status, reason = http.StatusMethodNotAllowed, "transport: use POST to send a snapshot"
	case status != 0:
	case r.ContentLength < 0:
		status, reason = http.StatusLengthRequired, "transport: a snapshot needs a Content-Length"
	case r.ContentLength > t.cfg.SnapshotBytes:
		status, reason = http.StatusRequestEntityTooLarge, fmt.Sprintf("transport: the snapshot has %d bytes, more than the limit of %d bytes", r.ContentLength, t.cfg.SnapshotBytes)
	}
	if status != 0 {
		t.refuse(w, r, in.from, status, reason)
		return
	}
	started := time.Now()
	m, status, err := t.receiveSnapshot(w, r, in)
	if err != nil {
		t.refuse(w, r, in.from, status, err.Error())
		return
	}
	t.cfg.Logger.Info("snapshot received", "peer", in.from.String(), "index", uint64(m.Index), "bytes", r.ContentLength, "took", time.Since(started))
	w.WriteHeader(http.StatusOK)
}

func (t *Transport) receiveSnapshot(w http.ResponseWriter, r *http.Request, in *inbound) (raft.Message, int, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	controller := http.NewResponseController(w)
	// When ctx ends, interrupt the current read of the request body.
	defer context.AfterFunc(ctx, func() { _ = controller.SetReadDeadline(time.Now()) })()
	defer context.AfterFunc(t.context, func() { cancel(ErrClosed) })()
	if err := controller.SetWriteDeadline(time.Time{}); err != nil { // the HTTP server's own deadline is too short for a large snapshot
		return raft.Message{}, http.StatusInternalServerError, fmt.Errorf("transport: receive snapshot: %w", err)
	}
	body := bufio.NewReaderSize(&stallReader{ctx: ctx, from: r.Body, controller: controller, timeout: t.cfg.SnapshotStall}, snapshotPiece)
	m, err := wire.ReadFrame(body)
	if err != nil {
		return m, http.StatusBadRequest, fmt.Errorf("transport: receive snapshot: read the Raft message: %w", err)
	}
	if m.Type != raft.MsgSnapshot || m.From != in.from || m.To != t.cfg.Self || m.Cluster != in.cluster {
		return m, http.StatusBadRequest, fmt.Errorf("transport: receive snapshot: the request contains a %v from %v to %v in cluster %v, but its headers say otherwise", m.Type, m.From, m.To, m.Cluster)
	}
	slot, err := t.takeReceiving(ctx, m.Term, cancel)
	if err != nil {
		return m, http.StatusConflict, err
	}
	defer t.endReceiving(slot)
	stop := t.reportProgress(w, controller)
	err = t.node.ReceiveSnapshot(ctx, m, body)
	stop()
	if err == nil {
		return m, 0, nil
	}
	if ctx.Err() != nil {
		return m, http.StatusServiceUnavailable, fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	return m, http.StatusInternalServerError, err
}

// takeReceiving registers the transfer of a snapshot from a leader of the given term. A node receives only one snapshot at a time. If
// the snapshot of a leader with a later term is already arriving, takeReceiving returns an error. Any other running transfer is
// cancelled.
func (t *Transport) takeReceiving(ctx context.Context, term raft.Term, cancel context.CancelCauseFunc) (*receiving, error) {
	mine := &receiving{term: term, cancel: cancel, done: make(chan struct{})}
	for {
		t.mu.Lock()
		other := t.receiving
		if other == nil {
			t.receiving = mine
			t.mu.Unlock()
			return mine, nil
		}
		t.mu.Unlock()
		if other.term > term {
			return nil, fmt.Errorf("transport: this node is receiving a snapshot of term %d, which is later than term %d", other.term, term)
		}
		other.cancel(errSuperseded)
		select {
		case <-other.done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (t *Transport) endReceiving(slot *receiving) {
	t.mu.Lock()
	t.receiving = nil
	t.mu.Unlock()
	close(slot.done)
}

// reportProgress sends 102 Processing at intervals until stop is called. The sender then knows that this node is still busy with
// its disk.
func (t *Transport) reportProgress(w http.ResponseWriter, controller *http.ResponseController) (stop func()) {
	// w may be a wrapper that counts status codes. Such a wrapper would treat 102 as the final status, so send 102 through the
	// original writer.
	for wrapped, ok := w.(interface{ Unwrap() http.ResponseWriter }); ok; wrapped, ok = w.(interface{ Unwrap() http.ResponseWriter }) {
		w = wrapped.Unwrap()
	}
	done := make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() {
		ticker := time.NewTicker(t.cfg.KeepAlive)
		defer ticker.Stop()
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
				if controller.SetWriteDeadline(time.Now().Add(t.cfg.WriteTimeout)) == nil {
					w.WriteHeader(http.StatusProcessing)
				}
			}
		}
	})
	return func() {
		close(done)
		writing.Wait()
	}
}

// stallReader reads a request body. A read fails if no data arrives within the timeout, or when the context ends.
type stallReader struct {
	ctx        context.Context
	from       io.Reader
	controller *http.ResponseController
	timeout    time.Duration
}

func (r *stallReader) Read(b []byte) (int, error) {
	if err := r.controller.SetReadDeadline(time.Now().Add(r.timeout)); err != nil {
		return 0, err
	}
	if r.ctx.Err() != nil { // if ctx ended before SetReadDeadline, nothing else would interrupt the read
		return 0, context.Cause(r.ctx)
	}
	n, err := r.from.Read(b)
	if errors.Is(err, io.EOF) { // the HTTP server watches the connection from now on, and would cancel the request at the deadline
		_ = r.controller.SetReadDeadline(time.Time{}) // fails only if the connection is closed
	}
	return n, err
}
