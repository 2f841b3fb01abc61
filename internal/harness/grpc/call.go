// Package grpc makes unary gRPC calls whose messages are known only at run time, from .proto files or from a server's reflection.
// Requests and replies are in protobuf's JSON form.
//
// Each call has a connection of its own, and is sent once. The goroutine of the caller writes and reads all HTTP/2 frames. The clients of
// grpc-go and net/http do this in several goroutines, whose order would decide what a node receives, so that no seed would repeat a run.
//
// The protocol is in https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md.
package grpc

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"raftlab/harness/attempt"
	"raftlab/linearizability"
)

// ErrOtherProtocol means that the server has answered, but not in HTTP/2.
var ErrOtherProtocol = errors.New("the port doesn't serve gRPC without TLS")

// Server is the address of a server without TLS, and the way to reach it.
type Server struct {
	Dial     func(ctx context.Context, network, address string) (net.Conn, error)
	Address  string
	Metadata http.Header
}

// Reply is the answer to a call. Its text is the message in JSON if the code is OK, and otherwise the message of the status.
type Reply struct {
	Code Code
	Text []byte
}

var (
	errNoMessage = errors.New("the status is OK, but the reply is not one message")
	errTooLarge  = fmt.Errorf("the reply is larger than %d MiB, which is the limit", replyBytesMax>>20)
)

// Call sends a request in JSON, with the deadline of ctx. If the server may have received it, an error wraps attempt.ErrNoReply.
func (s Server) Call(ctx context.Context, m Method, request string) (Reply, error) {
	message, err := m.Encode(request)
	if err != nil {
		return Reply{}, fmt.Errorf("%s: %w", linearizability.NothingSent, err)
	}

	reply, err := s.exchange(ctx, m.path(), message)
	if err != nil || reply.Code != OK {
		return reply, err
	}
	reply.Text, err = m.decode(reply.Text)
	if err != nil { // a gRPC library reports INTERNAL, but a user may have declared that as a refusal
		return Reply{}, fmt.Errorf("%w: the reply is no %s: %v", attempt.ErrNoReply, m.Output().FullName(), err)
	}
	return reply, nil
}

// Answers returns nil if the server gives any status to a call of the standard health check.
func (s Server) Answers(ctx context.Context) error {
	_, err := s.exchange(ctx, "/grpc.health.v1.Health/Check", nil)
	if errors.Is(err, errNoMessage) {
		return nil
	}
	return err
}

// exchange is Call for messages in the binary form.
func (s Server) exchange(ctx context.Context, path string, message []byte) (Reply, error) {
	conn, err := s.Dial(ctx, "tcp", s.Address)
	if err != nil {
		return Reply{}, fmt.Errorf("%s: %w", linearizability.NothingSent, err)
	}
	if tcp, isTCP := conn.(*net.TCPConn); isTCP {
		_ = tcp.SetLinger(0) // the client closes first, and would run out of ports if each stayed in TIME_WAIT
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	st := newStream(conn, message)
	st.open(s.fields(ctx, path))
	reply, err := st.await()

	// What a server says once the deadline has passed may be about the deadline, and no ordinary client sees it.
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline && !time.Now().Before(deadline) {
		err = context.DeadlineExceeded
	}
	if err != nil {
		return Reply{}, fmt.Errorf("%w: %w", attempt.ErrNoReply, cmp.Or(ctx.Err(), err))
	}
	return reply, nil
}

func (s Server) fields(ctx context.Context, path string) []hpack.HeaderField {
	fields := []hpack.HeaderField{
		{Name: ":method", Value: http.MethodPost}, {Name: ":scheme", Value: "http"}, {Name: ":path", Value: path},
		{Name: ":authority", Value: s.Address}, {Name: "te", Value: "trailers"}, {Name: "content-type", Value: "application/grpc"},
		{Name: "grpc-accept-encoding", Value: acceptedEncodings},
	}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline && s.Metadata.Get("grpc-timeout") == "" {
		fields = append(fields, hpack.HeaderField{Name: "grpc-timeout", Value: timeoutText(time.Until(deadline))})
	}
	for _, name := range slices.Sorted(maps.Keys(s.Metadata)) {
		fields = append(fields, hpack.HeaderField{Name: strings.ToLower(name), Value: s.Metadata.Get(name)})
	}
	return fields
}

// timeoutText returns a value of grpc-timeout, which has at most eight digits. It rounds up, so that the client gives up first.
func timeoutText(left time.Duration) string {
	const valueMax = 99_999_999
	if milliseconds := max(left, 0)/time.Millisecond + 1; milliseconds <= valueMax {
		return fmt.Sprintf("%dm", milliseconds)
	}
	return fmt.Sprintf("%dH", left/time.Hour+1)
}

const (
	streamID = 1

	// Each connection starts with these limits (RFC 9113, section 6.5.2).
	firstWindow     = 65535
	frameBytesMax   = 16384
	headerTableSize = 4096

	// replyBytesMax is the window of the server. It is never renewed. It also limits a reply after decompression.
	replyBytesMax = 128 << 20

	// A message follows a flag for compression, and its length.
	prefixBytes = 5
)

// stream is the only stream of a connection. It buffers what it writes, so Flush reports the errors of all writes.
type stream struct {
	out    *bufio.Writer
	framer *http2.Framer

	unsent           []byte
	connectionWindow int
	initialWindow    int // of a stream, as the server has set it
	streamCredit     int // what the server has added to that, less what was sent

	encoding string // of compressed messages in the reply
	received []byte
}

func newStream(conn net.Conn, message []byte) *stream {
	st := &stream{out: bufio.NewWriter(conn), connectionWindow: firstWindow, initialWindow: firstWindow}
	st.framer = http2.NewFramer(st.out, bufio.NewReader(conn))
	st.framer.ReadMetaHeaders = hpack.NewDecoder(headerTableSize, nil)
	st.framer.SetMaxReadFrameSize(frameBytesMax)
	st.unsent = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	return st
}

func (st *stream) open(fields []hpack.HeaderField) {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, field := range fields {
		_ = encoder.WriteField(field)
	}

	_, _ = st.out.WriteString(http2.ClientPreface)
	_ = st.framer.WriteSettings(http2.Setting{ID: http2.SettingEnablePush}, http2.Setting{ID: http2.SettingInitialWindowSize, Val: replyBytesMax})
	_ = st.framer.WriteWindowUpdate(0, replyBytesMax)
	_ = st.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: streamID, BlockFragment: block.Bytes(), EndHeaders: true})
}

