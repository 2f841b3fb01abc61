package wire

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"reflect"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"raftlab/raft"
)

func drawMessage(t *rapid.T) raft.Message {
	word := func(name string) uint64 {
		return rapid.OneOf(rapid.Uint64Range(0, 9), rapid.Uint64()).Draw(t, name)
	}
	m := raft.Message{
		Type:    rapid.SampledFrom(messageTypes()).Draw(t, "type"),
		Cluster: raft.ClusterID(word("cluster")), From: raft.ID(word("from")), To: raft.ID(word("to")), Term: raft.Term(word("term")),
		Index: raft.Index(word("index")), LogTerm: raft.Term(word("logterm")), Commit: raft.Index(word("commit")),
		Hint: raft.Index(word("hint")), HintTerm: raft.Term(word("hintterm")), Round: word("round"), Context: word("context"),
		Reject: rapid.Bool().Draw(t, "reject"), Transfer: rapid.Bool().Draw(t, "transfer"), Unconfirmed: rapid.Bool().Draw(t, "unconfirmed"),
	}
	for range rapid.IntRange(0, 5).Draw(t, "entries") {
		e := raft.Entry{Term: raft.Term(word("entry term")), Index: raft.Index(word("entry index")),
			Type: raft.EntryType(rapid.IntRange(0, int(raft.EntryConfiguration)).Draw(t, "entry type"))}
		if data := rapid.SliceOf(rapid.Byte()).Draw(t, "data"); len(data) > 0 {
			e.Data = data
		}
		m.Entries = append(m.Entries, e)
	}
	return m
}

func messageTypes() (types []raft.MessageType) {
	for i := range 256 {
		if t := raft.MessageType(i); t.Valid() {
			types = append(types, t)
		}
	}
	return types
}

func TestDecodeReturnsTheEncodedMessage(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := drawMessage(t)
		b, err := AppendBinary([]byte("before"), &m)
		if err != nil {
			t.Fatal(err)
		}
		b = b[len("before"):]
		if len(b) != Size(&m) {
			t.Fatalf("the encoding has %d bytes, but Size returns %d; want the same number", len(b), Size(&m))
		}
		got, err := Decode(b)
		if err != nil {
			t.Fatal(err)
		}
		clear(b) // the message must not share memory with the buffer
		if !reflect.DeepEqual(m, got) {
			t.Fatalf("Decode returned a different message (-encoded +decoded):\n%s", cmp.Diff(m, got))
		}
	})
}

// A field of raft.Message that is not encoded would be lost without an error.
func TestEveryFieldOfAMessageIsEncoded(t *testing.T) {
	m := raft.Message{Type: raft.MsgAppend, Cluster: 1, From: 2, To: 3, Term: 4, Index: 5, LogTerm: 6, Commit: 7,
		Entries: []raft.Entry{{Term: 8, Index: 9, Type: raft.EntryNoop, Data: []byte("d")}},
		Hint:    10, HintTerm: 11, Round: 12, Context: 13, Reject: true, Transfer: true, Unconfirmed: true}
	b, err := AppendBinary(nil, &m)
	if err != nil {
		t.Fatal(err)
	}
	const golden = "01050700" + "0000000000000001" + "0000000000000002" + "0000000000000003" + "0000000000000004" +
		"0000000000000005" + "0000000000000006" + "0000000000000007" + "000000000000000a" + "000000000000000b" +
		"000000000000000c" + "000000000000000d" + "00000001" + "0000000000000008" + "0000000000000009" + "01" + "00000001" + "64"
	if got := hex.EncodeToString(b); got != golden {
		t.Fatalf("the layout of a message has changed, so Version %d must change too\n got %s\nwant %s", Version, got, golden)
	}
	got, err := Decode(b)
	if diff := cmp.Diff(m, got); diff != "" || err != nil {
		t.Fatalf("Decode returned the error %v or a different message (-encoded +decoded):\n%s", err, diff)
	}
}

