package links

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
)

// Session is a running command of the agent that answers each line of its standard input with a line of JSON. The command
// ends when its standard input is closed, and therefore also when the lab is killed.
type Session struct {
	stream Stream
	stdout *io.PipeReader
	lines  *bufio.Scanner
	stderr strings.Builder
	done   chan struct{} // closed when the stream has ended
}

// Stream connects a Session with its command.
type Stream interface {
	io.Writer          // to standard input
	CloseWrite() error // ends standard input
	Close()            // closes the connection; later calls do nothing
	// Copy copies the output of the command until the command ends, or until Close.
	Copy(stdout, stderr io.Writer) error
}

// NewSession returns when the command has written "ready". If NewSession fails, the result stderr contains what the
// command has written to standard error.
func NewSession(ctx context.Context, stream Stream) (s *Session, stderr string, err error) {
	stdout, write := io.Pipe()
	s = &Session{stream: stream, stdout: stdout, lines: bufio.NewScanner(stdout), done: make(chan struct{})}
	s.lines.Buffer(nil, math.MaxInt) // the counters of many links need more than the default of 64 KiB
	go func() {
		defer close(s.done)
		write.CloseWithError(errors.Join(stream.Copy(write, &s.stderr), io.EOF))
	}()
	ready, err := s.line(ctx)
	if err == nil && ready == `"ready"` {
		return s, "", nil
	}
	s.Close()
	if err == nil {
		err = fmt.Errorf("it answered %q", ready)
	}
	return nil, strings.TrimSpace(s.stderr.String()), fmt.Errorf("agent: not ready: %w", err)
}

func (s *Session) line(ctx context.Context) (string, error) {
	stop := context.AfterFunc(ctx, s.stream.Close)
	defer stop()
	if !s.lines.Scan() {
		return "", errors.Join(s.lines.Err(), io.ErrUnexpectedEOF, ctx.Err())
	}
	return s.lines.Text(), nil
}

// Ask sends question as one line, and decodes the answer. question must not contain a line break.
func (s *Session) Ask(ctx context.Context, question []byte, answer any) error {
	if _, err := s.stream.Write(append(question, '\n')); err != nil {
		return err
	}
	text, err := s.line(ctx)
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(text), answer); err != nil {
		return fmt.Errorf("%w: %q", err, text)
	}
	return nil
}

// End closes the standard input of the agent, and waits until the agent has removed its rules and ended.
func (s *Session) End(ctx context.Context) error {
	if err := s.stream.CloseWrite(); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, s.stream.Close)
	defer stop()
	for s.lines.Scan() {
	}
	<-s.done
	s.stream.Close()
	if said := strings.TrimSpace(s.stderr.String()); said != "" || ctx.Err() != nil {
		return errors.Join(ctx.Err(), fmt.Errorf("agent: %s", said))
	}
	return nil
}

// Close ends the connection without waiting for the agent to remove its rules. Use Close instead of End if the agent has
// ended or will end by itself.
func (s *Session) Close() {
	s.stream.Close()
	s.stdout.Close()
	<-s.done
}
