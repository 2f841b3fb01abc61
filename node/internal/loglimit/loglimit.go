// Package loglimit suppresses repeated warnings and errors in a log. Otherwise a node would log each attempt to reach a dead
// peer, several times a second.
//
//	logger = loglimit.New(logger)
//	logger.Warn("peer unreachable", "peer", id, "error", err) // at most once a minute for each peer
//
// A line repeats another one if both have the same message and the same values of the attributes "peer", "host", "status", "token" and
// "problem". Unlike "error", a "problem" must have the same text each time that it occurs.
// The next line with this message has the attribute "suppressed": the number of suppressed lines. Info and debug lines are never
// suppressed.
package loglimit

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	// interval is the duration in which a repeated line appears at most once.
	interval = time.Minute
	// linesMax limits the lines in an interval that have the same message but different attributes. Otherwise a program that
	// sends random peer IDs could fill the log.
	linesMax = 20
	// messagesMax is the largest number of different messages that a logger remembers.
	messagesMax = 1000
)

// distinguishing are the attributes by which lines with the same message differ.
var distinguishing = []string{"peer", "host", "status", "token", "problem"}

// New returns a logger that suppresses repeated warnings and errors. If logger already does this, New returns logger itself.
func New(logger *slog.Logger) *slog.Logger {
	if _, ok := logger.Handler().(*handler); ok {
		return logger
	}
	return slog.New(&handler{logger.Handler(), &history{messages: map[string]*recent{}}})
}

type handler struct {
	slog.Handler
	history *history // shared with the handlers that WithAttrs and WithGroup return
}

type history struct {
	mu       sync.Mutex
	messages map[string]*recent
}

// recent describes the log lines of the current interval that have the same message text.
type recent struct {
	began      time.Time
	lines      []string // the distinguishing attributes of each logged line
	suppressed int
}

func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		suppressed, ok := h.history.add(r)
		if !ok {
			return nil
		}
		if suppressed > 0 {
			r = r.Clone()
			r.Add("suppressed", suppressed)
		}
	}
	return h.Handler.Handle(ctx, r)
}

// add reports whether the record must be logged, and how many records with the same message were suppressed before it.
func (h *history) add(r slog.Record) (suppressed int, ok bool) {
	line := ""
	r.Attrs(func(a slog.Attr) bool {
		if slices.Contains(distinguishing, a.Key) {
			line += a.String() + " "
		}
		return true
	})
	h.mu.Lock()
	defer h.mu.Unlock()
	m := h.messages[r.Message]
	if m == nil {
		if len(h.messages) >= messagesMax {
			clear(h.messages)
		}
		m = &recent{began: r.Time}
		h.messages[r.Message] = m
	}
	if r.Time.Sub(m.began) >= interval {
		m.began, m.lines = r.Time, nil
	}
	if len(m.lines) >= linesMax || slices.Contains(m.lines, line) {
		m.suppressed++
		return 0, false
	}
	m.lines = append(m.lines, line)
	suppressed, m.suppressed = m.suppressed, 0
	return suppressed, true
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.Handler.WithAttrs(attrs), h.history}
}

func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.history}
}
