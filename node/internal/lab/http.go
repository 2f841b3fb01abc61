package lab

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"raftlab/raft"
)

const (
	clockPath  = "/__pyraft/lab/clock"
	writesPath = "/__pyraft/lab/writes"
	applyPath  = "/__pyraft/lab/failpoints/apply"
	logPath    = "/__pyraft/lab/failpoints/log"
)

// Handler serves the HTTP routes for raftlab:
//
//	GET    /__pyraft/lab/clock                                   the state of the clock
//	POST   /__pyraft/lab/clock?jump=-3s&offset=2s&rate=1.5       change the clock
//	DELETE /__pyraft/lab/clock                                   set the clock to the time of the system clock
//	GET    /__pyraft/lab/writes                                  the recorded writes
//	PUT    /__pyraft/lab/failpoints/apply                        delay entries and loads of snapshots; see Failpoint
//	PUT    /__pyraft/lab/failpoints/log                          delay the writes to stderr, as a full pipe does
func Handler(c *Clock, m *Machine, beforeLog *Failpoint, logger *slog.Logger) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+clockPath, func(w http.ResponseWriter, _ *http.Request) { reply(w, readingOf(c)) })
	mux.HandleFunc("POST "+clockPath, func(w http.ResponseWriter, r *http.Request) {
		change, err := parseChange(r.URL.RawQuery)
		if err == nil {
			err = c.Change(change)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		logger.Warn("lab: clock changed", "jump", change.Jump, "offset", change.Offset, "rate", change.Rate)
		reply(w, readingOf(c))
	})
	mux.HandleFunc("DELETE "+clockPath, func(w http.ResponseWriter, _ *http.Request) {
		c.Reset()
		logger.Warn("lab: clock reset to the system time")
		reply(w, readingOf(c))
	})
	mux.HandleFunc("GET "+writesPath, func(w http.ResponseWriter, _ *http.Request) { reply(w, recordOf(m.WriteRecorder)) })
	m.beforeApply.register(mux, applyPath)
	beforeLog.register(mux, logPath)
	return mux
}

func reply(w http.ResponseWriter, document any) {
	w.Header().Set("Content-Type", "application/json")
	json.MarshalWrite(w, document) // in pieces, because the writes can be large; fails only if the client has closed the connection
	io.WriteString(w, "\n")
}

// writesReply lists the writes in the log entries From to To, both included. Each index is a string in JSON, because JavaScript
// rounds large numbers.
type writesReply struct {
	From   raft.Index   `json:"from,string"`
	To     raft.Index   `json:"to,string"`
	Writes []writeReply `json:"writes"`
}

type writeReply struct {
	Index raft.Index `json:"index,string"`
	Term  raft.Term  `json:"term,string"`
	Op    string     `json:"op"` // put or delete
	Key   string     `json:"key"`
	Value []byte     `json:"value,omitempty"` // only for a put; in base64
}

func recordOf(r *WriteRecorder) writesReply {
	writes, before, last := r.Writes()
	reply := writesReply{From: before + 1, To: last, Writes: make([]writeReply, 0, len(writes))}
	for _, w := range writes {
		reply.Writes = append(reply.Writes, writeReply{w.Index, w.Term, w.Op.String(), w.Key, w.Value})
	}
	return reply
}

// clockReply is the JSON form of a Reading.
type clockReply struct {
	Now       time.Time `json:"now"`
	Rate      float64   `json:"rate"`
	OffsetMs  float64   `json:"offset_ms"`
	Ticks     uint64    `json:"ticks"`
	TickEvery float64   `json:"tick_every_ms"`
}

func readingOf(c *Clock) clockReply {
	r := c.Reading()
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	return clockReply{r.Now.UTC(), r.Rate, ms(r.Offset), r.Ticks, ms(r.TickEvery)}
}

// parseChange reads jump, offset and rate from the query of a URL. Clock.Change checks the limits of these values.
func parseChange(query string) (change Change, err error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return change, err
	}
	for name, all := range values {
		if len(all) > 1 {
			return change, fmt.Errorf("parameter %q is given %d times", name, len(all))
		}
		switch name {
		case "jump":
			change.Jump, err = time.ParseDuration(all[0])
		case "offset":
			change.Offset, err = time.ParseDuration(all[0])
		case "rate":
			if change.Rate, err = strconv.ParseFloat(all[0], 64); err == nil && change.Rate == 0 {
				err = errors.New("the rate must not be 0")
			}
		default:
			err = errors.New("unknown parameter; this route accepts jump, offset and rate")
		}
		if err != nil {
			return change, fmt.Errorf("%s=%q: %w", name, all[0], err)
		}
	}
	if change == (Change{}) {
		return change, errors.New("the query changes nothing: set jump, offset or rate, for example ?jump=-3s")
	}
	return change, nil
}
