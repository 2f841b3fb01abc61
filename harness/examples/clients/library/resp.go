package main

// `raftlab init --protocol resp` appends what follows the imports to client.go, which has the same imports.

import (
	"errors"
	"fmt"
	"strings"
)

// lineConnection is a *textproto.Conn of the standard library, so the client adds nothing to your go.mod.
type lineConnection interface {
	PrintfLine(format string, args ...any) error
	ReadLine() (string, error)
}

// askRESP sends one command, and returns its reply as text.
func askRESP(c lineConnection, words ...string) (string, error) {
	request := fmt.Sprintf("*%d", len(words))
	for _, word := range words {
		request += fmt.Sprintf("\r\n$%d\r\n%s", len(word), word)
	}
	if err := c.PrintfLine("%s", request); err != nil {
		return "", err
	}
	return readRESP(c)
}

// readRESP returns errNoKey for a null. The elements of an array have spaces between them.
func readRESP(c lineConnection) (string, error) {
	line, err := c.ReadLine()
	if err != nil || line == "" {
		return "", fmt.Errorf("no RESP reply: %v", err)
	}

	var size int
	fmt.Sscan(line[1:], &size)
	switch kind := line[0]; {
	case kind == '-':
		return "", errors.New(line[1:])
	case kind == '+' || kind == ':':
		return line[1:], nil
	case kind == '_' || size < 0:
		return "", errNoKey
	case kind == '$':
		return readBulk(c, size)
	case kind != '*':
		return "", fmt.Errorf("unknown RESP reply %q", line)
	}

	elements := make([]string, size)
	for i := range elements {
		if elements[i], err = readRESP(c); err != nil && err != errNoKey {
			return "", fmt.Errorf("in an array: %v", err)
		}
	}
	return strings.Join(elements, " "), nil
}

// readBulk reads a string whose lines end with CRLF, as in the reply to INFO.
func readBulk(c lineConnection, size int) (string, error) {
	text, err := c.ReadLine()
	for err == nil && len(text) < size {
		var line string
		line, err = c.ReadLine()
		text += "\r\n" + line
	}
	if err != nil || len(text) != size {
		return "", fmt.Errorf("incomplete RESP string %q: %v", text, err)
	}
	return text, nil
}
