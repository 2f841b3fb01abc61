package linearizability

import "context"

// pausedSearch is a search of porcupine that waits, inside the model, when it has used up the steps of a round.
type pausedSearch struct {
	part    part
	options Options
	result  decision
	ended   bool

	running *search    // nil before the first step, and after stop
	more    chan int64 // the next limit of steps; closing it ends the search
	paused  chan bool  // false if the search has ended
}

// advance searches until it has made the given number of steps since its beginning. It reports whether the search has ended.
func (s *pausedSearch) advance(ctx context.Context, steps int64) (ended bool) {
	if s.ended {
		return true
	}
	if s.options.Steps > 0 {
		steps = min(steps, s.options.Steps)
	}

	switch {
	case s.running == nil:
		s.start(ctx, steps)
	case steps > s.running.steps:
		s.more <- steps
	default:
		return false
	}
	s.ended = !<-s.paused
	s.result.steps = s.running.steps
	if s.ended {
		s.running = nil
	}
	return s.ended
}

func (s *pausedSearch) start(ctx context.Context, steps int64) {
	run := s.part.newSearch(s.options)
	s.running, s.more, s.paused = run, make(chan int64), make(chan bool)
	s.result = decision{opinion: opinion{verdict: Undecided}, byPorcupine: true}

	run.stepsMax = steps
	run.extend = func() bool {
		if run.steps == s.options.Steps {
			return false
		}
		s.paused <- true
		run.stepsMax = <-s.more
		return run.stepsMax > 0
	}
	go func() {
		s.result.verdict, _, s.result.why = run.run(ctx, s.part.ops, false)
		s.result.fails = span{run.latestCall, never}
		s.paused <- false
	}()
}

// stop frees the memory of a paused search. The next advance begins it anew.
func (s *pausedSearch) stop() {
	if s.running != nil {
		close(s.more)
		<-s.paused
		s.running = nil
	}
}

func (s *pausedSearch) bytes() int64 {
	if s.running == nil {
		return 0
	}
	n := len(s.part.ops)
	return s.running.entries*entryBytes(n) + int64(n)*searchOperationBytes
}
