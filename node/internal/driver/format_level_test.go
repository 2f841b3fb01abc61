package driver

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"raftlab/node/internal/format"
	"raftlab/node/internal/nodetest"
	"raftlab/raft"
)

// leveledMachine applies commands up to its own format level. The first character of a command is its format level.
type leveledMachine struct {
	*nodetest.Machine
	own format.Level
}

func (m leveledMachine) FormatLevel() format.Level          { return m.own }
func (m leveledMachine) CommandLevel(c []byte) format.Level { return format.Level(c[0] - '0') }

func (m leveledMachine) StateLevel() (level format.Level) {
	for _, v := range m.Values {
		level = max(level, m.CommandLevel([]byte(v)))
	}
	return level
}

func (m leveledMachine) Apply(e raft.Entry) any {
	if e.Type == raft.EntryCommand && m.CommandLevel(e.Data) > m.own {
		return errors.New("not understood")
	}
	return m.Machine.Apply(e)
}

type leveledTransport struct {
	Messenger
	peers    map[raft.ID]format.Level
	required *format.Level
}

func (t leveledTransport) PeerLevel(id raft.ID) format.Level { return t.peers[id] }
func (t leveledTransport) RequireLevel(l format.Level)       { *t.required = max(*t.required, l) }

func leveled(own format.Level, peers map[raft.ID]format.Level, required *format.Level) func(*Config) {
	return func(c *Config) {
		c.Machine = leveledMachine{&nodetest.Machine{}, own}
		c.Transport = leveledTransport{c.Transport, peers, required}
	}
}

// ofLevel10 begins a command of a level above format.Previous.
const ofLevel10 = string(rune('0' + 10))

func TestCommandIsRefusedUntilEveryMemberUnderstandsIt(t *testing.T) {
	peers, required := map[raft.ID]format.Level{1: 10, 2: 10, 3: 9}, format.Level(0)
	cl := newCluster(t, 3, leveled(10, peers, &required))
	cl.elect(1)
	last := cl.drivers[1].raft.LastIndex()
	for _, has := range []format.Level{9, 0} {
		peers[3] = has
		if f := cl.propose(1, ofLevel10+"x"); !errors.Is(f.err, ErrMemberTooOld) || !strings.Contains(f.err.Error(), "n3:8000") {
			t.Fatalf("while member 3 has format level %d, the proposer got %+v, want ErrMemberTooOld with the address of member 3", has, f)
		}
	}
	if cl.drivers[1].raft.LastIndex() != last || required != 0 {
		t.Fatalf("after a refused command, the last index is %d and the transport requires format level %d; want %d and 0", cl.drivers[1].raft.LastIndex(), required, last)
	}
	peers[3] = 10
	f := cl.propose(1, ofLevel10+"x")
	cl.settle()
	if !f.answered || f.err != nil || required != 10 {
		t.Fatalf("after the upgrade the proposer got %+v, and the transport requires format level %d; want a result and level 10", f, required)
	}
	peers[3] = 0 // member 3 is down again; the command is allowed, because the log already uses its level
	f = cl.propose(1, ofLevel10+"y")
	if cl.settle(); f.err != nil {
		t.Fatalf("a command with a format level that the log already uses was refused: %v", f.err)
	}
}

// During a rolling upgrade, the leader is upgraded last. A follower with the new release forwards a command of the new format level.
func TestALeaderRefusesACommandThatItCannotApply(t *testing.T) {
	required := format.Level(0)
	for name, change := range map[string]func(*Config){
		"all other members have the new release": leveled(2, map[raft.ID]format.Level{2: 3, 3: 3}, &required),
		"the transport reports no levels":        func(c *Config) { c.Machine = leveledMachine{&nodetest.Machine{}, 2} },
	} {
		cl := newCluster(t, 3, change)
		cl.elect(1)
		f := cl.propose(1, "3x")
		cl.settle()
		if !errors.Is(f.err, ErrMemberTooOld) || !strings.Contains(f.err.Error(), "n1:8000 has level 2") {
			t.Errorf("%s: the proposer got %+v, want ErrMemberTooOld with the address and the level of the leader", name, f)
		}
	}
}

func TestEachCommandOfABatchIsRefusedIfAMemberIsTooOld(t *testing.T) {
	required := format.Level(0)
	cl := newCluster(t, 3, leveled(9, map[raft.ID]format.Level{1: 9, 2: 9, 3: 8}, &required))
	cl.elect(1)
	refused := 0
	count := func(_ Applied, err error) {
		if errors.Is(err, ErrMemberTooOld) {
			refused++
		}
	}
	cl.drivers[1].Propose([]Proposal{{Command: []byte("9x"), Answer: count}, {Command: []byte("9y"), Answer: count}})
	if refused != 2 {
		t.Errorf("of two commands in one batch, %d were refused, want 2", refused)
	}
}

