package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"raftlab/node/client"
	"raftlab/node/internal/kv"
)

// This file has the commands get, put and watch, and the output that all commands for keys share.

// shown is a key in the output of --json. The fields have the names that they have in the HTTP API.
type shown struct {
	Key         string         `json:"key"`
	Version     client.Version `json:"version,omitempty"`
	ContentType string         `json:"content_type,omitempty"`
	Value       *string        `json:"value,omitempty"`
	Base64      []byte         `json:"base64,omitempty"`
	TTL         int64          `json:"ttl_ms,omitempty"`
	ExpiresIn   int64          `json:"expires_in_ms,omitempty"`
	Lock        bool           `json:"lock,omitempty"`
	Deleted     bool           `json:"deleted,omitempty"`
	Expired     bool           `json:"expired,omitempty"`
}

func show(key string, v client.Value) shown {
	s := shown{Key: key, Version: v.Version, ContentType: v.ContentType, TTL: v.TTL.Milliseconds(), ExpiresIn: v.ExpiresIn.Milliseconds()}
	s.Lock = v.IsLock
	if utf8.Valid(v.Data) {
		s.Value = new(string(v.Data))
	} else {
		s.Base64 = v.Data
	}
	return s
}

func printJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}

// word quotes a text unless it is one plain word, so that no key or value can forge a line or control a terminal.
func word(text string) string {
	quoted := strconv.Quote(text)
	if text == "" || quoted[1:len(quoted)-1] != text || strings.Contains(text, " ") {
		return quoted
	}
	return text
}

func getKey(s *session) error {
	s.printsJSON()
	return s.request("KEY", 1, 1, func(ctx context.Context) error {
		v, err := s.client.Get(ctx, s.operands[0])
		switch {
		case errors.Is(err, client.ErrNotFound):
			return exitError{exitNoKey, fmt.Errorf("key %q does not exist", s.operands[0])}
		case err != nil:
			return err
		case s.json:
			return printJSON(s.stdout, show(s.operands[0], v))
		case isTerminal(s.stdout) && !strings.HasSuffix(string(v.Data), "\n"):
			v.Data = append(v.Data, '\n')
		}
		_, err = s.stdout.Write(v.Data)
		return err
	})
}

func putKey(s *session) error {
	s.printsJSON()
	var v client.Value
	s.flags.DurationVar(&v.TTL, "ttl", 0, "expire the key after this long (default never)")
	s.flags.StringVar(&v.ContentType, "content-type", "", "content `type` of the value, such as application/json (default text/plain for UTF-8)")
	s.prepare = func() (err error) {
		if s.isGiven("ttl") && (v.TTL < kv.TTLMin || v.TTL > kv.TTLMax) {
			return misused("--ttl %v must be between %v and %gh; omit it for a permanent key", v.TTL, kv.TTLMin, kv.TTLMax.Hours())
		}
		if s.dashes == 1 && len(s.operands) == 1 {
			return misused("missing VALUE after --, so nothing was done; to store two dashes, use raftd put -- KEY --")
		}
		v.Data, err = valueOf(s.operands[1:], s.dashes == 0 || s.dashes == 1, os.Stdin)
		if v.ContentType == "" && utf8.Valid(v.Data) {
			v.ContentType = "text/plain"
		}
		return err
	}
	return s.request("KEY VALUE", 1, 2, func(ctx context.Context) error {
		version, err := s.client.Put(ctx, s.operands[0], v)
		if isRefusedForLock(err) {
			return lockInTheWay("key " + strconv.Quote(s.operands[0]))
		}
		if isTakenForLostLock(err) {
			return fmt.Errorf("key %q doesn't hold a lock with the token in this value, so the write was refused; "+
				`if the value is plain data, give it a field other than "token" and "value", or omit --ttl`, s.operands[0])
		}
		if err != nil || !s.json {
			return err
		}
		return printJSON(s.stdout, shown{Key: s.operands[0], Version: version})
	})
}

// isRefusedForLock reports whether a write had no effect because it would have replaced the key of a lock.
func isRefusedForLock(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Code == "key_is_lock" && !e.Unknown
}

// isTakenForLostLock reports whether a write without conditions had no effect because its value looks like that of a holder whose key is gone.
func isTakenForLostLock(err error) bool { return errors.Is(err, client.ErrCondition) }

