package protocol

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file follows "Client Protocol" and "JetStream wire API Reference" in the documentation of NATS. The parser of nats.go is private.

var (
	natsInfo    = regexp.MustCompile(`^INFO \{`)
	natsConnect = regexp.MustCompile(`^CONNECT \{`)
	natsResume  = regexp.MustCompile(`^(H?(PUB|MSG) \S+( \S+)* \d+|PING|PONG)\r\n`)
)

const natsPull = "$JS.API.CONSUMER.MSG.NEXT."

func natsProtocol() *protocol {
	p := &protocol{client: natsConnect, server: natsInfo}
	p.start = func(c *Conn, resumed bool) decoder {
		return &nats{Conn: c, loggedIn: resumed, subjects: map[string]string{}}
	}
	p.resumes = func(_ bool, data []byte) bool { return natsResume.Match(data) }
	return p
}

var natsActions = actions{"PUB": Queues}

type nats struct {
	*Conn
	loggedIn           bool
	subjects           map[string]string // by the id of their subscription
	requests           []*natsRequest
	outgoing, incoming *natsPayload
}

// natsRequest is a publication that waits for a reply, or a pull that waits for messages.
type natsRequest struct {
	*call
	inbox string
	left  int
}

// natsPayload is a message whose payload comes next.
type natsPayload struct {
	words []string
	size  int
	call  *call
}

func (n *nats) fromClient(r *reader) bool {
	if p := n.outgoing; p != nil {
		payload, done := r.take(p.size, 256)
		if done {
			n.outgoing = nil
			n.published(p, payload, r.claimID())
		}
		return done
	}
	if r.startsWith(tlsHandshake) {
		n.switchTo(tlsProtocol())
		return true
	}

	words, ok := n.operation(r)
	if !ok {
		return false
	}

	switch verb := words[0]; {
	case verb == "CONNECT" || verb == "PING" && !n.loggedIn:
		n.say(login, 0)
	case verb == "PING" || verb == "PONG":
		n.say(command{name: verb, rank: filler}, 0)
	case verb == "SUB" && len(words) >= 3:
		n.subscribe(words[1], words[len(words)-1], r.id)
	case verb == "UNSUB" && len(words) >= 2:
		if len(words) == 2 { // a third word is the number of messages that it still wants
			n.unsubscribe(words[1])
		}
		n.say(command{name: verb, rank: filler}, 0)
	case (verb == "PUB" || verb == "HPUB") && len(words) >= 3:
		n.outgoing = n.payload(words)
		if n.outgoing != nil {
			n.outgoing.call = n.say(n.publication(words[1]), r.id)
		}
	default:
		n.giveUp()
	}
	r.claimID()
	return true
}

// rest is only about a publication, because a delivery gets its name at its end.
func (n *nats) rest(fromClient bool) Rest { return restIf(fromClient && n.outgoing != nil) }

func (n *nats) operation(r *reader) (words []string, ok bool) {
	line, done := r.line()
	if !done {
		return nil, false
	}

	words = strings.Fields(string(line[:min(len(line), 1024)]))
	if len(words) == 0 {
		n.giveUp()
		return nil, false
	}
	words[0] = strings.ToUpper(words[0])
	return words, true
}

// payload leaves the words without their sizes.
func (n *nats) payload(words []string) *natsPayload {
	size, err := strconv.ParseUint(words[len(words)-1], 10, 30)
	if err != nil {
		n.giveUp()
		return nil
	}

	sizes := 1
	if words[0][0] == 'H' {
		sizes = 2
	}
	return &natsPayload{words: words[:len(words)-sizes], size: int(size) + len("\r\n")}
}

func (n *nats) publication(subject string) command {
	isPull := strings.HasPrefix(subject, natsPull)
	isQuestion := strings.HasPrefix(subject, "$JS.API.") && (strings.Contains(subject, ".INFO") || strings.HasSuffix(subject, ".NAMES"))
	return natsActions.named(command{writes: !isQuestion, polls: isPull}, "PUB", n.generalise(subject))
}

