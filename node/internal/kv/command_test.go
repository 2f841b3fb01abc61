package kv

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var commands = []Command{
	{Op: Put, Key: "k", Value: []byte("v"), ContentType: "text/plain"},
	{Op: Put, Key: "k", Value: []byte{}},
	{Op: Put, Key: strings.Repeat("k", KeyBytesMax), Value: make([]byte, ValueBytesMax), ContentType: strings.Repeat("t", ContentTypeBytesMax)},
	{Op: Put, Key: "k", Value: []byte(`{"a":1}`), ContentType: "application/json", IfMatch: 1<<64 - 1},
	{Op: Put, Key: "k", Value: []byte("v"), IfExists: true},
	{Op: Put, Key: "k", Value: []byte("v"), IfNoneMatch: true},
	{Op: Delete, Key: "a/b\x00ü"},
	{Op: Delete, Key: "k", IfMatch: 7},
	{Op: Delete, Key: "k", IfExists: true},
	{Op: Put, Key: "k", Value: []byte("v"), IfMatch: 7, IdempotencyKey: "i"},
	{Op: Delete, Key: "k", IdempotencyKey: strings.Repeat("i", IdempotencyKeyBytesMax)},
	{Op: Put, Key: "k", Value: []byte("v"), IfMatch: 7, IdempotencyKey: "i", Since: 1<<64 - 1},
	{Op: Delete, Key: "k", IdempotencyKey: "i", Strict: true},
	{Op: Put, Key: "k", Value: []byte("v"), TTL: TTLMin, IdempotencyKey: " i", Strict: true, ClientKey: "c"},
	{Op: Put, Key: "k", Value: []byte("v"), TTL: TTLMin, IdempotencyKey: " i", Strict: true, ClientKey: "c", Explicit: true, Lock: true, Owner: 7},
}

// failer is a testing.T or a rapid.T.
type failer interface {
	Helper()
	Fatalf(string, ...any)
}

func encode(t failer, c Command) []byte {
	t.Helper()
	b, err := c.AppendBinary(nil)
	if err != nil {
		t.Fatalf("cannot encode %+v: %v", c, err)
	}
	if len(b) != c.Size() {
		t.Fatalf("Size returns %d, but the encoding has %d bytes", c.Size(), len(b))
	}
	return b
}

func TestDecodeReadsWhatAppendBinaryWrote(t *testing.T) {
	for _, c := range commands {
		got, err := Decode(encode(t, c))
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(c, got) { // cmp.Diff needs a second for the largest value
			t.Errorf("Decode returned a different command (-encoded +decoded):\n%s", cmp.Diff(c, got))
		}
	}
}

func TestDecodedValueDoesNotShareMemoryWithTheEntry(t *testing.T) {
	b := encode(t, commands[0])
	c, err := Decode(b)
	if err != nil {
		t.Fatal(err)
	}
	clear(b)
	if c.Key != "k" || string(c.Value) != "v" || c.ContentType != "text/plain" {
		t.Errorf("the command shares memory with the encoded entry: %+v", c)
	}
}

func TestAppendBinaryAndDecodeRefuseTheSameCommands(t *testing.T) {
	for name, c := range map[string]Command{
		"no operation":                     {Key: "k"},
		"unknown op":                       {Op: 9, Key: "k"},
		"no key":                           {Op: Put},
		"long key":                         {Op: Put, Key: strings.Repeat("k", KeyBytesMax+1)},
		"long value":                       {Op: Put, Key: "k", Value: make([]byte, ValueBytesMax+1)},
		"long content type":                {Op: Put, Key: "k", ContentType: strings.Repeat("t", 256)},
		"delete with value":                {Op: Delete, Key: "k", Value: []byte("v")},
		"two conditions":                   {Op: Put, Key: "k", IfMatch: 1, IfNoneMatch: true},
		"two other conditions":             {Op: Put, Key: "k", IfExists: true, IfNoneMatch: true},
		"long idempotency key":             {Op: Delete, Key: "k", IdempotencyKey: strings.Repeat("i", IdempotencyKeyBytesMax+1)},
		"Since without an idempotency key": {Op: Delete, Key: "k", Since: 1},
		"delete with a content type":       {Op: Delete, Key: "k", ContentType: "text/plain"},
	} {
		if _, err := c.AppendBinary(nil); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: AppendBinary returned %v, want ErrMalformed", name, err)
		}
	}
}

func TestDecodeRefusesMissingAndExtraBytes(t *testing.T) {
	for _, c := range append(commands[:2:2], commands[9], commands[11]) {
		b := encode(t, c)
		for n := range b {
			if _, err := Decode(b[:n]); !errors.Is(err, ErrMalformed) {
				t.Errorf("Decode of the first %d of %d bytes returned %v, want ErrMalformed", n, len(b), err)
			}
		}
		if _, err := Decode(append(b, 0)); !errors.Is(err, ErrMalformed) {
			t.Errorf("Decode of an encoding with an additional byte at the end returned %v, want ErrMalformed", err)
		}
	}
}

// Decode must never panic, and must accept only the encoding that AppendBinary writes.
func FuzzDecode(f *testing.F) {
	for _, c := range commands {
		if len(c.Value) < 1<<10 {
			f.Add(encode(f, c))
		}
	}
	f.Add([]byte{1, 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 'k', 0, 0, 0, 0, 0})          // IfMatch is 0
	f.Add([]byte{1, 1, 0, 0, 1, 'k', 0, 0xff, 0xff, 0xff, 0xff})                      // value of 4 GiB
	f.Add([]byte{2, 1, 0, 0, 1, 'k', 0, 0, 0, 0, 0})                                  // unknown version
	f.Add([]byte{1, 1, 32, 0, 1, 'k', 0, 0, 0, 0, 0})                                 // unknown flag
	f.Add([]byte{1, 1, 24, 1, 'i', 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 'k', 0, 0, 0, 0, 0}) // Since is 0
	f.Add([]byte{1, 1, 8, 0, 0, 1, 'k', 0, 0, 0, 0, 0})                               // empty idempotency key
	f.Add([]byte{1, 1, 6, 0, 1, 'k', 0, 0, 0, 0, 0})                                  // two conditions
	f.Add(append([]byte{1, 1, 0, 2, 1}, append(make([]byte, 513), 0, 0, 0, 0, 0)...)) // key of 513 bytes
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := Decode(b)
		if err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Fatalf("Decode returned %v, want ErrMalformed", err)
			}
			return
		}
		again, err := c.AppendBinary(nil)
		if err != nil || !bytes.Equal(again, b) {
			t.Fatalf("Decode accepts %x as %+v, but AppendBinary encodes this command as %x (error %v)", b, c, again, err)
		}
	})
}

func TestADecodedResultEqualsTheEncodedOne(t *testing.T) {
	s := New()
	for _, want := range []Result{
		{Index: 7, Term: 2, Done: true, Existed: true, Current: 7},
		{Index: 1 << 40, Term: 3, Repeat: true, Current: 5},
		{Index: 8, Term: 2, Err: ErrKeyReused},
		{Index: 8, Term: 2, Err: ErrKeyForgotten},
		{Index: 8, Term: 2, Err: ErrMalformed},
	} {
		b, err := s.AppendResult([]byte("head"), want)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := s.DecodeResult(b[len("head"):]); got != want || err != nil {
			t.Errorf("DecodeResult returned %+v (want %+v) and the error %v (want nil)", got, want, err)
		}
		if _, err := s.DecodeResult(b); err == nil {
			t.Error("DecodeResult accepted a result with four additional bytes, want an error")
		}
	}
}