// An operator who starts only the first node that an error names would get the next error after that.
func TestARefusalNamesTheNodeToUpgradeOrAllMissingNodes(t *testing.T) {
	for want, peers := range map[string]map[raft.ID]format.Level{
		"n3:8000 has level 9": {1: 10, 2: 0, 3: 9},
		"n2:8000, n3:8000":    {1: 10},
	} {
		required := format.Level(0)
		cl := newCluster(t, 3, leveled(10, peers, &required))
		cl.elect(1)
		f := cl.propose(1, ofLevel10+"x")
		if cl.settle(); !errors.Is(f.err, ErrMemberTooOld) || !strings.Contains(f.err.Error(), want) {
			t.Errorf("the members have the levels %v, and the proposer got %v, want an error with %q", peers, f.err, want)
		}
	}
}

func TestCommandsOfTheLastReleaseAreAcceptedWhileAMemberIsDown(t *testing.T) {
	required := format.Level(0)
	cl := newCluster(t, 3, leveled(9, map[raft.ID]format.Level{2: format.Previous}, &required))
	cl.elect(1)
	f := cl.propose(1, fmt.Sprint(format.Previous))
	if cl.settle(); !f.answered || f.err != nil {
		t.Fatalf("the proposer got %+v, want a result", f)
	}
}

func TestANodeStopsBeforeACommandThatItDoesNotUnderstand(t *testing.T) {
	applier, err := NewApplier(leveledMachine{&nodetest.Machine{}, 2}, nil, raft.Snapshot{})
	if err != nil {
		t.Fatal(err)
	}
	entries := []raft.Entry{{Term: 1, Index: 1, Data: []byte("1a")}, {Term: 1, Index: 2, Data: []byte("3b")}, {Term: 1, Index: 3, Data: []byte("1c")}}
	var errs []error
	answer := func(_ Applied, err error) { errs = append(errs, err) }
	err = applier.Do([]Work{{entries: entries, answers: []proposer{{1, answer}, {2, answer}, {3, answer}}}})
	if err == nil || !strings.Contains(err.Error(), "not understood") {
		t.Errorf("Do returned the error %v, want an error that contains \"not understood\"", err)
	}
	if values := applier.machine.(leveledMachine).Values; fmt.Sprint(values) != "[1a]" {
		t.Errorf("the node applied %v, want only the command before the one that it does not understand", values)
	}
	if len(errs) != 3 || errs[0] != nil || !errors.Is(errs[1], ErrUnknown) || !errors.Is(errs[2], ErrUnknown) {
		t.Errorf("the three proposers got the errors %v, want nil, ErrUnknown and ErrUnknown", errs)
	}
}

// After a restart, the log no longer contains the commands that the snapshot covers.
func TestANodeRequiresTheFormatLevelOfItsSnapshot(t *testing.T) {
	required := format.Level(0)
	config := Config{Raft: raft.Config{ID: 1}, Disk: &heldDisk{}, Transport: &heldTransport{}, Apply: func(Work) {},
		PersistentState: raft.PersistentState{HardState: raft.HardState{Term: 1, Cluster: 7}, Snapshot: raft.Snapshot{Index: 1, Term: 1}}}
	leveled(3, nil, &required)(&config)
	config.Machine = leveledMachine{&nodetest.Machine{Last: 1, Values: []string{"3b"}}, 3}
	d, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	if level := d.Status().FormatLevel; required != 3 || level != 3 {
		t.Errorf("the transport requires format level %d, and the node reports level %d; want 3, because the snapshot needs it", required, level)
	}
}

func TestANodeDoesNotStartOnALogThatItDoesNotUnderstand(t *testing.T) {
	config := Config{Raft: raft.Config{ID: 1}, Disk: &heldDisk{}, Transport: &heldTransport{}, Apply: func(Work) {},
		PersistentState: raft.PersistentState{HardState: raft.HardState{Term: 1, Cluster: 7}, Entries: []raft.Entry{{Term: 1, Index: 1, Data: []byte("3b")}}}}
	config.Machine = leveledMachine{&nodetest.Machine{}, 2}
	var newer *format.NewerError
	if _, err := New(config); !errors.As(err, &newer) || newer.Needs != 3 {
		t.Errorf("New returned %v, want a NewerError with Needs 3", err)
	}
	config.Machine = leveledMachine{&nodetest.Machine{}, 3}
	if _, err := New(config); err != nil {
		t.Errorf("New with a state machine of level 3 returned the error %v", err)
	}
}
