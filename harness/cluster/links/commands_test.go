package links

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// serving is an agent whose processes `agent serve` answer with the function `answer`. An empty answer ends the process.
type serving struct {
	Agent
	processes int
	answer    func(process int, question string) string
}

type pipe struct{ net.Conn }

func (p pipe) Close()            { p.Conn.Close() }
func (p pipe) CloseWrite() error { return p.Conn.Close() }
func (p pipe) Copy(stdout, _ io.Writer) error {
	_, err := io.Copy(stdout, p.Conn)
	return err
}

func (s *serving) Converse(ctx context.Context, _ ...string) (*Session, error) {
	s.processes++
	lab, agent := net.Pipe()
	go func(process int) {
		defer agent.Close()
		fmt.Fprintln(agent, `"ready"`)
		for lines := bufio.NewScanner(agent); lines.Scan(); {
			answer := s.answer(process, lines.Text())
			if answer == "" {
				return
			}
			fmt.Fprintln(agent, answer)
		}
	}(s.processes)
	session, _, err := NewSession(ctx, pipe{lab})
	return session, err
}

func connected(t *testing.T, answer func(process int, question string) string) (*Commands, *serving) {
	c := &Commands{}
	t.Cleanup(c.Close)
	return c, &serving{answer: answer}
}

func sayProcess(process int, _ string) string { return fmt.Sprintf(`{"output": "%d"}`, process) }

func TestOneProcessExecutesAllCommandsAtTheSamePlace(t *testing.T) {
	c, agent := connected(t, sayProcess)
	for i, step := range []struct{ place, want string }{{"a", "1"}, {"a", "1"}, {"b", "2"}, {"b", "2"}} {
		if got, err := c.Run(t.Context(), agent, step.place, "counters"); err != nil || string(got) != step.want {
			t.Errorf("command %d was executed by process %q with the error %v, want process %s", i+1, got, err, step.want)
		}
	}
}

func TestACommandIsRepeatedOnceIfItsConnectionIsLost(t *testing.T) {
	c, agent := connected(t, func(process int, question string) string {
		if question == `["always"]` || question == `["once"]` && process == 1 {
			return ""
		}
		return sayProcess(process, question)
	})
	for _, step := range []struct {
		command   string
		fails     bool
		processes int
	}{{"counters", false, 1}, {"once", false, 2}, {"always", true, 3}, {"always", true, 4}} {
		if _, err := c.Run(t.Context(), agent, "", step.command); (err != nil) != step.fails || agent.processes != step.processes {
			t.Fatalf("after the command %s: error %v and %d processes; want %+v", step.command, err, agent.processes, step)
		}
	}
}

func TestALateAnswerIsNotTakenForThatOfTheNextCommand(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	late := make(chan struct{})
	c, agent := connected(t, func(process int, question string) string {
		if process == 1 {
			cancel()
			<-late
		}
		return sayProcess(process, question)
	})
	if _, err := c.Run(ctx, agent, "", "counters"); !errors.Is(err, control.ErrEnvironment) {
		t.Errorf("a command without an answer returned %v, want ErrEnvironment", err)
	}
	close(late)
	if got, err := c.Run(t.Context(), agent, "", "counters"); err != nil || string(got) != "2" {
		t.Errorf("the next command got the answer of process %q and the error %v, want that of a new process", got, err)
	}
}

func TestAFailedCommandSaysWhetherTheMachineSupportsIt(t *testing.T) {
	for _, unsupported := range []bool{false, true} {
		c, agent := connected(t, func(int, string) string { return fmt.Sprintf(`{"error": "no table", "unsupported": %v}`, unsupported) })
		_, err := c.Run(t.Context(), agent, "", "cut")
		if err == nil || !strings.Contains(err.Error(), "no table") || errors.Is(err, harness.ErrUnsupported) != unsupported {
			t.Errorf("Run returned %v; want the reason of the agent, and ErrUnsupported: %v", err, unsupported)
		}
	}
}

func TestTheOutputOfACommandMayBeLong(t *testing.T) {
	long := strings.Repeat("x", 2*bufio.MaxScanTokenSize)
	c, agent := connected(t, func(int, string) string { return `{"output": "` + long + `"}` })
	if got, err := c.Run(t.Context(), agent, "", "counters"); err != nil || string(got) != long {
		t.Errorf("Run returned %d bytes and the error %v, want %d bytes", len(got), err, len(long))
	}
}
