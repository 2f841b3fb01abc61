package bcj

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

var converters = map[string]func([]byte, direction){"amd64": convertAMD64, "arm64": convertARM64}

// The bytes are mostly those of the opcodes, so that supposed instructions overlap, and reach past the end.
func TestAnyBytesAreRestored(t *testing.T) {
	likely := []byte{0xe8, 0x8d, 0x05, 0x3d, 0x94, 0x97, 0x90, 0xf0, 0x00, 0xff}

	for arch, convert := range converters {
		for seed := range uint64(200) {
			random := rand.New(rand.NewPCG(seed, 0))
			original := make([]byte, random.IntN(20000))
			for i := range original {
				original[i] = byte(random.Uint32())
				if random.IntN(4) > 0 {
					original[i] = likely[random.IntN(len(likely))]
				}
			}

			code := bytes.Clone(original)
			convert(code, toPosition)
			convert(code, toDistance)
			if !bytes.Equal(code, original) {
				t.Fatalf("%s, seed %d: the bytes have changed", arch, seed)
			}
		}
	}
}

func TestTwoInstructionsWithOneTargetBecomeEqual(t *testing.T) {
	const apart = 8192
	word := func(prefix []byte, operand uint32) []byte { return binary.LittleEndian.AppendUint32(prefix, operand) }
	lea := []byte{0x48, 0x8d, 0x05}

	for _, c := range []struct {
		name, arch    string
		first, second []byte
	}{
		{"CALL", "amd64", word([]byte{0xe8}, 3*apart), word([]byte{0xe8}, 2*apart)},
		{"LEA", "amd64", word(lea, 3*apart), word(lea, 2*apart)},
		{"BL", "arm64", word(nil, 0x94000000|3*apart/4), word(nil, 0x94000000|2*apart/4)},
		{"ADRP", "arm64", word(nil, 0xb0000020), word(nil, 0xf0000000)}, // 5 and 3 pages ahead
	} {
		code := make([]byte, 2*apart)
		copy(code, c.first)
		copy(code[apart:], c.second)

		converters[c.arch](code, toPosition)
		if !bytes.Equal(code[:apart], code[apart:]) {
			t.Errorf("%s: % x and % x", c.name, code[:len(c.first)], code[apart:][:len(c.second)])
		}
	}
}

func TestAProgramIsConvertedAndRestored(t *testing.T) {
	for arch := range converters {
		original := compiled(t, arch)
		program := bytes.Clone(original)

		Encode(program)
		if bytes.Equal(program, original) {
			t.Errorf("%s: Encode has changed nothing", arch)
		}

		Decode(program)
		if !bytes.Equal(program, original) {
			t.Errorf("%s: Decode has not restored the program", arch)
		}
	}
}

func compiled(t *testing.T, arch string) []byte {
	t.Helper()
	dir := t.TempDir()
	err := os.WriteFile(filepath.Join(dir, "main.go"), []byte("package main\n\nfunc main() {}\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	build := exec.CommandContext(t.Context(), "go", "build", "-o", "program", "main.go")
	build.Dir = dir
	build.Env = append(os.Environ(), "GOOS=linux", "GOARCH="+arch)
	said, err := build.CombinedOutput()
	if err != nil {
		t.Fatalf("go build: %v:\n%s", err, said)
	}

	program, err := os.ReadFile(filepath.Join(dir, "program"))
	if err != nil {
		t.Fatal(err)
	}
	return program
}
