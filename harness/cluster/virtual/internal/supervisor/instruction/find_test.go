//go:build linux && amd64

package instruction

import (
	"bytes"
	"slices"
	"testing"
)

// among returns code with ordinary instructions before and after it, and where it is.
func among(code ...byte) ([]byte, uint64) {
	usual := bytes.Repeat([]byte{0x48, 0x89, 0xe5, 0x8b, 0x45, 0xfc, 0x83, 0xc0, 0x01}, 20) // mov, mov, add
	return slices.Concat(usual, code, usual), uint64(len(usual))
}

func TestEachInstructionIsFoundAndSurvivesItsTrap(t *testing.T) {
	for code, want := range map[string]Instruction{
		"\x0f\x31":         {Kind: TimeStamp, Size: 2},
		"\x0f\x01\xf9":     {Kind: TimeStampAndCore, Size: 3},
		"\x0f\xa2":         {Kind: Identify, Size: 2},
		"\x0f\xc7\xf1":     {Random, 3, 1, 4},
		"\x66\x0f\xc7\xf0": {Random, 4, 0, 2},
		"\x49\x0f\xc7\xff": {Random, 4, 15, 8},
	} {
		text, at := among([]byte(code)...)
		if got := InCode(text); !slices.Equal(got, []Site{{at, want}}) {
			t.Errorf("% x: got %v, want %v at %d", code, got, want, at)
		}
		copy(text[at:], want.Trap())
		if got, _ := Trapped([3]byte(text[at:])); got != want {
			t.Errorf("% x: its trap stands for %v, want %v", code, got, want)
		}
	}
}

func TestSameBytesInOperandOrTableAreLeftAlone(t *testing.T) {
	for name, code := range map[string][]byte{
		"constant of mov":  {0xb8, 0x0f, 0x31, 0x0f, 0xa2},
		"distance of call": {0xe8, 0x00, 0x0f, 0xc7, 0xff},
		"table":            append(bytes.Repeat([]byte{0x06, 0xd6, 0xe4, 0x27}, 40), 0x0f, 0x31),
	} {
		text, _ := among(code...)
		if got := InCode(text); got != nil {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
