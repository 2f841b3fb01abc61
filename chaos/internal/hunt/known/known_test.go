package known

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"
)

const sample = `findings:
  - check: mailer works again
    until: 2027-03-31
    entries:
      - reset at mailer → db
`

func TestAFileIsReadAsPeopleSaveIt(t *testing.T) {
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+sample)))
	for form, text := range map[string]string{
		"CRLF with a mark": "\ufeff" + strings.ReplaceAll(sample, "\n", "\r\n"),
		"UTF-16":           string(wide),
		"a typed arrow":    strings.Replace(sample, " → ", "->", 1),
		"no list":          strings.Replace(sample, "\n      -", "", 1),
		"two documents":    "findings: []\n---\n" + sample,
	} {
		got, err := parse([]byte(text))
		if err != nil || len(got) != 1 || got[0].Until != "2027-03-31" || !got[0].Lists("reset at mailer → db") {
			t.Errorf("%s: %+v, with the error %v", form, got, err)
		}
	}
}

func TestAWrongFileGetsOneErrorWithItsLine(t *testing.T) {
	for _, c := range []struct{ right, wrong, want string }{
		{"until", "untill", `line 3: unknown field "untill"`},
		{"2027-03-31", "31.3.2027", "line 3: until is"},
		{"until: 2027-03-31", "requests: all", "line 3: requests is"},
		{"until: 2027-03-31", "check: other", "line 3: duplicate field check"},
		{"mailer works again", "", "line 2: the finding names no check"},
		{"- reset at mailer → db", "", "line 2: the finding \"mailer works again\" lists no entries"},
		{"→ db", "→ db: COMMIT", "line 5: an entry must be a string"},
		{"reset at", "* at", "line 5: "},
		{"reset at mailer → db", "*db", "line 5: "},
		{"reset at", "reset", "line 5: \"reset mailer → db\" is not an entry"},
		{"findings", "services", "line 1: unknown field"},
	} {
		_, err := parse([]byte(strings.Replace(sample, c.right, c.wrong, 1)))
		if !strings.HasPrefix(fmt.Sprint(err), c.want) {
			t.Errorf("with %q, the error is %v, want %s", c.wrong, err, c.want)
		}
	}
}

func TestOnlyAStarStandsForOtherText(t *testing.T) {
	const entry = "step-late at api → db: GET /a/b"
	for pattern, want := range map[string]bool{
		"*": true, "step-* at api → db*": true, "* at api → db": false, "late at *": false, "*/b*/b": false,
		Pattern("step-late at api → db: GET /*/b"): false,
	} {
		if matches(pattern, entry) != want {
			t.Errorf("%q matches: %t", pattern, !want)
		}
	}
}

func TestAnyNameSurvivesItsFile(t *testing.T) {
	const entry = `step-late at a → b: SET *:\* #"x'`
	text, err := Text([]Finding{{Check: "no: #1", Entries: []string{Pattern(entry)}}})
	got, unread := parse(text)
	if err != nil || unread != nil || got[0].Check != "no: #1" || !got[0].Lists(entry) {
		t.Errorf("%+v, with the errors %v and %v, from\n%s", got, err, unread, text)
	}
}

func TestAPatternOfAnotherEntryCostsNoAllocation(t *testing.T) {
	f := Finding{Entries: []string{"kill at db", Pattern("step-reset at api → db: GET user:*")}}
	if allocations := testing.AllocsPerRun(10, func() { f.Lists("step-reset at api → db: COMMIT") }); allocations > 0 {
		t.Errorf("got %v allocations", allocations)
	}
}

func TestAMisspeltFaultIsRefused(t *testing.T) {
	_, err := parse([]byte("findings:\n  - check: linearizable\n    faults: [powercut]\n    entries: [random]\n"))
	if err == nil || !strings.Contains(err.Error(), "line 3") || !strings.Contains(err.Error(), "power-cut") {
		t.Errorf("got %v", err)
	}
}

func TestKillMeansCrashInAFinding(t *testing.T) {
	with := func(word string) string {
		file, err := parse([]byte("findings: [{check: linearizable, faults: [" + word + "], entries: [random]}]"))
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(file)
	}
	if with("kill") != with("crash") {
		t.Errorf("got %s with kill, and %s with crash", with("kill"), with("crash"))
	}
}
