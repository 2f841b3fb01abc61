package program

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"
)

// hungAfter is how long a shared process may take to read a line, or to confirm the end of a session. Neither depends on a server.
const hungAfter = 5 * time.Second

// shared is a process that serves several workers. Each has a session, which is for the worker what a process of its own would be: the
// lab ends the session where it would kill the process, and the program must then close the connections of this session.
type shared struct {
	process *process   // only serve uses it, except for its fields stdin, stderr and started
	stopped chan error // gets the reason why the process must end, or nil if it is no longer needed
	done    chan struct{}

	mu       sync.Mutex
	begun    int64                 // number of sessions so far
	open     map[int64]chan string // the answers of each session
	ending   map[int64]*time.Timer // sessions whose end the program has not confirmed
	took     time.Duration         // from the start of the process to its first answer
	lost     error                 // why the process has ended
	reported bool                  // a worker has got this error
}

func newShared(p *process) *shared {
	return &shared{process: p, took: p.took, stopped: make(chan error, 1), done: make(chan struct{}),
		open: map[int64]chan string{}, ending: map[int64]*time.Timer{}}
}

// begin returns a new session. The first has the number 0, as has an operation without a session.
func (s *shared) begin(at slot, starting time.Duration) *process {
	s.mu.Lock()
	defer s.mu.Unlock()
	session := &session{shared: s, number: s.begun, slot: at}
	s.begun++

	lines := make(chan string, 1)
	if s.lost == nil {
		s.open[session.number] = lines
	} else {
		close(lines)
	}
	return &process{session: session, stdin: session, lines: lines, started: s.process.started, starting: starting, took: s.took}
}

func (s *shared) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open) == 0
}

func (s *shared) stop(why error) {
	select {
	case s.stopped <- why:
	default: // the first reason counts
	}
}

// serve passes each answer to its session until the process ends. It calls `ended` before any session learns of that.
func (s *shared) serve(ended func()) {
	defer close(s.done)
	lost := s.relay()
	ended()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost = lost
	for _, lines := range s.open {
		close(lines)
	}
	for _, timer := range s.ending {
		timer.Stop()
	}
	clear(s.open)
}

// relay returns why the process has ended.
func (s *shared) relay() error {
	for {
		var err error
		select {
		case line, open := <-s.process.lines:
			if !open {
				return s.process.exited()
			}
			err = s.deliver(line)
		case err = <-s.stopped:
			if err == nil {
				return s.process.exited()
			}
		}
		if err != nil {
			s.process.end(0)
			return err
		}
	}
}

func (s *shared) deliver(line string) error {
	var a struct{ ID, Session *number }
	err := json.Unmarshal([]byte(line), &a)
	if err != nil || a.Session == nil {
		return fmt.Errorf("the client program serves all clients, but wrote %.200q, which is not a JSON object with a session", line)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.took == 0 {
		s.took = time.Since(s.process.started)
	}

	session := int64(*a.Session)
	lines := s.open[session]
	switch {
	case session < 0 || session >= s.begun:
		return fmt.Errorf("the client program answered in the session %d, which does not exist", session)
	case lines == nil: // the session has ended, so a late answer has no reader
		timer := s.ending[session]
		answersEnd := a.ID != nil && *a.ID == endID
		if timer != nil && answersEnd {
			timer.Stop()
			delete(s.ending, session)
		}
	case len(lines) == cap(lines):
		return fmt.Errorf("the client program wrote several answers to one operation of the session %d", session)
	default:
		lines <- line
	}
	return nil
}

// session is the standard input of one worker in a shared process.
type session struct {
	shared *shared
	number int64
	slot   slot
	ended  bool
}

// Write adds the session to an operation, and sends it.
func (s *session) Write(operation []byte) (int, error) {
	s.slot.await()
	watch := time.AfterFunc(hungAfter, func() {
		s.shared.stop(fmt.Errorf("the client program has not read its input for %v", hungAfter))
	})
	defer watch.Stop()

	_, err := s.shared.process.stdin.Write(fmt.Appendf(nil, `{"session":%d,%s`, s.number, operation[1:]))
	if err != nil {
		s.shared.stop(nil)
		<-s.shared.done
		s.slot.await()
	}
	return len(operation), err
}

// endID is the id of the function that ends a session. No operation has it.
const endID = -1

// Close ends the session. It does not wait for the program.
func (s *session) Close() error {
	if s.ended {
		return nil
	}
	s.ended = true
	s.slot.await()

	shared := s.shared
	shared.mu.Lock()
	runs := shared.lost == nil
	if runs {
		delete(shared.open, s.number)
		shared.ending[s.number] = time.AfterFunc(hungAfter, func() {
			shared.stop(fmt.Errorf("the client program has not answered end-session within %v", hungAfter))
		})
	}
	shared.mu.Unlock()

	if !runs {
		return nil
	}
	_, err := s.Write(fmt.Appendf(nil, `{"id":%d,"function":"end-session"}`+"\n", endID))
	return err
}

// lost returns why the process has ended. Only the first session gets errEnded, so that System.Ended counts the end once.
func (s *session) lost() error {
	s.shared.mu.Lock()
	defer s.shared.mu.Unlock()
	if s.shared.reported {
		return errors.New(s.shared.lost.Error())
	}
	s.shared.reported = true
	return s.shared.lost
}
