package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file follows the specification of AMQP 0-9-1, sections 2.3.5 and 4.2, with RabbitMQ's "Consumer Acknowledgements and Publisher
// Confirms". The codec of amqp091-go is private.

const (
	amqpMethod    = 1
	amqpHeader    = 2
	amqpBody      = 3
	amqpHeartbeat = 8
	amqpFrameEnd  = 0xce
)

var (
	amqpOpening = regexp.MustCompile(`^AMQP\x00\x00\x09\x01`)

	amqpFrames = framing{7, func(header []byte) int {
		if !slices.Contains([]byte{amqpMethod, amqpHeader, amqpBody, amqpHeartbeat}, header[0]) || header[3] >= 0x40 {
			return -1
		}
		return bigEndian(header[3:]) + 1 // with its end
	}}
)

// amqpMethods has the names by class and method. Those that are missing are replies, or belong to the login.
var amqpMethods = map[[2]int]string{
	{10, 50}: "connection.close", {10, 60}: "connection.blocked", {10, 61}: "connection.unblocked",
	{20, 10}: "channel.open", {20, 20}: "channel.flow", {20, 40}: "channel.close",
	{40, 10}: "exchange.declare", {40, 20}: "exchange.delete", {40, 30}: "exchange.bind", {40, 40}: "exchange.unbind",
	{50, 10}: "queue.declare", {50, 20}: "queue.bind", {50, 30}: "queue.purge", {50, 40}: "queue.delete", {50, 50}: "queue.unbind",
	{60, 10}: "basic.qos", {60, 20}: "basic.consume", {60, 30}: "basic.cancel", {60, 40}: "basic.publish", {60, 50}: "basic.return",
	{60, 60}: "basic.deliver", {60, 70}: "basic.get", {60, 80}: "basic.ack", {60, 90}: "basic.reject", {60, 110}: "basic.recover",
	{60, 120}: "basic.nack", {85, 10}: "confirm.select", {90, 10}: "tx.select", {90, 20}: "tx.commit", {90, 30}: "tx.rollback",
}

func amqpProtocol() *protocol {
	return &protocol{
		client: amqpOpening,
		resumes: func(_ bool, data []byte) bool {
			return data[0] != amqpHeader && data[0] != amqpBody && data[len(data)-1] == amqpFrameEnd && amqpFrames.fills(data)
		},
		start: func(c *Conn, resumed bool) decoder {
			return &amqp{Conn: c, opened: resumed, channels: map[int]*amqpChannel{}}
		},
	}
}

// AMQP has no lease: a broker hands out a delivery again as soon as its channel closes ("Automatic Requeueing" in RabbitMQ's guide to
// acknowledgements). So a delivery is the removal if the consumer sends no acknowledgements, and a part of it otherwise.
var amqpActions = actionsOf(map[Action]string{Queues: "basic.publish", Takes: "basic.deliver basic.get basic.ack"})

type amqp struct {
	*Conn
	opened      bool
	channels    map[int]*amqpChannel
	unconfirmed []amqpTagged // publications
	unacked     []amqpTagged // deliveries, so that an acknowledgement has the id of its job

	published, delivered amqpContent
}

// amqpContent follows the header and the body of the latest message in one direction (section 4.2.6).
type amqpContent struct {
	channel     int
	lacksHeader bool
	left        int // bytes of the body
}

// amqpWithContent has basic.publish, basic.return, basic.deliver and basic.get-ok.
var amqpWithContent = [][2]int{{60, 40}, {60, 50}, {60, 60}, {60, 71}}

func (c *amqpContent) follow(channel int, f frame) {
	body := fields(f.body)
	start := [2]int{body.bigEndian(2), body.bigEndian(2)} // the class, and the method or a weight

	switch kind := f.header[0]; {
	case kind == amqpMethod && slices.Contains(amqpWithContent, start):
		*c = amqpContent{channel: channel, lacksHeader: true}
	case channel != c.channel:
	case kind == amqpHeader:
		*c = amqpContent{channel: channel, left: body.bigEndian(8)}
	case kind == amqpBody:
		c.left -= f.size - 1
	}
}

func (a *amqp) content(fromClient bool) *amqpContent {
	if fromClient {
		return &a.published
	}
	return &a.delivered
}