func TestDecodeRefusesMalformedMessages(t *testing.T) {
	good, err := AppendBinary(nil, &raft.Message{Type: raft.MsgAppend, Entries: []raft.Entry{{Data: []byte("data")}}})
	if err != nil {
		t.Fatal(err)
	}
	change := func(at int, v byte) []byte {
		b := bytes.Clone(good)
		b[at] = v
		return b
	}
	for name, b := range map[string][]byte{
		"nothing": nil, "another version": change(0, 2), "type zero": change(1, 0), "an unknown type": change(1, 200),
		"an unknown flag": change(2, 8), "a reserved byte": change(3, 1), "a huge count": change(92, 0xff),
		"a count too low": change(95, 0), "a count too high": change(95, 2), "an unknown entry type": change(headSize+16, 9),
		"a huge entry": change(headSize+17, 0xff), "a shorter entry": change(headSize+20, 3), "a longer entry": change(headSize+20, 5),
		"a trailing byte": append(bytes.Clone(good), 0),
	} {
		if _, err := Decode(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: Decode returned %v, want ErrMalformed", name, err)
		}
	}
	for n := range good {
		if _, err := Decode(good[:n]); !errors.Is(err, ErrMalformed) {
			t.Errorf("for the first %d bytes, Decode returned %v, want ErrMalformed", n, err)
		}
	}
}

func TestWrongLengthInAMessageAllocatesLittleMemory(t *testing.T) {
	b, err := AppendBinary(nil, &raft.Message{Type: raft.MsgAppend})
	if err != nil {
		t.Fatal(err)
	}
	binary.BigEndian.PutUint32(b[92:], math.MaxUint32)
	frame := binary.BigEndian.AppendUint32(nil, MaxFrame) // a frame that announces 8 MiB but has only 3 bytes
	frame = append(frame, 0, 0, 0, 0, 1, 2, 3)
	if n := testing.AllocsPerRun(10, func() { _, _ = Decode(b) }); n > 10 {
		t.Errorf("Decode makes %v allocations, want at most 10", n)
	}
	r := NewReader(bytes.NewReader(frame))
	if _, err := r.Next(); !errors.Is(err, io.ErrUnexpectedEOF) || cap(r.buf) > 128<<10 {
		t.Errorf("for an incomplete frame, Next returns %v and allocates %d bytes; want io.ErrUnexpectedEOF and at most 128 KiB", err, cap(r.buf))
	}
}

func TestFramesOfAllSizesAreRead(t *testing.T) {
	var stream []byte
	var want []raft.Message
	for i, size := range []int{0, 1, 70_000, 200, 3 << 20, 5, 64 << 10} {
		m := raft.Message{Type: raft.MsgAppend, Term: raft.Term(i), Entries: []raft.Entry{{Data: bytes.Repeat([]byte{byte(i + 1)}, size)}}}
		if size == 0 {
			m.Entries = nil
		}
		var err error
		if stream, err = AppendFrame(AppendKeepAlive(stream), &m); err != nil {
			t.Fatal(err)
		}
		want = append(want, m)
	}
	for name, source := range map[string]io.Reader{"whole": bytes.NewReader(stream), "halves": iotest.HalfReader(bytes.NewReader(stream)),
		"buffered": bufio.NewReaderSize(bytes.NewReader(stream), 16)} {
		r := NewReader(source)
		var got []raft.Message
		for {
			m, err := r.Next()
			if err != nil {
				if !errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
					t.Fatalf("%s: after the last frame, Next returned %v, want io.EOF", name, err)
				}
				break
			}
			got = append(got, m)
		}
		// Compare only after the last frame. This also checks that Next does not change the messages that it returned before.
		if !reflect.DeepEqual(want, got) {
			t.Fatalf("%s: the reader did not return exactly the messages that were written", name)
		}
	}
}

func TestADamagedFrameIsNotDelivered(t *testing.T) {
	m := raft.Message{Type: raft.MsgAppend, Entries: []raft.Entry{{Data: []byte("payload")}}}
	frame, err := AppendFrame(nil, &m)
	if err != nil {
		t.Fatal(err)
	}
	for at := range frame {
		for bit := range 8 {
			b := bytes.Clone(frame)
			b[at] ^= 1 << bit
			if got, err := NewReader(bytes.NewReader(b)).Next(); err == nil {
				t.Fatalf("after a flip of bit %d in byte %d, Next returns the message %+v, want an error", bit, at, got)
			}
		}
	}
	if _, err := NewReader(bytes.NewReader(frame[:len(frame)-1])).Next(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Fatalf("for an incomplete frame, Next returned %v, want io.ErrUnexpectedEOF", err)
	}
}

