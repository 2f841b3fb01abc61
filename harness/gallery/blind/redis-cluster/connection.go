// This file follows the "Redis serialization protocol specification", version 2. A library would hide which connection a command
// uses, and WAITAOF concerns only the writes of its own connection.

package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
)

type command []any

// refusal is an error that the server has sent.
type refusal string

func (r refusal) Error() string { return string(r) }

type connection struct {
	net.Conn
	replies *bufio.Reader
	release func() bool
}

// connections has the connections of one client, by address.
type connections struct {
	session context.Context
	open    map[string]*connection
}

func (cs connections) get(ctx context.Context, address string) (*connection, error) {
	if cs.open[address] != nil {
		return cs.open[address], nil
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	release := context.AfterFunc(cs.session, func() { conn.Close() })
	cs.open[address] = &connection{conn, bufio.NewReader(conn), release}
	return cs.open[address], nil
}

// pipeline sends commands once, and returns their replies. After an error, the next call opens a new connection.
func (cs connections) pipeline(ctx context.Context, address string, commands ...command) ([]any, error) {
	conn, err := cs.get(ctx, address)
	if err != nil {
		return nil, err
	}
	replies, err := conn.exchange(ctx, commands)
	if err != nil {
		conn.release()
		conn.Close()
		delete(cs.open, address)
	}
	return replies, err
}

// call sends one command, and returns a refusal as an error.
func (cs connections) call(ctx context.Context, address string, words ...any) (any, error) {
	replies, err := cs.pipeline(ctx, address, words)
	if err != nil {
		return nil, err
	}
	return replies[0], firstRefusal(replies)
}

func firstRefusal(replies []any) error {
	for _, reply := range replies {
		refused, is := reply.(refusal)
		if is {
			return refused
		}
	}
	return nil
}

func (c *connection) exchange(ctx context.Context, commands []command) ([]any, error) {
	var request []byte
	for _, words := range commands {
		request = fmt.Appendf(request, "*%d\r\n", len(words))
		for _, word := range words {
			text := fmt.Sprint(word)
			request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(text), text)
		}
	}
	deadline, _ := ctx.Deadline()
	c.SetDeadline(deadline)
	_, err := c.Write(request)
	if err != nil {
		return nil, err
	}
	return c.readMany(len(commands))
}

func (c *connection) readMany(count int) (replies []any, err error) {
	replies = make([]any, count)
	for i := range replies {
		replies[i], err = c.read()
		if err != nil {
			return nil, err
		}
	}
	return replies, nil
}

// read returns nil, a string, an int, a refusal, or a list of these.
func (c *connection) read() (any, error) {
	line, err := c.replies.ReadString('\n')
	if err != nil {
		return nil, err
	}
	kind, text := line[0], strings.TrimSuffix(line[1:], "\r\n")
	number, err := strconv.Atoi(text)
	switch {
	case kind == '+':
		return text, nil
	case kind == '-':
		return refusal(text), nil
	case kind == ':', err != nil:
		return number, err
	case number < 0:
		return nil, nil
	case kind == '*':
		return c.readMany(number)
	}
	data := make([]byte, number+len("\r\n"))
	_, err = io.ReadFull(c.replies, data)
	return string(data[:number]), err
}
