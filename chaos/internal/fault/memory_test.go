package fault

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// forgetful is a cluster whose engine reports a kill only for ten seconds.
type forgetful struct {
	harness.Cluster
	killed time.Time
}

func (*forgetful) Nodes() []harness.Node                                { return []harness.Node{{Name: "n1"}} }
func (*forgetful) Probe(context.Context, string) (harness.Probe, error) { return reborn, nil }
func (*forgetful) LimitCPU(context.Context, string, float64) error      { return nil }
func (*forgetful) Throttled(context.Context, string) (uint64, error)    { return 0, nil }
func (*forgetful) LimitMemory(context.Context, string, uint64) error    { return nil }

func (c *forgetful) Memory(context.Context, string) (m control.Memory, err error) {
	if age := time.Since(c.killed); age >= 0 && age < 10*time.Second {
		m.Killed = c.killed
	}
	return m, nil
}

func TestAKillByTheMemoryLimitIsEvidenceEvenIfTheEngineForgetsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := ParseFault("memory n1")
		if err != nil {
			t.Fatal(err)
		}
		c := &forgetful{killed: time.Now().Add(5 * time.Second)}
		i := &Injection{Record: Record{Fault: f, Nodes: []string{"n1"}}, Cluster: c, Seen: Observations{Before: probes(running), After: probes(reborn)}}
		m := f.Kind.Type().New().(*memory)
		if err := m.Apply(t.Context(), i); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if err := m.Heal(t.Context(), i); err != nil {
			t.Fatal(err)
		}
		if !m.during["n1"].Killed.Equal(c.killed) {
			t.Errorf("the kernel killed the node at %v, and after a minute the fault knows %v", c.killed, m.during["n1"].Killed)
		}
	})
}

// mute is a cluster that answers one question about memory at a time, and never answers the first one after the kill.
type mute struct {
	forgetful
	turn chan struct{}
	once sync.Once
}

func (c *mute) Memory(ctx context.Context, node string) (control.Memory, error) {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if time.Now().After(c.killed) {
		c.once.Do(func() { <-ctx.Done() })
	}
	if ctx.Err() != nil {
		return control.Memory{}, ctx.Err()
	}
	return c.forgetful.Memory(ctx, node)
}

func TestAQuestionAboutMemoryWithoutAnAnswerDoesNotHoldUpTheHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := ParseFault("memory n1")
		if err != nil {
			t.Fatal(err)
		}
		c := &mute{forgetful: forgetful{killed: time.Now().Add(time.Second)}, turn: make(chan struct{}, 1)}
		m := f.Kind.Type().New().(*memory)
		i := &Injection{Record: Record{Fault: f, Nodes: []string{"n1"}}, Cluster: c, action: m, tried: true}
		err = m.Apply(t.Context(), i)
		if err != nil {
			t.Fatal(err)
		}
		defer m.stop()
		sleep.For(t.Context(), watchEvery+time.Millisecond)
		err = i.Observe(t.Context())
		if err != nil || len(i.Effect.Down) != 1 {
			t.Errorf("the observation before the heal finds %v down (error: %v), want n1", i.Effect.Down, err)
		}
	})
}
