package mixed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// These roles hang in the middle of a request or a reply, and so hold memory at their node. The other roles must not notice them.

// stallFor is twice the time after which a node cuts a caller that keeps others waiting.
const stallFor = 4*time.Second + 31*time.Millisecond

// stallUpload sends the start of a large value, which must not be stored.
func (p *programs) stallUpload(ctx context.Context, op linearizability.Operation) error {
	size := max(int(p.deployment.ValueSize), 100<<10)
	p.stall(ctx, op.Node, append(p.head(op.Node, "PUT /v1/kv/"+op.Key, size), make([]byte, size/8)...))

	v, err := p.first.Get(ctx, op.Key)
	switch {
	case err == nil:
		return violation(fmt.Sprintf("an incomplete upload was stored, with %d of %d bytes", len(v.Data), size))
	case errors.Is(err, raftd.ErrNotFound):
		return nil
	}
	return err
}

// stallReply asks for more large values than the buffers of a connection take, and reads none.
func (p *programs) stallReply(ctx context.Context, op linearizability.Operation) error {
	const requests = 5
	body := fmt.Sprintf(`{"then":[{"get":"%s0"}]}`, largePrefix)
	request := append(p.head(op.Node, "POST /v1/txn", len(body)), body...)
	if op.ID%2 == 0 {
		request = p.head(op.Node, "GET /v1/kv/"+largePrefix+"0", 0)
	}
	p.stall(ctx, op.Node, bytes.Repeat(request, requests))
	return nil
}

// head returns a request without its body.
func (p *programs) head(node, line string, bodyBytes int) []byte {
	header := http.Header{"Host": {p.addresses[node]}, "Content-Length": {fmt.Sprint(bodyBytes)}}
	p.authorize(header)

	head := bytes.NewBufferString(line + " HTTP/1.1\r\n")
	header.Write(head)
	head.WriteString("\r\n")
	return head.Bytes()
}

// stall sends some bytes, and then does nothing. The node may refuse or end the connection at any time.
func (p *programs) stall(ctx context.Context, node string, sent []byte) {
	ctx, cancel := context.WithTimeout(ctx, stallFor)
	defer cancel()

	conn, err := p.connect(ctx, p.addresses[node])
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	conn.Write(sent)
	pause(ctx, 2*stallFor)
}