// send writes as much of the request as the windows allow.
func (st *stream) send() error {
	for {
		n := min(len(st.unsent), frameBytesMax, st.connectionWindow, st.initialWindow+st.streamCredit)
		if n <= 0 {
			return st.out.Flush()
		}

		_ = st.framer.WriteData(streamID, n == len(st.unsent), st.unsent[:n])
		st.unsent = st.unsent[n:]
		st.connectionWindow -= n
		st.streamCredit -= n
	}
}

// await handles frames until the status arrives. It reads on after a failed write, because a server may reply and close at once.
func (st *stream) await() (Reply, error) {
	for {
		_ = st.send()
		frame, err := st.framer.ReadFrame()
		if errors.Is(err, http2.ErrFrameTooLarge) { // the first bytes of HTTP/1 or TLS
			return Reply{}, ErrOtherProtocol
		} else if err != nil {
			return Reply{}, err
		}

		switch f := frame.(type) {
		case *http2.SettingsFrame:
			st.applySettings(f)
		case *http2.WindowUpdateFrame:
			st.widen(f)
		case *http2.PingFrame:
			if !f.IsAck() {
				_ = st.framer.WritePing(true, f.Data)
			}
		case *http2.DataFrame:
			st.received = append(st.received, f.Data()...)
			if len(st.received) >= replyBytesMax {
				return Reply{}, errTooLarge
			}
			if f.StreamEnded() {
				return Reply{}, errors.New("the reply has no gRPC status")
			}
		case *http2.MetaHeadersFrame:
			if f.StreamEnded() {
				return st.reply(f)
			}
			st.encoding = valuesOf(f)["grpc-encoding"]
		case *http2.RSTStreamFrame:
			return Reply{}, fmt.Errorf("the server reset the stream: %v", f.ErrCode)
		case *http2.GoAwayFrame:
			if f.LastStreamID < streamID { // otherwise the server still finishes the call
				return Reply{}, fmt.Errorf("the server closed the connection: %v", f.ErrCode)
			}
		}
	}
}

func (st *stream) applySettings(f *http2.SettingsFrame) {
	if f.IsAck() {
		return
	}
	if size, isSet := f.Value(http2.SettingInitialWindowSize); isSet {
		st.initialWindow = int(size)
	}
	_ = st.framer.WriteSettingsAck()
}

func (st *stream) widen(f *http2.WindowUpdateFrame) {
	if f.StreamID == streamID {
		st.streamCredit += int(f.Increment)
	} else {
		st.connectionWindow += int(f.Increment)
	}
}

func valuesOf(headers *http2.MetaHeadersFrame) map[string]string {
	values := map[string]string{}
	for _, field := range headers.Fields {
		values[field.Name] = field.Value
	}
	return values
}

func (st *stream) reply(trailers *http2.MetaHeadersFrame) (Reply, error) {
	fields := valuesOf(trailers)
	number, err := strconv.ParseUint(fields["grpc-status"], 10, 31)
	if err != nil {
		return Reply{}, errors.New("the reply has no gRPC status")
	}

	if code := codeOf(number); code != OK {
		text, err := url.PathUnescape(fields["grpc-message"])
		if err != nil {
			text = fields["grpc-message"]
		}
		return Reply{code, []byte(text)}, nil
	}

	data := st.received
	isOneMessage := len(data) >= prefixBytes && int(binary.BigEndian.Uint32(data[1:])) == len(data)-prefixBytes
	if !isOneMessage {
		return Reply{}, errNoMessage
	}

	message := data[prefixBytes:]
	if isCompressed := data[0] != 0; isCompressed {
		message, err = decompress(st.encoding, message)
	}
	return Reply{OK, message}, err
}