func (a *amqp) rest(fromClient bool) Rest {
	content := a.content(fromClient)
	return restIf(content.lacksHeader || content.left > 0)
}

type amqpChannel struct {
	number             int
	request            *call // that waits for its reply
	outgoing, incoming *call // the messages that the next content belongs to
	confirms           bool
	published          int
}

type amqpTagged struct {
	channel *amqpChannel
	tag     int
	call    *call
}

func (a *amqp) fromClient(r *reader) bool {
	if a.opened {
		return a.frame(r, true)
	}

	_, a.opened = r.take(len("AMQP\x00\x00\x09\x01"), 0)
	if a.opened {
		a.say(login, 0)
	}
	return a.opened
}

func (a *amqp) fromServer(r *reader) bool { return a.frame(r, false) }

func (a *amqp) frame(r *reader, fromClient bool) bool {
	f, ok := a.nextFrame(r, amqpFrames)
	if !ok {
		return false
	}
	if len(f.body) == f.size && f.body[f.size-1] != amqpFrameEnd {
		a.giveUp()
		return false
	}

	number := bigEndian(f.header[1:3])
	channel := a.channels[number]
	if channel == nil {
		channel = &amqpChannel{number: number}
		put(a.channels, number, channel)
	}

	a.content(fromClient).follow(number, f)
	switch f.header[0] {
	case amqpHeartbeat:
		a.say(command{name: "heartbeat", rank: filler}, 0)
	case amqpMethod:
		a.method(channel, fromClient, f.body, r.claimID())
	default:
		content := channel.incoming
		if fromClient {
			content = channel.outgoing
		}
		if id := r.claimID(); content != nil {
			content.id = cmp.Or(content.id, id)
			a.continueRequest(content)
			if a.rest(fromClient) == NoRest {
				a.store(content, full)
			}
		}
	}
	return true
}

func (a *amqp) method(channel *amqpChannel, fromClient bool, arguments fields, id int64) {
	const connection, closeOK = 10, 51
	class := arguments.bigEndian(2)
	method := arguments.bigEndian(2)
	name, isRequest := amqpMethods[[2]int{class, method}]

	switch {
	case class == connection && !isRequest && method != closeOK && fromClient:
		a.say(login, 0)
	case class == connection && !isRequest && method != closeOK:
		a.sayReply(&call{command: login}, full.replyTo(login.name), full)
	case isRequest && fromClient:
		a.request(channel, name, arguments, id)
	case isRequest:
		a.notice(channel, name, arguments, id)
	case fromClient:
		a.say(command{name: "acknowledgement", rank: filler}, 0) // such as channel.close-ok
	default:
		a.reply(channel, method, arguments, id)
	}
}

func shortString(f *fields) string { return string(f.bytes(int(f.byte()))) }

func (a *amqp) request(channel *amqpChannel, method string, arguments fields, id int64) {
	cmd := amqpActions.named(command{polls: method == "basic.get"}, method)
	cmd.writes = slices.Contains([]string{"basic.get", "basic.publish", "queue.purge", "queue.delete", "tx.commit"}, method)

	// These begin with a reserved number, and a queue or an exchange.
	hasTarget := strings.HasPrefix(method, "queue.") || strings.HasPrefix(method, "exchange.") || cmd.polls || method == "basic.consume"
	if hasTarget {
		arguments.bytes(2)
		cmd = amqpActions.named(cmd, method, a.generalise(shortString(&arguments)))
	}

	switch method {
	case "basic.publish":
		arguments.bytes(2)
		cmd = amqpActions.named(cmd, method, a.destination(arguments))
		channel.outgoing = a.say(cmd, id)
		if channel.confirms {
			channel.published++
			a.unconfirmed = appendRecent(a.unconfirmed, amqpTagged{channel, channel.published, channel.outgoing})
		}
		return
	case "basic.ack", "basic.nack", "basic.reject":
		cmd.writes = true
		for _, delivery := range settle(&a.unacked, channel, method, arguments) {
			id = delivery.id
			a.store(&call{command: cmd, id: id}, full)
		}
		a.say(cmd, id)
		return

	case "basic.consume":
		put(a.subscriptions, channel.consumer(shortString(&arguments)), cmd.name)
	case "basic.cancel":
		delete(a.subscriptions, channel.consumer(shortString(&arguments)))
	case "confirm.select":
		channel.confirms = true
	case "channel.close", "connection.close":
		a.endConsumers(channel)
	case "channel.open":
		channel = &amqpChannel{number: channel.number}
		put(a.channels, channel.number, channel)
	}
	channel.request = a.say(cmd, id)
}

