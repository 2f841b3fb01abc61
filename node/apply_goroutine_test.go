package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/nodetest"
	"raftlab/raft"
)

// slowMachine is a state machine that waits for a token from the test before it applies a command.
type slowMachine struct {
	nodetest.Machine
	tokens chan struct{}
}

func (m *slowMachine) Apply(e raft.Entry) any {
	if e.Type == raft.EntryCommand {
		<-m.tokens
	}
	return m.Machine.Apply(e)
}

// startSlow starts a node with a slowMachine and waits until it leads.
func startSlow(t *testing.T) (*Node, *slowMachine) {
	t.Helper()
	m := &slowMachine{tokens: make(chan struct{}, 1)}
	n := start(t, func(c *Config, _ *testStorage) { c.StateMachine = m })
	await(t, "the node leads", leads(n))
	return n, m
}

func TestAReadWaitsForASlowStateMachine(t *testing.T) {
	n, m := startSlow(t)
	defer n.Stop()
	last := n.Status().Last
	result := make(chan error, 1)
	go func() {
		_, err := n.Propose(within(t), []byte("x"))
		result <- err
	}()
	await(t, "the command is committed", func() bool { return n.Status().Commit == last+1 })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := n.WaitApplied(ctx, last+1); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("WaitApplied returned %v for an entry that is committed but not applied, want DeadlineExceeded", err)
	}
	close(m.tokens)
	if err := <-result; err != nil {
		t.Error(err)
	}
}

func TestSlowStateMachineDelaysNeitherRaftNorTheLog(t *testing.T) {
	n, m := startSlow(t)
	defer n.Stop()
	last := n.Status().Last
	results := make(chan error, 2)
	for range 2 {
		go func() {
			_, err := n.Propose(within(t), []byte("x"))
			results <- err
		}()
	}
	await(t, "both commands are committed", func() bool { return n.Status().Commit == last+2 })
	if _, err := n.Tail(within(t), 1); err != nil {
		t.Errorf("Tail returned an error while the state machine was applying a command: %v", err)
	}
	select {
	case err := <-results:
		t.Fatalf("the proposer was answered before its command was applied: %v", err)
	default:
	}
	close(m.tokens)
	for range 2 {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
}

func TestAtAStopTheProposerOfAnUnappliedCommandGetsErrUnknown(t *testing.T) {
	n, m := startSlow(t)
	last := n.Status().Last
	results := make(chan error, 2)
	for range 2 {
		go func() {
			_, err := n.Propose(within(t), []byte("x"))
			results <- err
		}()
	}
	await(t, "both commands are committed", func() bool { return n.Status().Commit == last+2 })
	stopped := make(chan struct{})
	go func() { n.Stop(); close(stopped) }()
	await(t, "the node refuses requests", func() bool { _, err := n.Tail(within(t), 1); return errors.Is(err, ErrStopped) })
	await(t, "the state machine is interrupted", func() bool { return !n.work.put(func(*[]driver.Work) {}) }) // Stop closes the mailbox last
	m.tokens <- struct{}{}                                                                                    // let the state machine apply only the first command
	<-stopped
	unknown := 0
	for range 2 {
		switch err := <-results; {
		case errors.Is(err, ErrUnknown):
			unknown++
		case err != nil:
			t.Error(err)
		}
	}
	if unknown == 0 {
		t.Error("no proposer got ErrUnknown, but the state machine has not applied the second command")
	}
}
