package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

// mustForward reports whether this node refused a request because it does not lead. For ErrUnknown, mustForward returns false,
// because a retry could execute the command twice.
func (n *Node) mustForward(err error) bool {
	return n.requester != nil && errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrUnknown)
}

// forward sends the request to the leader, and returns its reply. If the reply is lost, forward returns ErrUnknown. If the leader refuses
// the request because it came too late, the request had no effect. forward then looks at the caller, and sends the request again with
// twice the time.
func (n *Node) forward(ctx context.Context, r request) (Applied, error) {
	for patience := patienceMin + time.Duration(len(r.command))*time.Second/linkBytesPerSecond; ; patience *= 2 {
		status := n.Status()
		switch {
		case status.LeaderAddress == "":
			return Applied{}, ErrNoLeader
		case status.Leader == status.ID:
			return Applied{}, ErrNotReady // this node has just been elected, and cannot serve requests yet
		}
		clock, err := n.leaderClocks.get(ctx, n.requester, status.Leader)
		if err != nil {
			return Applied{}, fmt.Errorf("%w to %s: %w", ErrLeaderUnreachable, status.LeaderAddress, err)
		}
		looked := time.Now()
		left := r.left()
		if left <= 0 {
			return Applied{}, ErrAbandoned
		}
		r.until = clock.until(looked.Add(min(patience, left, patienceMax)))
		r.timed = true
		applied, err := n.send(ctx, status, r)
		if !errors.Is(err, ErrAbandoned) {
			return applied, err
		}
		n.leaderClocks.forget()
	}
}

func (n *Node) send(ctx context.Context, to Status, r request) (Applied, error) {
	message, sent, err := n.requester.Request(ctx, to.Leader, r.encode())
	switch {
	case err != nil && sent:
		return Applied{}, fmt.Errorf("%w: no reply from the leader %s after the request was sent: %w", ErrUnknown, to.LeaderAddress, err)
	case err != nil:
		return Applied{}, fmt.Errorf("%w to %s: %w", ErrLeaderUnreachable, to.LeaderAddress, err)
	}
	applied, err := n.decodeReply(r.kind, message)
	applied.Leader = to.LeaderAddress
	return applied, err
}

// Serve answers a request that another member forwarded with a Requester. Serve does not block, and calls reply once, from any
// goroutine. Serve never forwards the request again.
func (n *Node) Serve(message []byte, reply func([]byte)) {
	r, err := decodeRequest(message)
	answer := func(applied Applied, err error) { reply(n.encodeReply(r.kind, applied, err)) }
	if r.timed {
		r.left = func() time.Duration { return n.timer.left(r.until) }
	}
	switch {
	case err != nil:
		answer(Applied{}, err)
	case r.kind == requestClock:
		answer(Applied{Result: n.timer.now()}, nil)
	case r.kind == requestPropose && !n.understands(r.command):
		answer(Applied{}, errBadRequest)
	case r.kind == requestPropose:
		n.enqueue(driver.Proposal{Command: r.command, Answer: answer, Left: r.left})
	default:
		go func() { answer(n.execute(context.Background(), r)) }()
	}
}

func (n *Node) understands(command []byte) bool {
	checker, ok := n.machine.(CommandChecker)
	return len(command) <= CommandBytesMax && (!ok || checker.CheckCommand(command) == nil)
}

// request is a message from a follower to the leader. The encoded request starts with its kind (1 byte). In a proposal, the
// command follows the kind. In a membership change or a transfer, the kind is followed by the type of the change (1 byte), the
// member's id (8 bytes) and the member's address. If the kind has the bit requestTimed, the time `until` (8 bytes) follows the kind.
type request struct {
	kind    requestKind
	command []byte
	change  raft.Change // for a transfer of leadership, Member.ID is the next leader

	left  func() time.Duration // how much longer the caller waits; see WithCaller. It is nil if a forwarded request is not timed.
	timed bool
	until uint64 // the leader refuses the request when its timer shows this time
}

type requestKind uint8

const (
	requestPropose requestKind = iota + 1
	requestChange
	requestTransfer
	requestClock // asks for the leader's timer

	requestTimed requestKind = 1 << 7
)

const changeHead = 1 + 8

var errBadRequest = errors.New("node: the leader does not understand the forwarded request")

func (r request) encode() []byte {
	b := append(make([]byte, 0, 1+8+len(r.command)+changeHead), byte(r.kind))
	if r.timed {
		b[0] |= byte(requestTimed)
		b = binary.BigEndian.AppendUint64(b, r.until)
	}
	if r.kind == requestPropose {
		return append(b, r.command...)
	}
	b = binary.BigEndian.AppendUint64(append(b, byte(r.change.Type)), uint64(r.change.Member.ID))
	return append(b, r.change.Member.Address...)
}

