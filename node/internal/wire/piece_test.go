package wire

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"

	"raftlab/raft"
)

func largeMessage(t *testing.T, term raft.Term) (raft.Message, []byte) {
	t.Helper()
	m := raft.Message{Type: raft.MsgAppend, Term: term, Entries: []raft.Entry{{Index: 1, Data: bytes.Repeat([]byte{byte(term)}, 3*MaxPiece)}}}
	b, err := AppendBinary(nil, &m)
	if err != nil {
		t.Fatal(err)
	}
	return m, b
}

func TestSmallMessagesArriveBetweenPiecesOfALargeMessage(t *testing.T) {
	large, encoded := largeMessage(t, 7)
	small := raft.Message{Type: raft.MsgVote, Term: 9}
	var stream []byte
	var want []raft.Message
	for at := 0; at < len(encoded); at += 50_000 {
		end := min(at+50_000, len(encoded))
		stream = AppendPiece(AppendKeepAlive(stream), encoded[at:end], at == 0, end == len(encoded))
		var err error
		if stream, err = AppendFrame(stream, &small); err != nil {
			t.Fatal(err)
		}
		if end == len(encoded) {
			want = append(want, large)
		}
		want = append(want, small)
	}
	r := NewReader(bytes.NewReader(stream))
	for i := range want {
		if got, err := r.Next(); err != nil || !reflect.DeepEqual(got, want[i]) {
			t.Fatalf("message %d has type %v and term %d, want type %v and term %d (error %v)", i, got.Type, got.Term, want[i].Type, want[i].Term, err)
		}
	}
	if _, err := r.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("at the end of the stream, Next returned %v, want io.EOF", err)
	}
}

func TestAFirstPieceReplacesAnUnfinishedMessage(t *testing.T) {
	_, old := largeMessage(t, 1)
	want, next := largeMessage(t, 2)
	stream := AppendPiece(nil, old[:MaxPiece], true, false)
	for at := 0; at < len(next); at += MaxPiece {
		end := min(at+MaxPiece, len(next))
		stream = AppendPiece(stream, next[at:end], at == 0, end == len(next))
	}
	if got, err := NewReader(bytes.NewReader(stream)).Next(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Next returned a message of term %d, want the complete message of term 2 (error %v)", got.Term, err)
	}
}

func TestADamagedPieceIsNotDelivered(t *testing.T) {
	m := raft.Message{Type: raft.MsgVote, Term: 3}
	encoded, err := AppendBinary(nil, &m)
	if err != nil {
		t.Fatal(err)
	}
	frame := AppendPiece(nil, encoded, true, true)
	for at := range frame {
		for bit := range 8 {
			b := bytes.Clone(frame)
			b[at] ^= 1 << bit
			if got, err := NewReader(bytes.NewReader(b)).Next(); err == nil {
				t.Fatalf("after a flip of bit %d in byte %d, Next returns the message %+v, want an error", bit, at, got)
			}
		}
	}
	for name, b := range map[string][]byte{
		"no first piece": AppendPiece(nil, encoded, false, true),
		"empty piece":    AppendPiece(nil, nil, true, false),
		"cut short":      frame[:len(frame)-1],
	} {
		if _, err := NewReader(bytes.NewReader(b)).Next(); err == nil || errors.Is(err, io.EOF) {
			t.Errorf("%s: Next returned %v, want an error other than io.EOF", name, err)
		}
	}
}
