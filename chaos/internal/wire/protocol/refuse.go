package protocol

import (
	"fmt"
	"net/http"
	"strconv"
)

// The files refuse*.go make the errors with which a server refuses a request. They have only errors that pass by themselves, and each only
// for the requests that can get it.

// Refusal says how to answer a request with an error. The server must not get the request.
type Refusal struct {
	// Instead goes to the server, so that its session is as after the real error. It is empty if the error changes nothing there.
	Instead []byte
	// Reply returns what the client gets in place of the server's answer to Instead. It returns nil while that answer is not whole.
	Reply func(answer []byte) []byte
	// Closes means that the connection ends after the reply.
	Closes bool
}

// A refuser is a decoder that knows the errors of its server. Both methods are about the piece that it has just decoded.
type refuser interface {
	errorsFor(request []byte) string
	refuse(request []byte, code string) Refusal
}

// Refuse returns the refusal of the piece that Feed has just got, with one of its Message.Errors. Give the reply to Feed, but neither
// Instead nor its answer.
func (c *Conn) Refuse(request []byte, code string) Refusal {
	return c.decoder.(refuser).refuse(request, code)
}

// isAtRest reports whether the server has answered all that the client has begun to send. Only then is the next piece a whole request,
// whose reply comes next.
func (c *Conn) isAtRest() bool {
	if d, isRedis := c.decoder.(*redis); isRedis && len(d.request.open)+len(d.reply.open) > 0 { // an array has several units
		return false
	}
	return len(c.pending) == 0 && c.batch == nil && !c.client.inUnit() && !c.server.inUnit()
}

// errorsOf returns Message.Errors for a piece of the client that has found the connection at rest.
func (c *Conn) errorsOf(request []byte) string {
	d, canRefuse := c.decoder.(refuser)
	if !canRefuse || c.batch != nil || len(c.piece.names.parts) == 0 {
		return ""
	}
	return d.errorsFor(request)
}

func (h *http1) errorsFor([]byte) string {
	if len(h.unanswered) != 1 || h.response.phase != inHead {
		return ""
	}
	return "500 503 429"
}

// refuse closes the connection, because a server with one thread would otherwise wait there for the request. Retry-After is optional
// (RFC 9110, section 15.6.4; RFC 6585, section 4), so a client meets both forms.
func (h *http1) refuse(_ []byte, code string) Refusal {
	status, _ := strconv.Atoi(code)
	head := fmt.Sprintf("HTTP/1.1 %d %s\r\nContent-Length: 0\r\nConnection: close\r\n", status, http.StatusText(status))
	if status == http.StatusTooManyRequests {
		head += "Retry-After: 1\r\n"
	}
	return Refusal{Reply: func([]byte) []byte { return []byte(head + "\r\n") }, Closes: true}
}