// decodeRequest decodes the output of request.encode without copying the command.
func decodeRequest(b []byte) (request, error) {
	if len(b) == 0 {
		return request{}, errBadRequest
	}
	r := request{kind: requestKind(b[0]) &^ requestTimed, timed: requestKind(b[0])&requestTimed != 0}
	b = b[1:]
	if r.timed {
		if len(b) < 8 {
			return r, errBadRequest
		}
		r.until, b = binary.BigEndian.Uint64(b), b[8:]
	}
	switch {
	case r.kind == requestPropose:
		r.command = b
	case r.kind == requestClock && len(b) == 0:
	case (r.kind == requestChange || r.kind == requestTransfer) && len(b) >= changeHead:
		r.change.Type = raft.ChangeType(b[0])
		r.change.Member = raft.Member{ID: raft.ID(binary.BigEndian.Uint64(b[1:])), Address: string(b[changeHead:])}
	default:
		return r, errBadRequest
	}
	return r, nil
}

// replyErrors are the errors that a reply can carry. The index of an error in replyErrors is its code on the wire, so add new
// errors at the end.
var replyErrors = []error{
	nil, ErrUnknown, ErrNotLeader, ErrNoLeader, ErrNotReady, ErrOverloaded, ErrChangePending, ErrTransferring, ErrRemoved,
	raft.ErrUnknownMember, raft.ErrMemberExists, raft.ErrLastVoter, raft.ErrLearnerNotCaught, ErrTransferFailed, ErrNoTarget,
	errBadRequest, ErrDiskFull, ErrMemberTooOld, ErrNoMajority, ErrAbandoned, ErrMemoryFull,
}

// A reply consists of the error code (1 byte), the index and the term (8 bytes each), and the result. A reply with an error
// code has the details of the error instead of the result.
const replyHead = 1 + 8 + 8

func (n *Node) encodeReply(kind requestKind, applied Applied, err error) []byte {
	if errors.Is(err, ErrStopped) {
		err = ErrNotLeader // ErrStopped would suggest that the follower itself is stopping
	}
	code := slices.IndexFunc(replyErrors, func(e error) bool { return errors.Is(err, e) })
	if err != nil && (code < 0 || errors.Is(err, ErrUnknown)) {
		code = 1 // ErrUnknown
	}
	b := make([]byte, 0, replyHead+32)
	b = binary.BigEndian.AppendUint64(append(b, byte(code)), uint64(applied.Index))
	b = binary.BigEndian.AppendUint64(b, uint64(applied.Term))
	switch {
	case err != nil:
		_, details, _ := strings.Cut(err.Error(), replyErrors[code].Error()+": ")
		return append(b, details...)
	case kind == requestTransfer:
		leader, _ := applied.Result.(raft.ID)
		return binary.BigEndian.AppendUint64(b, uint64(leader))
	case kind == requestChange:
		return b
	case kind == requestClock:
		now, _ := applied.Result.(uint64)
		return binary.BigEndian.AppendUint64(b, now)
	}
	full, err := n.resultCodec().AppendResult(b, applied.Result)
	if err != nil {
		n.logger.Error("the result of a forwarded command cannot be encoded", "index", applied.Index, "error", err)
		lost := fmt.Errorf("%w: the command was committed at index %d, but the leader cannot encode its result; "+
			"call gob.Register for %T, or implement ResultCodec: %w", ErrUnknown, applied.Index, applied.Result, err)
		return n.encodeReply(kind, applied, lost)
	}
	return full
}

func (n *Node) decodeReply(kind requestKind, b []byte) (Applied, error) {
	if len(b) < replyHead {
		return Applied{}, fmt.Errorf("%w: the leader's reply has only %d bytes, want at least %d", ErrUnknown, len(b), replyHead)
	}
	applied := Applied{Index: raft.Index(binary.BigEndian.Uint64(b[1:])), Term: raft.Term(binary.BigEndian.Uint64(b[9:]))}
	rest := b[replyHead:]
	switch code := int(b[0]); {
	case code >= len(replyErrors):
		return applied, fmt.Errorf("%w: the leader runs a newer release and replied with the unknown code %d", ErrUnknown, code)
	case code != 0 && len(rest) > 0:
		return applied, fmt.Errorf("%w: %s", replyErrors[code], rest)
	case code != 0:
		return applied, replyErrors[code]
	case kind == requestTransfer && len(rest) == 8:
		applied.Result = raft.ID(binary.BigEndian.Uint64(rest))
	case kind == requestPropose:
		var err error
		if applied.Result, err = n.resultCodec().DecodeResult(rest); err != nil {
			return applied, fmt.Errorf("%w: the command was committed at index %d, but this node cannot decode its result: %w", ErrUnknown, applied.Index, err)
		}
	}
	return applied, nil
}

func (n *Node) resultCodec() ResultCodec {
	if c, ok := n.machine.(ResultCodec); ok {
		return c
	}
	return gobResults{}
}

type gobResults struct{}

func (gobResults) AppendResult(b []byte, result any) ([]byte, error) {
	if result == nil {
		return b, nil
	}
	encoded := bytes.NewBuffer(b)
	err := gob.NewEncoder(encoded).Encode(&result)
	return encoded.Bytes(), err
}

func (gobResults) DecodeResult(b []byte) (result any, err error) {
	if len(b) > 0 {
		err = gob.NewDecoder(bytes.NewReader(b)).Decode(&result)
	}
	return result, err
}
