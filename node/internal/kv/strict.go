package kv

import (
	"fmt"

	"raftlab/node/internal/format"
)

// A strict command is an ordinary command or transaction behind a head:
//
//	format.Strict, kindStrict  1 byte each
//	length, ClientKey          length in 1 byte
//
// The head changes three things. A DeletePrefix keeps the keys of locks. A request without Since leaves a trace, which outlasts its
// session. And a request with a ClientKey is recognised if it comes again from another caller. The head is no part of the fingerprint, so
// the attempts of one request may differ in it, as they do during an upgrade.

const strictHeadBytes = 3

func appendStrictHead(b []byte, clientKey string) []byte {
	b = append(b, byte(format.Strict), kindStrict, byte(len(clientKey)))
	return append(b, clientKey...)
}

// cutStrictHead returns an encoded command without its head. A command that is not strict stays as it is.
func cutStrictHead(command []byte) (rest, clientKey []byte, strict bool) {
	if len(command) < strictHeadBytes || command[0] != byte(format.Strict) || command[1] != kindStrict {
		return command, nil, false
	}

	end := strictHeadBytes + int(command[2])
	if end > len(command) {
		return command, nil, false
	}
	return command[end:], command[strictHeadBytes:end], true
}

// Relaxed returns an encoded command without Strict and ClientKey, for a cluster with a member below format.Strict.
func Relaxed(command []byte) (relaxed []byte, wasStrict bool) {
	relaxed, _, wasStrict = cutStrictHead(command)
	return relaxed, wasStrict
}

func (c *Command) checkClientKey() error {
	switch {
	case c.ClientKey == "":
		return nil
	case !c.Strict || c.IdempotencyKey == "":
		return fmt.Errorf("%w: the field ClientKey needs Strict and an idempotency key", ErrMalformed)
	case len(c.ClientKey) > IdempotencyKeyBytesMax:
		return fmt.Errorf("%w: the field ClientKey has %d bytes, must have at most %d", ErrMalformed, len(c.ClientKey), IdempotencyKeyBytesMax)
	}
	return nil
}
