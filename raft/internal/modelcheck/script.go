package modelcheck

import (
	"fmt"
	"strings"

	"raftlab/raft"
)

// script returns a path as a script for raft/testdata. The command go test ./raft -run TestScripts -rewrite adds the
// expected output to the script.
func (x *search) script(path []action) string {
	t := scriptWriter{world: x.world}
	t.begin(x.options.Bounds)
	now := x.root
	for _, a := range path {
		o := x.effect(now.members[a.member], a)
		t.action(a)
		if o.possible {
			now.members[a.member] = o.after
		}
		t.inFlight = append(t.inFlight, o.sent...)
	}
	return t.String()
}

// scriptWriter writes a script and tracks the messages in flight.
type scriptWriter struct {
	*world
	strings.Builder
	inFlight []uint32
}

func (t *scriptWriter) command(format string, args ...any) {
	fmt.Fprintf(t, format, args...)
	t.WriteString("\n----\n\n")
}

func (t *scriptWriter) begin(b Bounds) {
	bytes := ""
	if b.AppendBytes > 0 {
		bytes = fmt.Sprintf(" append-bytes=%d", b.AppendBytes)
	}
	t.command("cluster %d explored%s", b.Members, bytes)
	for i := range b.Spares {
		t.command("blank %d", b.Members+i+1)
	}
	for i := range b.size() {
		if b.Restores > 0 {
			t.command("backup %d", i+1)
		}
		if b.SlowDisk > 0 {
			t.command("disk %d hold", i+1)
		}
	}
}

func (t *scriptWriter) action(a action) {
	id := int(a.member) + 1
	within := a.torn != whole && a.kind != crash // the node crashes during the disk write of this action
	if within {
		t.command("disk %d hold", id)
	}
	switch a.kind {
	case deliver:
		t.deliver(a)
	case restore:
		t.command("restore %d late", id)
	case read:
		t.command("read %d context=%d", id, a.arg)
	case change:
		c := changeOf(a.arg)
		t.command("change %d %s=%d", id, map[raft.ChangeType]string{raft.AddLearner: "add", raft.Promote: "promote", raft.Remove: "remove"}[c.Type], c.Member.ID)
	case transfer:
		t.command("transfer %d to=%d", id, a.arg)
	case timeout, heartbeat, stepDown, propose, save:
		word := map[kind]string{timeout: "campaign %d", heartbeat: "tick %d", stepDown: "unheard %d", propose: "propose %d x", save: "disk %d release n=1"}[a.kind]
		if a.kind == timeout && t.bounds.PreVote {
			word = "timeout %d"
		}
		t.command(word, id)
	}
	if a.torn != whole {
		t.command("restart %d torn=%d", id, a.torn)
	}
	if within {
		t.command("disk %d release", id)
	}
}

// deliver writes a command that delivers a message. The command selects the message by type, sender and receiver. If earlier
// messages have the same type, sender and receiver, deliver first writes a command that postpones them.
func (t *scriptWriter) deliver(a action) {
	m := t.messages.values[a.arg]
	selection := fmt.Sprintf("type=%s from=%d to=%d", strings.ReplaceAll(m.Type.String(), " ", "_"), m.From, m.To)
	var before, others []uint32
	found := false
	for _, n := range t.inFlight {
		o := t.messages.values[n]
		alike := o.Type == m.Type && o.From == m.From && o.To == m.To
		switch {
		case n == a.arg && !found:
			found = true
			others = append(others, n)
		case alike && !found:
			before = append(before, n)
		default:
			others = append(others, n)
		}
	}
	t.inFlight = append(others, before...)
	if len(before) > 0 {
		t.command("postpone %s n=%d", selection, len(before))
	}
	t.command("copy %s n=1", selection) // the message stays in flight and may arrive again
}
