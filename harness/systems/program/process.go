package program

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/internal/text/mask"
)

const (
	// startTimeout limits the time until the first answer of a new process. After it, the lab starts another process. A Java
	// program, for example, needs seconds to start. After the first valid answer, the limit is shorter: see worker.starting.
	startTimeout = 30 * time.Second
	// endTimeout is the time between closing the standard input of a process and killing the process.
	endTimeout = time.Second
	lineMax    = 16 << 20 // bytes
)

// errStarting means that a new process has not answered an operation because it was still starting.
var errStarting error = starting{}

type starting struct{}

func (starting) Error() string { return "the client program has not answered since it was started" }

func (starting) Is(target error) bool { return target == harness.ErrStarting }

// errSlowStart means that a program that has never answered has used up startTimeout.
var errSlowStart = fmt.Errorf("the client program didn't answer within %v of starting; if it compiles first, as `go run` does, "+
	"build it with `prepare` in x-raftlab", startTimeout)

// errEnded means that the program has ended by itself.
var errEnded = errors.New("the client program ended")

// process is one run of the program, or a session in a shared one. Only one goroutine at a time may use a process.
type process struct {
	session  *session // nil for a real process; a session has neither kill, ended nor stderr
	kill     func() string
	state    string // how the process has ended; empty before the call of kill
	stdin    io.WriteCloser
	lines    chan string // from standard output; closed at its end
	ended    chan struct{}
	stderr   *lastLine
	started  time.Time
	starting time.Duration // limit for the time until the first answer; afterwards, the lab replaces the process
	took     time.Duration // time from the start to the first answer; zero before that answer
	first    bool          // no earlier process of this client has given a valid answer
	owes     bool          // the program has received an operation, and has not answered yet

	considered bool // the pool has looked for an offer in an answer
}

// spawn starts the command as a real process.
func (o Options) spawn(_ string, stderr io.Writer) (stdin io.WriteCloser, stdout io.Reader, kill func() string, err error) {
	command := exec.Command(o.Command[0], o.Command[1:]...)
	command.Env = append(os.Environ(), o.Env...)
	command.Stderr = stderr
	command.WaitDelay = endTimeout                            // otherwise Wait hangs while a child keeps standard error open
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // kill ends this process group

	if stdin, err = command.StdinPipe(); err == nil {
		stdout, err = command.StdoutPipe()
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("program: %w", err)
	}

	err = command.Start()
	if errors.Is(err, syscall.ENOEXEC) {
		return nil, nil, nil, fmt.Errorf("%s cannot be executed: its first line must name the interpreter, such as #!/usr/bin/env python3", o.Command[0])
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("the client program did not start: %w", err)
	}
	return stdin, stdout, func() string {
		_ = syscall.Kill(-command.Process.Pid, syscall.SIGKILL) // safe, because the kernel reuses the process id only after Wait
		_ = command.Wait()                                      // sets ProcessState
		return command.ProcessState.String()
	}, nil
}

func start(o Options, name string, starting time.Duration) (_ *process, err error) {
	p := &process{
		lines:    make(chan string),
		ended:    make(chan struct{}),
		stderr:   &lastLine{to: o.Stderr},
		started:  time.Now(),
		starting: starting,
	}
	if o.Spawn == nil {
		o.Spawn = o.spawn
	}

	masked := mask.NewWriter(p.stderr)
	stdin, stdout, kill, err := o.Spawn(name, masked)
	if err != nil {
		return nil, err
	}
	p.stdin = stdin
	p.kill = func() string {
		defer masked.Flush()
		return kill()
	}

	go func() {
		defer close(p.lines)
		scanner := bufio.NewScanner(stdout)
		scanner.Buffer(nil, lineMax)
		for scanner.Scan() {
			if strings.TrimSpace(scanner.Text()) == "" { // some programs end each answer with two line breaks
				continue
			}
			select {
			case p.lines <- scanner.Text():
			case <-p.ended:
				return
			}
		}
	}()
	return p, nil
}

// awaitStarted waits for the answer to an operation that timed out while the process was starting.
func (p *process) awaitStarted(ctx context.Context) error {
	if !p.owes {
		return nil
	}

	began := time.Now()
	_, err := p.receive(ctx)
	deadline, limited := ctx.Deadline()
	if limited && err == nil && time.Until(deadline) < time.Since(began) {
		return errStarting // too little time is left for another operation
	}
	return err
}

// exchange sends a line, and returns the next line that the process writes.
func (p *process) exchange(ctx context.Context, line []byte) (string, error) {
	p.owes = true
	if _, err := p.stdin.Write(line); err != nil {
		return "", p.exited()
	}
	return p.receive(ctx)
}

func (p *process) receive(ctx context.Context) (string, error) {
	select {
	case line, open := <-p.lines:
		p.awaitSlot()
		if !open {
			return "", p.exited()
		}
		p.owes = false
		if p.took == 0 {
			p.took = time.Since(p.started)
		}
		return line, nil
	case <-ctx.Done():
		p.awaitSlot()
		if p.took == 0 && time.Since(p.started) < p.starting {
			return "", errStarting
		}
		if p.took == 0 && p.first {
			return "", errSlowStart
		}
		return "", errors.New("the client program did not answer in time")
	}
}

func (p *process) awaitSlot() {
	if p.session != nil {
		p.session.slot.await()
	}
}

// exited returns an error that describes how the process ended.
func (p *process) exited() error {
	if p.session != nil {
		return p.session.lost()
	}

	p.end(endTimeout)
	text := p.state
	if last := p.stderr.String(); last != "" {
		text += ": " + last
	}
	return fmt.Errorf("%w with %s", errEnded, text)
}

// end closes standard input, and kills the process and its children if they have not ended within the timeout. A second
// call of end has no effect.
func (p *process) end(timeout time.Duration) {
	if p.state != "" {
		return
	}
	p.stdin.Close()
	if p.session != nil {
		return
	}

	timer := time.After(timeout)
	for open := true; open; {
		select {
		case _, open = <-p.lines:
		case <-timer:
			open = false
		}
	}

	close(p.ended)
	p.state = p.kill()
}

// lastLine keeps the last line that a process has written to standard error. If the process ends with a Python exception,
// its last line is the message of the exception.
type lastLine struct {
	mu   sync.Mutex
	to   io.Writer
	text []byte
}

func (l *lastLine) Write(b []byte) (int, error) {
	l.mu.Lock()
	l.text = append(l.text, b...)
	l.text = l.text[max(0, len(l.text)-1000):]
	l.mu.Unlock()
	return l.to.Write(b)
}

func (l *lastLine) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := bytes.TrimSpace(l.text)
	return string(text[bytes.LastIndexByte(text, '\n')+1:])
}