// destination returns the routing key, which is the queue for the default exchange. A fanout needs none, and is named by its exchange.
func (a *amqp) destination(arguments fields) string {
	exchange := shortString(&arguments)
	return a.generalise(cmp.Or(shortString(&arguments), exchange))
}

// consumer returns the key of a subscription.
func (channel *amqpChannel) consumer(tag string) string { return fmt.Sprint(channel.number, " ", tag) }

// endConsumers ends those of one channel, or all of them for channel 0, which stands for the connection.
func (a *amqp) endConsumers(channel *amqpChannel) {
	prefix := strconv.Itoa(channel.number) + " "
	maps.DeleteFunc(a.subscriptions, func(key, _ string) bool { return channel.number == 0 || strings.HasPrefix(key, prefix) })
}

// settle removes the messages that an acknowledgement is about, and returns them.
func settle(list *[]amqpTagged, channel *amqpChannel, method string, arguments fields) (settled []*call) {
	tag := arguments.bigEndian(8)
	multiple := arguments.byte()&1 == 1 && method != "basic.reject"

	*list = slices.DeleteFunc(*list, func(t amqpTagged) bool {
		matches := t.channel == channel && (t.tag == tag || multiple && (t.tag < tag || tag == 0))
		if matches {
			settled = append(settled, t.call)
		}
		return matches
	})
	return settled
}

// notice reads a method that the server sends by itself.
func (a *amqp) notice(channel *amqpChannel, method string, arguments fields, id int64) {
	switch method {
	case "basic.deliver":
		queue, known := strings.CutPrefix(a.subscriptions[channel.consumer(shortString(&arguments))], "basic.consume")
		tag := arguments.bigEndian(8)
		arguments.byte() // redelivered
		if !known {
			queue = a.destination(arguments)
		}

		channel.incoming = a.push(amqpActions.named(command{writes: true}, method, strings.TrimSpace(queue)), id)
		a.unacked = appendRecent(a.unacked, amqpTagged{channel, tag, channel.incoming})
		return
	case "basic.ack", "basic.nack":
		o := full
		if method == "basic.nack" {
			o = failed
		}

		settled := settle(&a.unconfirmed, channel, method, arguments)
		if len(settled) == 0 {
			settled = []*call{{command: amqpActions.named(command{}, "basic.publish"), durable: true}}
		}
		for _, publication := range settled {
			a.sayReply(publication, o.replyTo(publication.name), o)
		}
		return

	case "basic.cancel":
		delete(a.subscriptions, channel.consumer(shortString(&arguments)))
	case "channel.close", "connection.close":
		a.endConsumers(channel)
		if refused := channel.request; refused != nil {
			channel.request = nil
			a.sayReply(refused, failed.replyTo(refused.name), failed)
			return
		}
	}
	channel.incoming = a.push(command{name: method}, id)
}

func (a *amqp) reply(channel *amqpChannel, method int, arguments fields, id int64) {
	const getOK, getEmpty = 71, 72
	request := channel.request
	channel.request = nil
	if request == nil {
		return
	}

	o := full
	switch {
	case method == getEmpty:
		o = empty
	case method == getOK:
		channel.incoming = &call{command: request.command, id: id, durable: true}
		a.unacked = appendRecent(a.unacked, amqpTagged{channel, arguments.bigEndian(8), channel.incoming})
	case request.verb() == "basic.consume":
		// The server has chosen the tag if the client has sent none.
		if _, unnamed := a.subscriptions[channel.consumer("")]; unnamed {
			delete(a.subscriptions, channel.consumer(""))
			put(a.subscriptions, channel.consumer(shortString(&arguments)), request.name)
		}
	}
	a.sayReply(request, o.replyTo(request.name), o)
}
