// A connection of MQTT 3.1.1 or 5, the versions that mosquitto(8) names in "MQTT Support". It uses no library, so that only the broker is tested.

package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

// The first bytes of packets.
const (
	connect    = 0x10
	connack    = 0x20
	publish    = 0x30
	puback     = 0x40
	pubrec     = 0x50
	pubrel     = 0x62
	pubcomp    = 0x70
	subscribe  = 0x82
	suback     = 0x90
	pingreq    = 0xc0
	disconnect = 0xe0
)

const keepAlive = 8 * time.Second

type options struct {
	broker, id     string
	version        byte // 4 or 5
	clean          bool
	expiry         uint32 // of the session, in seconds
	receiveMaximum uint16
	will           *message
	willDelay      uint32
}

type message struct {
	topic, payload string
	qos            byte
	retain         bool
	properties     []byte
}

type packet struct {
	kind   byte
	id     uint16
	reason byte
	message
}

type connection struct {
	net.Conn
	in      *bufio.Reader
	version byte
	present bool // the broker had a session
}

func short(n uint16) []byte { return binary.BigEndian.AppendUint16(nil, n) }

func text(s string) []byte { return append(short(uint16(len(s))), s...) }

func sized(b []byte) []byte { return append(binary.AppendUvarint(nil, uint64(len(b))), b...) }

func seconds(property byte, n uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{property}, n)
}

func dial(o options) (*connection, error) {
	socket, err := net.DialTimeout("tcp4", o.broker+":1883", 3*time.Second)
	if err != nil {
		return nil, err
	}
	c := &connection{Conn: socket, in: bufio.NewReader(socket), version: o.version}
	flags := byte(0xc0)
	if o.clean {
		flags |= 0x02
	}
	properties := seconds(0x11, o.expiry)
	if o.receiveMaximum > 0 {
		properties = slices.Concat(properties, []byte{0x21}, short(o.receiveMaximum))
	}
	var will []byte
	if o.will != nil {
		flags |= 0x04 | o.will.qos<<3
		will = slices.Concat(c.properties(seconds(0x18, o.willDelay)), text(o.will.topic), text(o.will.payload))
	}
	c.send(connect, text("MQTT"), []byte{o.version, flags}, short(uint16(keepAlive.Seconds())), c.properties(properties),
		text(o.id), will, text("site"), text("example"))
	answer, err := c.await(connack)
	if err != nil {
		c.Close()
		return nil, err
	}
	c.present = answer.id&1 == 1
	return c, nil
}

func (c *connection) properties(b []byte) []byte {
	if c.version < 5 {
		return nil
	}
	return sized(b)
}

// send closes the connection after an error, which the next read then reports.
func (c *connection) send(first byte, parts ...[]byte) {
	_ = c.SetWriteDeadline(time.Now().Add(keepAlive))
	_, err := c.Write(append([]byte{first}, sized(slices.Concat(parts...))...))
	if err != nil {
		c.Close()
	}
}

func (c *connection) publish(m message, id uint16, again bool) {
	first := publish | m.qos<<1
	if m.retain {
		first |= 0x01
	}
	if again {
		first |= 0x08
	}
	c.send(first, text(m.topic), short(id), c.properties(m.properties), []byte(m.payload))
}

func (c *connection) subscribe(qos byte, filters ...string) {
	var list []byte
	for _, filter := range filters {
		list = slices.Concat(list, text(filter), []byte{qos})
	}
	c.send(subscribe, short(0xffff), c.properties(nil), list)
}

// await reads up to a packet of this kind.
func (c *connection) await(kind byte) (packet, error) {
	for {
		p, err := c.read()
		if err != nil || p.kind == kind {
			return p, err
		}
	}
}

// read returns an error also if the broker refuses something.
func (c *connection) read() (p packet, err error) {
	_ = c.SetReadDeadline(time.Now().Add(keepAlive))
	first, err := c.in.ReadByte()
	if err != nil {
		return p, err
	}
	size, err := binary.ReadUvarint(c.in)
	if err != nil {
		return p, err
	}
	body := make([]byte, size)
	_, err = io.ReadFull(c.in, body)
	if err != nil {
		return p, err
	}
	p = c.parse(first, body)
	const unknownID = 0x92 // the normal answer to a repeated PUBREL
	if p.reason >= 0x80 && p.reason != unknownID || p.kind == connack && p.reason != 0 {
		return p, fmt.Errorf("the broker has refused with the reason %#x in the packet %#x", p.reason, p.kind)
	}
	return p, nil
}

// parse panics if the broker has sent a malformed packet.
func (c *connection) parse(first byte, body []byte) packet {
	take := func(n int) []byte {
		part := body[:n]
		body = body[n:]
		return part
	}
	number := func() uint16 { return binary.BigEndian.Uint16(take(2)) }
	p := packet{kind: first}
	switch {
	case first&0xf0 == publish:
		p.kind = publish
		p.qos = first >> 1 & 3
		p.retain = first&1 == 1
		p.topic = string(take(int(number())))
		if p.qos > 0 {
			p.id = number()
		}
		if c.version == 5 {
			size, n := binary.Uvarint(body)
			take(n)
			p.properties = take(int(size))
		}
		p.payload = string(body)
	case first == connack:
		p.id = uint16(body[0])
		p.reason = body[1]
	case first == suback:
		p.reason = body[len(body)-1]
	case first == disconnect && len(body) > 0:
		p.reason = body[0]
	case len(body) >= 2:
		p.id = number()
		if len(body) > 0 {
			p.reason = body[0]
		}
	}
	return p
}
