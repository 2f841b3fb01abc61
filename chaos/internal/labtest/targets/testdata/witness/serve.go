package main

import (
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// server answers the clients and the commands of the lab.
type server struct {
	sync.Mutex
	asked      time.Time // last request of a client
	left       bool      // it is no member
	failpoints int       // calls of the failpoint; negative while it is not active
	clock      clock
}

// clock is a clock that the lab can change.
type clock struct {
	at      time.Time     // of the last call of advance
	rate    float64       // zero means 1
	off     time.Duration // from the real time
	counted time.Duration // by its timers
}

func (c *clock) advance() {
	now := time.Now()
	passed := now.Sub(c.at)
	if c.rate != 0 {
		c.off += time.Duration(float64(passed) * (c.rate - 1))
		passed = time.Duration(float64(passed) * c.rate)
	}
	c.at, c.counted = now, c.counted+passed
}

func serve() error {
	s := &server{failpoints: -1, clock: clock{at: time.Now()}}
	return http.ListenAndServe(":8000", s)
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.Lock()
	defer s.Unlock()
	s.clock.advance()
	switch r.Method + " " + r.URL.Path {
	case "GET /work":
		if !s.asked.IsZero() && time.Since(s.asked) > silent {
			saw("a time without clients")
		}
		s.asked = time.Now()
		if s.failpoints >= 0 {
			s.failpoints++
			saw("its failpoint")
		}
	case "GET /command":
		saw("a command")
	case "GET /remove", "GET /add":
		s.left = r.URL.Path == "/remove"
		saw("the task " + r.URL.Path[1:])
	case "GET /member":
		if s.left {
			w.WriteHeader(http.StatusGone)
		}
	case "PUT /work":
		s.failpoints = 0
	case "DELETE /work":
		s.failpoints = -1
	case "GET /work/count":
		fmt.Fprint(w, s.failpoints)
	case "GET /clock":
		fmt.Fprint(w, s.clock.at.Add(s.clock.off).UnixNano(), int64(s.clock.counted))
	case "GET /clock/change":
		jump, _ := time.ParseDuration(r.FormValue("jump"))
		s.clock.rate, _ = strconv.ParseFloat(r.FormValue("rate"), 64)
		s.clock.off, s.clock.counted = s.clock.off+jump, s.clock.counted+jump
		saw("a change of its own clock")
	case "GET /clock/reset":
		s.clock.off, s.clock.rate = 0, 0
	}
}