func TestReaderReturnsTheNumberOfAnEchoFrame(t *testing.T) {
	m := raft.Message{Type: raft.MsgVote, Term: 7}
	var stream []byte
	for _, number := range []uint16{0, 1, 0xfffe, 0xffff} {
		stream = AppendEcho(AppendKeepAlive(stream), number)
	}
	stream, err := AppendFrame(stream, &m)
	if err != nil {
		t.Fatal(err)
	}
	var got []uint16
	r := NewReader(bytes.NewReader(stream))
	r.Echo = func(number uint16) { got = append(got, number) }
	if after, err := r.Next(); err != nil || after.Term != 7 || !reflect.DeepEqual(got, []uint16{0, 1, 0xfffe, 0xffff}) {
		t.Fatalf("the reader reported the echo numbers %v, then the message %+v (error %v); want 0, 1, 0xfffe, 0xffff, and the message of term 7", got, after, err)
	}
	if _, err := NewReader(bytes.NewReader(stream)).Next(); !errors.Is(err, ErrChecksum) {
		t.Errorf("if Reader.Echo is nil, an echo frame causes the error %v, want ErrChecksum", err)
	}
	frame := AppendEcho(nil, 0x1234)
	for at := range frame {
		for bit := range 8 {
			b := bytes.Clone(frame)
			b[at] ^= 1 << bit
			r := NewReader(bytes.NewReader(b))
			r.Echo = func(number uint16) {
				t.Errorf("after a flip of bit %d in byte %d, the reader reports the echo number %#x, want an error", bit, at, number)
			}
			if _, err := r.Next(); err == nil || errors.Is(err, io.EOF) && at >= 4 {
				t.Errorf("after a flip of bit %d in byte %d, Next returned %v, want an error", bit, at, err)
			}
		}
	}
}

func TestMessageAboveTheLimitIsRefused(t *testing.T) {
	m := raft.Message{Type: raft.MsgAppend, Entries: []raft.Entry{{Data: make([]byte, MaxFrame)}}}
	b, err := AppendFrame([]byte("kept"), &m)
	if !errors.Is(err, ErrTooLarge) || string(b) != "kept" {
		t.Fatalf("AppendFrame of a message that is too large returned %q and error %v, want the unchanged buffer \"kept\" and ErrTooLarge", b, err)
	}
	if b, err = AppendFrame(b, &raft.Message{}); err == nil || string(b) != "kept" {
		t.Fatalf("AppendFrame of a message without a type returned %q and error %v, want the unchanged buffer \"kept\" and an error", b, err)
	}
	head := binary.BigEndian.AppendUint32(nil, MaxFrame+1)
	if _, err := NewReader(bytes.NewReader(append(head, 0, 0, 0, 0))).Next(); !errors.Is(err, ErrTooLarge) {
		t.Fatalf("for a frame that is too large, Next returned %v, want ErrTooLarge", err)
	}
}

func TestEncodingIntoALargeBufferAllocatesNothing(t *testing.T) {
	m := raft.Message{Type: raft.MsgAppend, Entries: []raft.Entry{{Data: []byte("payload")}, {}}}
	room := make([]byte, 0, 1024)
	if n := testing.AllocsPerRun(100, func() {
		if _, err := AppendFrame(room, &m); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Fatalf("AppendFrame makes %v allocations, want 0", n)
	}
}

func FuzzDecode(f *testing.F) {
	for _, m := range []raft.Message{
		{Type: raft.MsgVote, Term: 3, Transfer: true},
		{Type: raft.MsgAppend, Entries: []raft.Entry{{Data: []byte("x")}, {Type: raft.EntryConfiguration}}},
	} {
		b, err := AppendBinary(nil, &m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := Decode(b)
		if err != nil {
			return
		}
		if again, err := AppendBinary(nil, &m); err != nil || !bytes.Equal(again, b) {
			t.Fatalf("Decode accepts %x, but AppendBinary encodes the decoded message as %x (error %v); want the same bytes", b, again, err)
		}
	})
}

func FuzzReader(f *testing.F) {
	frame, err := AppendFrame(AppendKeepAlive(nil), &raft.Message{Type: raft.MsgVote})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(frame)
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > 8 { // set the correct checksum, because the fuzzer would not find it
			binary.BigEndian.PutUint32(b, uint32(len(b)-8))
			binary.BigEndian.PutUint32(b[4:], crc32.Checksum(b[8:], castagnoli))
		}
		r := NewReader(bytes.NewReader(b))
		for {
			if _, err := r.Next(); err != nil {
				return
			}
		}
	})
}

func BenchmarkFrame(b *testing.B) {
	m := raft.Message{Type: raft.MsgAppend, Entries: make([]raft.Entry, 64)}
	for i := range m.Entries {
		m.Entries[i].Data = make([]byte, 300)
	}
	frame, err := AppendFrame(nil, &m)
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(len(frame)))
	b.Run("append", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if frame, err = AppendFrame(frame[:0], &m); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := Decode(frame[frameHead:]); err != nil {
				b.Fatal(err)
			}
		}
	})
}