func (n *nats) published(p *natsPayload, payload []byte, id int64) {
	p.call.id = cmp.Or(p.call.id, id)
	n.continueRequest(p.call)
	if len(p.words) < 3 {
		return
	}

	request := &natsRequest{call: p.call, inbox: p.words[2], left: 1}
	if p.call.polls {
		// A pull has a number of messages, alone or in JSON.
		var pull struct{ Batch int }
		_ = json.Unmarshal(payload, &pull)
		count, _ := strconv.Atoi(string(bytes.TrimSpace(payload)))
		request.left = max(pull.Batch, count, 1)

		// A later pull to the same inbox renews the earlier one.
		n.forget(func(r *natsRequest) bool { return r.inbox == request.inbox })
		put(n.subscriptions, request.inbox, p.call.name)
	}

	if len(n.requests) >= recentMax {
		delete(n.subscriptions, n.requests[0].inbox)
	}
	n.requests = appendRecent(n.requests, request)
}

func (n *nats) forget(matches func(*natsRequest) bool) {
	n.requests = slices.DeleteFunc(n.requests, func(r *natsRequest) bool {
		if matches(r) {
			delete(n.subscriptions, r.inbox)
		}
		return matches(r)
	})
}

func (n *nats) subscribe(subject, sid string, id int64) {
	put(n.subjects, sid, subject)
	if strings.HasPrefix(subject, "_INBOX") {
		n.say(command{name: "SUB inbox", rank: filler}, 0) // a client sends it only before its first request
		return
	}

	call := n.say(natsActions.named(command{}, "SUB", n.generalise(subject)), id)
	put(n.subscriptions, "SUB "+sid, call.name)
}

func (n *nats) unsubscribe(sid string) {
	n.forget(func(r *natsRequest) bool { return n.receives(sid, r.inbox) })
	delete(n.subjects, sid)
	delete(n.subscriptions, "SUB "+sid)
}

func (n *nats) receives(sid, inbox string) bool {
	prefix, isWildcard := strings.CutSuffix(n.subjects[sid], "*")
	return inbox == prefix || isWildcard && strings.HasPrefix(inbox, prefix)
}

func (n *nats) fromServer(r *reader) bool {
	if p := n.incoming; p != nil {
		payload, done := r.take(p.size, 256)
		if done {
			n.incoming = nil
			n.received(p.words, payload, r.claimID())
		}
		return done
	}

	words, ok := n.operation(r)
	if !ok {
		return false
	}

	switch verb := words[0]; {
	case (verb == "MSG" || verb == "HMSG") && len(words) >= 4+len(verb)-len("MSG"):
		n.incoming = n.payload(words)
		return true
	case verb == "INFO":
		n.say(command{name: "greeting", rank: setup}, 0)
	case verb == "PONG" && !n.loggedIn:
		n.loggedIn = true
		n.sayReply(&call{command: login}, full.replyTo(login.name), full)
	case verb == "PING" || verb == "PONG" || verb == "+OK":
		n.say(command{name: verb, rank: filler}, 0)
	case verb == "-ERR":
		n.push(command{name: "error"}, 0)
	default:
		n.giveUp()
	}
	r.claimID()
	return true
}

// natsStatus matches a message that the server makes up.
var natsStatus = regexp.MustCompile(`^NATS/1\.0 (\d{3})`)

func (n *nats) received(words []string, payload []byte, id int64) {
	subject := words[1]
	status := ""
	if match := natsStatus.FindSubmatch(payload); match != nil && words[0] == "HMSG" {
		status = string(match[1])
	}
	if status == "100" {
		n.say(command{name: "heartbeat", rank: filler}, 0)
		return
	}

	// The message for a pull keeps its own subject, so only the subscription tells whose it is.
	at := slices.IndexFunc(n.requests, func(r *natsRequest) bool { return r.inbox == subject })
	answers := at >= 0
	if !answers && len(words) > 3 && strings.HasPrefix(words[3], "$JS.ACK.") {
		at = slices.IndexFunc(n.requests, func(r *natsRequest) bool { return r.polls && n.receives(words[2], r.inbox) })
	}

	o := full
	switch {
	case status == "404" || status == "408": // no messages, or the pull has expired
		o = empty
	case status != "" || bytes.Contains(payload, []byte(`"error":{"code"`)):
		o = failed
	}

	if answers {
		request := n.requests[at]
		n.piece.ID = cmp.Or(id, n.piece.ID)
		n.sayReply(request.call, o.replyTo(request.name), o)
	} else {
		n.push(natsActions.named(command{writes: true}, "MSG", n.generalise(subject)), id)
	}

	if at >= 0 {
		request := n.requests[at]
		request.left--
		n.forget(func(r *natsRequest) bool { return r == request && (r.left == 0 || answers) })
	}
}
