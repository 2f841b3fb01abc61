package burst

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/sleep"
)

// server imitates an application that executes one job after the other. Without a timeout, it answers before the work.
type server struct {
	job     time.Duration
	resend  time.Duration // after which an unfinished job is queued again
	timeout time.Duration // of a caller who waits for the job, which stays in the queue
	retries int           // after a timeout

	cost   func(number int) time.Duration // instead of `job`
	refuse func() string

	mu       sync.Mutex
	free     time.Time   // when the queue will be empty
	due      []time.Time // when the jobs end
	requests int
}

func (*server) Prepare(context.Context, int) {}
func (*server) IdleSince(time.Time) bool     { return true }

// enqueue returns the time until a new job is done.
func (s *server) enqueue() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cost != nil {
		s.job = s.cost(s.requests)
	}
	s.free = time.Now().Add(max(0, time.Until(s.free)) + s.job)
	return time.Until(s.free)
}

func (s *server) admit() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	if s.refuse == nil {
		return ""
	}
	return s.refuse()
}

func (s *server) Request(ctx context.Context) string {
	sleep.For(ctx, 10*time.Millisecond)
	if problem := s.admit(); problem != "" {
		return problem
	}
	if s.timeout > 0 {
		return s.call(ctx)
	}

	wait := s.enqueue()
	for at := s.resend; s.resend > 0 && at < wait; at += s.resend {
		time.AfterFunc(at, func() { s.enqueue() })
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.due = append(s.due, time.Now().Add(wait))
	return ""
}

func (s *server) call(ctx context.Context) string {
	for range 1 + s.retries {
		wait := s.enqueue()
		sleep.For(ctx, min(wait, s.timeout))
		if wait <= s.timeout {
			return ""
		}
	}
	return "timeout"
}

func (s *server) Backlog(context.Context) (size int, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range s.due {
		if at.After(time.Now()) {
			size++
		}
	}
	return size, true
}

// burst also demands that no work is left for the wait for the recovery, which has a deadline.
func (s *server) burst(t *testing.T, limits Limits) (r Result) {
	synctest.Test(t, func(t *testing.T) {
		r = Run(t.Context(), s, Config{Limits: limits, Commands: 1, ShowsBacklog: s.timeout == 0})
		if left, _ := s.Backlog(t.Context()); left > 0 {
			t.Errorf("%d jobs are left after %s", left, r)
		}
	})
	return r
}

// quota admits so many requests in any period. It counts the refused ones too, as a sliding log does.
func quota(most int, period time.Duration, problem string) func() string {
	var log []time.Time
	return func() string {
		log = append(log, time.Now())
		if len(log) > most && time.Since(log[len(log)-1-most]) < period {
			return problem
		}
		return ""
	}
}

const job = 50 * time.Millisecond

func TestRetriesThatFeedThemselvesStayBehind(t *testing.T) {
	for about, s := range map[string]*server{
		"jobs are sent again":  {job: job, resend: 10 * time.Second},
		"to a slow worker":     {job: 10 * job, resend: 20 * time.Second},
		"calls are sent again": {job: job, timeout: time.Second, retries: 2},
	} {
		if r := s.burst(t, Usual); r.Outcome != StaysBehind {
			t.Errorf("%s: %s", about, r)
		}
	}
}

func TestACorrectApplicationCatchesUpHoweverSlowItIs(t *testing.T) {
	pauses := func(number int) time.Duration {
		if number == 100 {
			return time.Minute
		}
		return job
	}

	for about, s := range map[string]*server{
		"a worker":             {job: job},
		"a slow worker":        {job: 5 * time.Second},
		"callers who give up":  {job: job, timeout: time.Second},
		"at a slow server":     {job: time.Second, timeout: 5 * time.Second},
		"a pause of a minute":  {cost: pauses},
		"a limit for a second": {refuse: quota(20, time.Second, "503")},
	} {
		if r := s.burst(t, Usual); r.Outcome != CaughtUp {
			t.Errorf("%s: %s", about, r)
		}
	}
}

func TestARateThatIsTooHighWithoutABurstDecidesNothing(t *testing.T) {
	throttled := func(number int) time.Duration { return time.Duration(min(number/100, 1)) * time.Second }

	for about, s := range map[string]*server{
		"a limit for a minute":             {refuse: quota(150, time.Minute, "503")},
		"a worker that has used its quota": {cost: throttled},
	} {
		if r := s.burst(t, Usual); r.Outcome != Undecided {
			t.Errorf("%s: %+v", about, r.Outcome)
		}
	}
}

func TestABurstKeepsItsLimits(t *testing.T) {
	s := &server{job: time.Second, timeout: time.Hour}
	if r := s.burst(t, Limits{Requests: 24, Clients: 3}); r.AtOnce != 3 || s.requests > 40 {
		t.Errorf("%d requests in all: %s", s.requests, r)
	}
}

func TestAnApplicationThatIsQuickerThanTheFloodGetsFewRequests(t *testing.T) {
	s := &server{}
	if r := s.burst(t, Usual); s.requests > Usual.Requests/2 {
		t.Errorf("%d requests in all: %s", s.requests, r)
	}
}

func TestABanOfSomeMinutesIsNoLag(t *testing.T) {
	for _, length := range []time.Duration{2 * time.Minute, 5 * time.Minute} {
		var ends time.Time
		limit := quota(100, 5*time.Second, "exit code 22")
		s := &server{refuse: func() string {
			if limit() != "" {
				ends = time.Now().Add(length)
			}
			if time.Now().Before(ends) {
				return "exit code 22"
			}
			return ""
		}}

		if r := s.burst(t, Usual); r.Outcome != CaughtUp || r.Failed == 0 {
			t.Errorf("a ban of %v: %s", length, r)
		}
	}
}
