package folder

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/compose/composefile"
)

// saysCause reports whether an error has the wanted text. An empty text means that there must be no error.
func saysCause(err error, want string) bool {
	if err == nil || errors.Is(err, ErrNoSection) {
		return want == ""
	}
	return want != "" && strings.Contains(err.Error(), want)
}

func TestANearlyRightSectionIsRefused(t *testing.T) {
	t.Parallel()
	const fields = ": {always: {paid: {db: check}}}\n"
	for text, want := range map[string]string{
		"x-RaftLab" + fields:                            "line 1: x-RaftLab has no effect",
		"x-raftlabs" + fields:                           "x-raftlabs has no effect",
		"x-raft-lab" + fields:                           "x-raft-lab has no effect",
		"x_raftlab" + fields:                            "x_raftlab has no effect",
		"x-ratflab" + fields:                            "x-ratflab has no effect",
		"raftlab" + fields:                              "raftlab has no effect",
		"x-raftlab: {}\nx-Raftlab" + fields:             "x-Raftlab has no effect",
		"volumes:\n  data:\n    x-raftlab" + fields:     "below volumes.data",
		"networks:\n  x-raftlab" + fields:               "below networks",
		"include: [part.yaml]":                          "part.yaml, line 1: x-raftlab has no effect",
		"include: [{path: ['${NONE_4711:-mid}.yaml']}]": "of a file that is not included",

		"x-raftlog: &log {environment: {A: b}}":                         "",
		"services: {raftlab: {environment: {X_RAFTLAB: 1}}}":            "",
		"x-base: &base\n  x-raftlab" + fields + "<<: *base":             "",
		"x-raftlab-common: &common {load: {a: b}}\nx-raftlab: *common":  "",
		"include: [compose.yaml, 'oci://example.com/part']\nx-raftlab:": "",
	} {
		_, err := open(t, map[string]string{"compose.yaml": text, "mid.yaml": "include: [part.yaml]", "part.yaml": "x-raftlab" + fields})
		if !saysCause(err, want) {
			t.Errorf("%s\ngives the error %v, want %q", text, err, want)
		}
	}
}

func TestTheErrorNamesWhatBreaksACommandInBraces(t *testing.T) {
	t.Parallel()
	for section, want := range map[string]string{
		`  always: {paid: {db: psql -c "select id, total from orders"}}`: "at a comma",
		`  load: {api: curl -d a,b http://api}`:                          "at a comma",
		`  load: {api: curl http://${HOST}/}`:                            "in line 3, YAML ends",
		`  load: {api: curl -H "Accept: x" api}`:                         "in line 3, YAML ends",
		"  always:\n    paid: {db: awk '{print $1}' /orders}":            "in line 4, YAML ends",
		`  invariants: {paid: {db: check}}`:                              "below always or eventually",
	} {
		_, err := openSection(t, section)
		if !saysCause(err, want) {
			t.Errorf("%s\ngives the error %v, want %q", section, err, want)
		}
	}
}

func TestAScriptThatCannotRunIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ service, command, want string }{
		{"image: x", "./windows.sh", "CRLF"},
		{"image: x", "true && sh windows.sh", "CRLF"},
		{"image: x", "[./windows.sh, now]", "CRLF"},
		{"image: x, volumes: ['.:/app']", "./unix.sh", "chmod +x"},
		{"image: x, volumes: ['./unix.sh:/bin/buy:ro']", "/bin/buy", "chmod +x"},
		{"image: x", "[./unix.sh, ./wrap.sh]", "./wrap.sh would never run"},
		{"image: x", "\n      ./unix.sh\n      ./wrap.sh", "./wrap.sh would never run"},
		{"image: x", "\n      - curl api/buy\n      - curl api/refund", "a list is one program"},
		{"image: x", "[./unix.sh 1, ./unix.sh 2]", "a list is one program"},
		{"image: x", "[ -f /ready ]", "a list is one program"},

		{"image: x", "./unix.sh", ""},
		{"image: x", "[./wrap.sh, ./unix.sh]", ""},
		{"image: x", "[./unix.sh, compose.yaml]", ""},
		{"image: x", "[/opt/my shop/buy, now]", ""},
		{"image: x", "cat ./windows.sh", ""},
		{"image: x, volumes: ['.:/app']", "sh unix.sh", ""},
		{"image: x, volumes: ['.:/src'], working_dir: /app", "./unix.sh", ""},
		{"build: {dockerfile_inline: RUN dos2unix windows.sh}", "./windows.sh", ""},
	} {
		f, err := open(t, map[string]string{
			"compose.yaml": "services: {api: {" + c.service + "}}\nx-raftlab:\n  load:\n    api: " + c.command,
			"windows.sh":   "#!/bin/sh\r\ntrue\r\n",
			"wrap.sh":      "#!/bin/sh\nexec \"$@\"\n",
			"unix.sh":      "#!/bin/sh\ntrue\n",
		})
		if err != nil {
			t.Fatal(err)
		}
		project, err := composefile.Source{Files: []string{filepath.Join(f.Dir, "compose.yaml")}}.Load(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		err = f.CheckScripts(project)
		if !saysCause(err, c.want) {
			t.Errorf("%s in {%s} gives the error %v, want %q", c.command, c.service, err, c.want)
		}
	}
}

func TestACommandThatYAMLChangesIsRefusedWithTheCause(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		`api: curl -H "Content-Type: text/plain" api`: `in line 4, YAML begins a new field at ": "`,
		"api:\n      curl -H \"Accept: x\" api":       `at ": "`,
		"db: |\n      a: b: c\n    api: a: b":         "in line 6",
		`api: curl -d "order #1" api`:                 `at " #"`,
		`api: psql -c "select a #>> '{b}' from c"`:    `at " #"`,
		`api: [ -f x ] || echo missing`:               "quote or bracket",
		`api: "$CLIENT" buy`:                          "quote or bracket",
		`api: ! grep lost /log`:                       "drops as a tag",
		"\tapi: buy":                                  "a tab",
		"always:\n      db: check":                    "indent it as far as load",

		`api: curl -d "order#1" api # it's a comment`: "",
		"api: |\n      ! curl -H \"Accept: x #1\"":    "",
		`api: echo "$$(date "+%s")"`:                  "",
	} {
		if _, err := openSection(t, "  load:\n    "+line); !saysCause(err, want) {
			t.Errorf("%s\ngives the error %v, want %q", line, err, want)
		}
	}
}

func TestAHereDocumentThatSwallowsTheNextCommandIsRefused(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]string{
		"cat <<'E'\n      text\n        E\n      ./check": "unterminated here-document",
		"psql <<E select 1 E":                             "unterminated here-document",
		"cat <<E\n      text\n      E\n      ./check":     "",
		"./check <<E\n      E":                            "",
	} {
		if _, err := openSection(t, "  load:\n    api: |-\n      "+lines); !saysCause(err, want) {
			t.Errorf("%s\ngives the error %v, want %q", lines, err, want)
		}
	}
}

func TestARequestWithSpacesInItsJSONIsRefusedWithTheAdviceToQuoteIt(t *testing.T) {
	t.Parallel()
	_, err := openSection(t, "  http:\n    put: PUT /set {\"key\": \"{key}\"}")
	if !saysCause(err, "in line 4, YAML begins a new field at \": \"; put the request in single quotes") {
		t.Errorf("got the error %v", err)
	}
}

func TestAnOverrideMayMoveARequestOrAnInvariantToAnotherService(t *testing.T) {
	t.Parallel()
	f, err := open(t, map[string]string{
		"compose.yaml":          "x-raftlab: {load: {buy: {api: a}}, always: {paid: {db: a}}}",
		"compose.override.yaml": "x-raftlab: {load: {buy: {web: b}}, always: {paid: {replica: b}}}",
	})
	if err != nil || f.Requests["buy"].Service != "web" || f.Always["paid"].Service != "replica" {
		t.Errorf("the folder is %+v, with the error %v", f, err)
	}
}