// lockInTheWay replaces the node's message for a write onto a lock, whose advice is for users of the HTTP API.
func lockInTheWay(whichKey string) error {
	return fmt.Errorf("%s belongs to a lock or an election, so the write was refused; "+
		"wait until the lock is released, or break it with raftd delete KEY", whichKey)
}

// valueOf reads the standard input if the value is missing, or is - and not `literal`, as it is after --. A missing value may be a variable
// of the shell that is not set, so an empty input is then an error.
func valueOf(operands []string, literal bool, stdin *os.File) ([]byte, error) {
	missing := misused("raftd put requires a VALUE, as an argument or on stdin")
	switch {
	case len(operands) > 0 && (literal || operands[0] != "-"):
		return []byte(operands[0]), nil
	case len(operands) == 0 && isTerminal(stdin):
		return nil, missing
	}
	value, err := io.ReadAll(io.LimitReader(stdin, kv.ValueBytesMax+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read stdin: %w", err)
	case len(value) > kv.ValueBytesMax:
		return nil, fmt.Errorf("stdin exceeds the value size limit of %d bytes; nothing was done", kv.ValueBytesMax)
	case len(value) == 0 && len(operands) == 0:
		return nil, missing
	}
	return value, nil
}

func (s *session) printNumber(name string, keys int) error {
	if s.json {
		return printJSON(s.stdout, map[string]any{"prefix": s.prefix(), name: keys})
	}
	_, err := fmt.Fprintln(s.stdout, keys)
	return err
}

func (s *session) prefix() string { return strings.Join(s.operands, "") }

// warnEvery limits the warnings while a watch stays down.
const warnEvery = 10 * time.Second

func watchKeys(s *session) error {
	s.printsJSON()
	return s.run("PREFIX", 0, 1, func() error {
		ctx, stop := s.whileWanted()
		defer stop()
		var warned time.Time
		for event, err := range s.client.WatchWith(ctx, client.WatchOptions{Prefix: s.prefix()}) {
			switch {
			case ctx.Err() != nil:
				return nil
			case err != nil:
				return err
			case event.Down != nil && time.Since(warned) >= warnEvery:
				warned = time.Now()
				s.warn(s.explain(event.Down))
			case event.Down == nil && !warned.IsZero():
				warned = time.Time{}
				fmt.Fprintln(s.stderr, "raftd: watch reconnected")
			}
			err = s.printEvent(event)
			if errors.Is(err, syscall.EPIPE) {
				return nil
			} else if err != nil {
				return err
			}
		}
		return nil
	})
}

// whileWanted returns a context that ends at SIGTERM, or when the reader of the output has ended, as grep -m1 does. Both are a normal end
// of a watch.
//
// SIGINT keeps its default action, so that Ctrl-C also ends a script (see signalError). But a script starts its background steps with
// SIGINT ignored (bash(1), SIGNALS), and such a watch must not stay behind.
func (s *session) whileWanted() (ctx context.Context, stop func()) {
	signal.Ignore(syscall.SIGPIPE)
	ending := []os.Signal{syscall.SIGTERM}
	if signal.Ignored(syscall.SIGINT) {
		ending = append(ending, syscall.SIGINT)
	}
	ctx, stop = signal.NotifyContext(s.ctx, ending...)

	go func() {
		defer stop() // a second signal also ends a write that blocks
		for ctx.Err() == nil && !readerHasEnded(s.stdout) {
			select {
			case <-ctx.Done():
			case <-time.After(100 * time.Millisecond):
			}
		}
	}()
	return ctx, stop
}

func (s *session) printEvent(event client.Event) error {
	if !event.Reset && len(event.Changes) == 0 {
		return nil
	}
	var lines strings.Builder
	if event.Reset {
		lines.WriteString("reset\n")
	}
	changes := []shown{}
	for _, c := range event.Changes {
		if c.Deleted {
			changes = append(changes, shown{Key: c.Key, Deleted: true, Expired: c.Expired})
			fmt.Fprintln(&lines, "delete", word(c.Key))
		} else {
			changes = append(changes, show(c.Key, c.Value))
			fmt.Fprintln(&lines, "put", word(c.Key), word(string(c.Value.Data)))
		}
	}
	if s.json {
		return printJSON(s.stdout, map[string]any{"index": event.Index, "reset": event.Reset, "changes": changes})
	}
	_, err := io.WriteString(s.stdout, lines.String())
	return err
}
