package virtual

import (
	"context"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/sorted"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/wire"
)

// job is a further program in a guest with a supervisor, as `docker exec` starts one.
type job struct {
	number         int
	stdout, stderr io.Writer
	end            func(exit int) // is called once, by the conductor
}

// begin starts a job. Any goroutine may call it. The number of the job decides the order of those that begin at the same time, so it does
// not depend on the order of the calls. `name` tells equal commands apart.
func (g *guest) begin(name string, c protocol.Command, j *job) bool {
	hash := machine.Mix(xxhash.Sum64String(fmt.Sprint(name, c.Args, c.Env)), uint64(time.Now().UnixNano()))

	g.k.mu.Lock()
	defer g.k.mu.Unlock()
	if g.jobs == nil {
		return false
	}

	for ; j.number == protocol.Main || g.jobs[j.number] != nil; hash++ {
		j.number = int(hash % wire.FirstSocket)
	}
	g.jobs[j.number] = j
	g.posted = append(g.posted, protocol.Run(j.number, c))
	g.k.wake()
	return true
}

func (g *guest) killJob(j *job) {
	g.post(wire.Message{Op: wire.Signal, ID: j.number, A: int64(syscall.SIGKILL)})
}

// run executes a program in the machine, and returns its exit code. The end of ctx kills it. Any goroutine may call run.
func (g *guest) run(ctx context.Context, args, env []string, stdout, stderr io.Writer) (int, error) {
	exits := make(chan int, 1)
	j := &job{stdout: stdout, stderr: stderr, end: func(exit int) { exits <- exit }}
	if !g.begin("", g.command(args, env), j) {
		return 0, fmt.Errorf("virtual: %s is not running", g.name)
	}

	select {
	case exit := <-exits:
		return exit, nil
	case <-ctx.Done():
	}

	g.k.mu.Lock()
	j.stdout = io.Discard
	j.stderr = io.Discard
	g.k.mu.Unlock()
	g.killJob(j)
	return 0, context.Cause(ctx)
}

// jobCall executes a message of the supervisor about a job.
func (g *guest) jobCall(m wire.Message) {
	g.k.mu.Lock()
	var j job
	if m.Op == protocol.Exited && g.jobs[m.ID] != nil {
		j = *g.jobs[m.ID]
		delete(g.jobs, m.ID)
	} else if m.Op == wire.Print && g.jobs[int(m.A)] != nil {
		j = *g.jobs[int(m.A)]
	}
	g.k.mu.Unlock()

	switch {
	case j.end == nil:
	case m.Op == protocol.Exited:
		j.end(int(m.A))
	case m.ID == 1:
		_, _ = j.stdout.Write(m.Data) // the program would not notice a failure either
	default:
		_, _ = j.stderr.Write(m.Data)
	}
}

// endJobs is called at the end of the guest, which kills its jobs.
func (g *guest) endJobs() {
	g.k.mu.Lock()
	jobs := g.jobs
	g.jobs = nil
	g.k.mu.Unlock()

	for _, j := range sorted.Values(jobs) {
		j.end(killedExit)
	}
}
