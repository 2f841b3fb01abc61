package humanize

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestAScreenShowsControlCharactersAsTextWhereverTheWritesEnd(t *testing.T) {
	const text, want = "é\t\x1b[31m\x1b]0;t\a\rx\u009b\x9b\u202e\n",
		"é\t" + `\u001b[31m\u001b]0;t\u0007\u000dx\u009b` + "\ufffd" + `\u202e` + "\n"
	for cut := range len(text) {
		var b strings.Builder
		s := Screen(&b)
		for _, part := range []string{text[:cut], text[cut:]} {
			if n, err := s.Write([]byte(part)); n != len(part) || err != nil {
				t.Fatalf("Write(%q) = %d, %v", part, n, err)
			}
		}
		if b.String() != want {
			t.Errorf("with a cut after %d bytes, the screen shows %q, want %q", cut, b.String(), want)
		}
	}
}

func TestJSONKeepsItsValueOnAScreen(t *testing.T) {
	const value = "\x1b\x7f\u009b\u202e\\\r\n"
	var b strings.Builder
	if err := json.NewEncoder(Screen(&b)).Encode(value); err != nil {
		t.Fatal(err)
	}
	var got string
	if err := json.Unmarshal([]byte(b.String()), &got); err != nil || got != value {
		t.Errorf("%s has the value %q with the error %v, want %q", b.String(), got, err, value)
	}
}

func TestOnlyTheProgramItselfGivesCommandsToAWorkflow(t *testing.T) {
	var shown strings.Builder
	screen := Screen(&shown)
	for _, b := range []byte("  ::warning::a\nb ##[error] std::vector\n") {
		screen.Write([]byte{b})
	}
	Annotate(screen, []string{"::error::c"})

	if want := "  :\\u003awarning::a\nb ##\\u005berror] std::vector\n::error::c\n"; shown.String() != want {
		t.Errorf("got %q, want %q", shown.String(), want)
	}
}
