package plaintext

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"strings"
	"testing"
	"testing/fstest"
	"unicode/utf16"
)

const sample = "at 1s crash n1\nname café €\n"

func TestATextIsTheSameHoweverItWasSaved(t *testing.T) {
	little, big := []byte{0xff, 0xfe}, []byte{0xfe, 0xff}
	for _, unit := range utf16.Encode([]rune(sample)) {
		little = append(little, byte(unit), byte(unit>>8))
		big = append(big, byte(unit>>8), byte(unit))
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := w.Write([]byte(sample)); err != nil || w.Close() != nil {
		t.Fatal("gzip failed", err)
	}
	for name, data := range map[string][]byte{
		"UTF-8":              []byte(sample),
		"byte order mark":    []byte("\ufeff" + sample),
		"UTF-16":             little,
		"UTF-16, big endian": big,
		"Windows line ends":  []byte(strings.ReplaceAll(sample, "\n", "\r\n")),
		"old Mac line ends":  []byte(strings.ReplaceAll(sample, "\n", "\r")),
		"gzip":               packed.Bytes(),
	} {
		if text, err := Decode(data); err != nil || text != sample {
			t.Errorf("%s: Decode returned %q and the error %v, want %q", name, text, err, sample)
		}
	}
}

func TestAnyOtherEncodingIsRefusedWithItsLine(t *testing.T) {
	for data, want := range map[string]string{
		"caf\xc3\xa9\ncaf\xe9\n":             "line 2 has the byte 0xE9, which is not valid UTF-8",
		"a\n\xe8aj/":                         "line 2 has the byte 0xE8, which is not valid UTF-8; save the text as UTF-8",
		"\ufeff\ufffd\n\xe8aj/":              "line 2 has the byte 0xE8",
		"\xff\xfe\n\x00\x00\xd8a\x00":        "line 2 has bytes that are no character in UTF-16",
		"\xfe\xff\x00a\x00":                  "line 1 has bytes that are no character in UTF-16",
		"\xff\xfe\x00\x00a\x00\x00\x00":      "line 1 has a zero byte",
		strings.Repeat("a\n", 600) + "b\x00": "line 601 has a zero byte",
		"a\x81b":                             "line 1 has the byte 0x81",
		"\x1f\x8bnot gzip":                   "cannot be unpacked",
		"a\x00b\x00c\x00d\x00\n\x00":         "UTF-16 without a byte order mark",
	} {
		if text, err := Decode([]byte(data)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Decode(%q) returned %q and the error %v, want an error with %q", data, text, err, want)
		}
	}
}

func TestAnArchiveIsNamedAsTheCause(t *testing.T) {
	files := fstest.MapFS{"history.edn": {Data: []byte("[]")}}
	var zipped, tarred bytes.Buffer
	asZip := zip.NewWriter(&zipped)
	packed := gzip.NewWriter(&tarred)
	asTar := tar.NewWriter(packed)
	err := errors.Join(asZip.AddFS(files), asZip.Close(), asTar.AddFS(files), asTar.Close(), packed.Close())
	if err != nil {
		t.Fatal(err)
	}

	for want, data := range map[string][]byte{"a zip archive; unpack": zipped.Bytes(), "a tar archive; unpack": tarred.Bytes()} {
		_, err := Decode(data)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want one with %q", err, want)
		}
	}
}

func TestSettingsHaveALowerLimitThanHistories(t *testing.T) {
	text := strings.Repeat("x", SettingsBytesMax+1)
	_, atLimit := Read(strings.NewReader(text[1:]))
	_, beyond := Read(strings.NewReader(text))
	_, asHistory := Reader{}.Read(strings.NewReader(text))
	if atLimit != nil || asHistory != nil || beyond == nil || !strings.Contains(beyond.Error(), "16 MiB") {
		t.Errorf("got the errors %v at the limit, %v beyond it, and %v for a history", atLimit, beyond, asHistory)
	}
}
