package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"

	"raftlab/node/internal/wire"
	"raftlab/raft"
)

// SnapshotPath is the HTTP route for snapshots. The request is a POST with the same headers as a handshake. The body contains the
// Raft message and the snapshot file. While the receiver writes to its disk, it sends 102 Processing. When the snapshot is durable,
// the receiver answers 200.
const SnapshotPath = "/__pyraft/snapshot/stream"

const snapshotPiece = 64 << 10

// ErrUnknownPeer means that the receiver of the snapshot was not among the members in the last call of SetMembers.
var ErrUnknownPeer = errors.New("transport: no member has this id")

// SendSnapshot sends size bytes of a snapshot file to m.To over a separate connection. SendSnapshot returns nil when the receiver
// has stored the snapshot durably. After an error, the receiver may still have stored it. SendSnapshot fails if ctx ends, or if
// the transfer makes no progress for Config.SnapshotStall. If the same member gets two snapshots at the same time, the second
// transfer cancels the first.
func (t *Transport) SendSnapshot(ctx context.Context, m raft.Message, size int64, body io.Reader) error {
	if !t.attached() {
		return ErrClosed
	}
	address, err := t.beginSnapshot(m.To)
	if err != nil {
		return err
	}
	defer t.running.Done()
	frame, err := wire.AppendFrame(nil, &m)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(t.context, func() { cancel(ErrClosed) })()
	token := t.tokensFor(m.To)[0]
	if err := t.sendSnapshot(ctx, address, t.handshakeHeader(m.To, t.cluster(), token), m, frame, size, body); err != nil {
		t.noteToken(m.To, token, err) // the body is used up, so only the next transfer can try another token
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return fmt.Errorf("transport: send snapshot up to entry %d to %v at %s: %w", m.Index, m.To, address, err)
	}
	return nil
}

// beginSnapshot checks that a peer can get a snapshot, and returns the peer's address. After the transfer, the caller must call
// t.running.Done.
func (t *Transport) beginSnapshot(to raft.ID) (address string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch s := t.senders[to]; {
	case t.closed:
		return "", ErrClosed
	case t.cluster() == 0:
		return "", errNoCluster
	case s == nil:
		return "", fmt.Errorf("%w: %v", ErrUnknownPeer, to)
	default:
		if level := t.PeerLevel(to); level != 0 {
			if err := t.checkLevel(to, level); err != nil {
				return "", err
			}
		}
		t.running.Add(1)
		return s.address(), nil
	}
}

func (t *Transport) sendSnapshot(ctx context.Context, address string, h http.Header, m raft.Message, frame []byte, size int64, body io.Reader) error {
	conn, err := t.dial(ctx, address)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	request := &http.Request{Method: http.MethodPost, URL: &url.URL{Scheme: "http", Host: address, Path: SnapshotPath}, Host: address, Header: h}
	answered := make(chan error, 1)
	go func() {
		answered <- t.snapshotAnswer(conn, request)
		_ = conn.Close() // interrupts a blocked write if the peer refuses the snapshot before it has read everything
	}()
	request.Header.Set("Content-Type", "application/octet-stream")
	head := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\nConnection: close\r\n", SnapshotPath, address, int64(len(frame))+size)
	source := &source{Reader: body}
	if err = t.writeSnapshot(t.wrapBulk(ctx, m.To, conn, t.cfg.SnapshotStall), head, request.Header, frame, size, source); err == nil {
		return <-answered
	}
	if source.err == nil {
		// If the peer refused the snapshot, err may be only "broken pipe". The answer of the peer contains the reason.
		// If the wait for the answer timed out, err may say only that the goroutine above has closed the connection.
		timer := time.NewTimer(t.cfg.WriteTimeout / 4)
		defer timer.Stop()
		select {
		case answer := <-answered:
			var refused *refusedError
			if errors.As(answer, &refused) || errors.Is(answer, os.ErrDeadlineExceeded) {
				return answer
			}
			return err
		case <-timer.C:
		}
	}
	_ = conn.Close()
	<-answered
	return err
}

// source reads a snapshot file and keeps the error of a failed read. sendSnapshot can then tell whether the file or the
// connection failed.
type source struct {
	io.Reader
	err error
}

func (s *source) Read(b []byte) (int, error) {
	n, err := s.Reader.Read(b)
	if err != nil {
		s.err = err
	}
	return n, err
}

func (t *Transport) writeSnapshot(conn io.Writer, head string, header http.Header, frame []byte, size int64, body io.Reader) error {
	w := bufio.NewWriterSize(conn, snapshotPiece)
	if _, err := w.WriteString(head); err != nil {
		return err
	}
	if err := header.Write(w); err != nil {
		return err
	}
	if _, err := w.WriteString("\r\n"); err != nil {
		return err
	}
	if _, err := w.Write(frame); err != nil {
		return err
	}
	switch n, err := io.Copy(w, io.LimitReader(body, size)); {
	case err != nil:
		return fmt.Errorf("the transfer failed after %d of %d bytes: %w", n, size, err)
	case n < size:
		return fmt.Errorf("the snapshot file ends after %d of %d bytes: %w", n, size, io.ErrUnexpectedEOF)
	}
	return w.Flush()
}

// snapshotAnswer waits for the final answer of the peer.
func (t *Transport) snapshotAnswer(conn net.Conn, request *http.Request) error {
	replies := bufio.NewReader(&idleReader{conn: conn, from: conn, timeout: t.cfg.SnapshotStall})
	for {
		response, err := http.ReadResponse(replies, request)
		if err != nil {
			return fmt.Errorf("read the peer's response: %w", err)
		}
		if response.StatusCode == http.StatusProcessing || response.StatusCode == http.StatusContinue {
			continue
		}
		defer func() { _ = response.Body.Close() }()
		if response.StatusCode != http.StatusOK {
			return refusal(response)
		}
		return nil
	}
}
